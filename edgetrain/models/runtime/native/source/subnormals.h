/*
 * Treat subnormal numbers as zeros during a call, as TensorFlow does:
 * some x86 processors take a hundred times as long for them.
 */
#ifndef EDGETRAIN_SUBNORMALS
#define EDGETRAIN_SUBNORMALS

#ifdef __x86_64__
static inline unsigned flush_subnormals(void) {
    const unsigned before = __builtin_ia32_stmxcsr();
    __builtin_ia32_ldmxcsr(before | 0x8040);
    return before;
}
static inline void restore_subnormals(unsigned before) { __builtin_ia32_ldmxcsr(before); }
#else
static inline unsigned flush_subnormals(void) { return 0; }
static inline void restore_subnormals(unsigned before) { (void)before; }
#endif

#endif
