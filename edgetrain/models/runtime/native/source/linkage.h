/*
 * Names of functions in the library. It has one build for each processor level, so every name gets that level's SUFFIX.
 */
#ifndef EDGETRAIN_LINKAGE
#define EDGETRAIN_LINKAGE

#define EXPORTED __attribute__((visibility("default")))
#ifdef SUFFIX
#define JOIN(a, b) a##_##b
#define JOINED(a, b) JOIN(a, b)
#define QUOTE(a) #a
#define QUOTED(a) QUOTE(a)
/* The name of a function that Python calls. */
#define PUBLIC(name) EXPORTED JOINED(name, SUFFIX)
/* Follows the declaration of a name that other C files use. */
#define LINKED(name) __asm__(QUOTED(JOINED(name, SUFFIX)))
#else
#define PUBLIC(name) EXPORTED name
#define LINKED(name)
#endif

#endif
