/* Hand out arrays from memory that Python provides. With a `base` of 0, a room only counts the bytes. */
#ifndef EDGETRAIN_ROOM
#define EDGETRAIN_ROOM

#include <stdint.h>
#include "vectors.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
enum { GUARD = 256 }; /* bytes after each array, at which the sanitizer reports an access */
#else
enum { GUARD = 0 };
#endif

typedef struct { uintptr_t base, used; } Room;

/* Return an array that is aligned to 64 bytes, and followed by SPARE floats. */
static inline void *take(Room *room, int64_t bytes) {
    const uintptr_t at = room->base + room->used, usable = (uintptr_t)bytes + 4 * SPARE,
                    size = (usable + GUARD + 63) / 64 * 64;
    room->used += size;
#ifdef __SANITIZE_ADDRESS__
    if (room->base) { /* another thread may be using the array, so it is never poisoned */
        ASAN_UNPOISON_MEMORY_REGION((void *)at, usable);
        ASAN_POISON_MEMORY_REGION((void *)(at + usable), size - usable);
    }
#endif
    return (void *)at;
}
static inline float *floats(Room *room, int64_t count) { return take(room, 4 * count); }

#endif
