/* Return the build that this processor can run: 4 with AVX-512, 3 with AVX2, 0 with neither. */
#include <cpuid.h>
#include "linkage.h"

int EXPORTED processor_level(void) {
    unsigned a, b, c, d, low, high;
    /* F, DQ, BW, VL. */
    const unsigned fma = 1u << 12, saves = 1u << 27, avx2 = 1u << 5, wide = 1u << 16 | 1u << 17 | 1u << 30 | 1u << 31;
    if (!__get_cpuid(1, &a, &b, &c, &d) || (c & (fma | saves)) != (fma | saves)) return 0;
    __asm__("xgetbv" : "=a"(low), "=d"(high) : "c"(0)); /* the registers that the system saves */
    if ((low & 6) != 6 || !__get_cpuid_count(7, 0, &a, &b, &c, &d) || !(b & avx2)) return 0;
    return (b & wide) == wide && (low & 0xe6) == 0xe6 ? 4 : 3;
}
