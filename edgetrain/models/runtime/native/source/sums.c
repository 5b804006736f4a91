/* The exact sums of a round (docs/adr/0003), one update after the other. */
#include <stdint.h>
#include <string.h>
#include "linkage.h"

enum { CHECKED = 4096 }; /* numbers that are checked and then added, few enough to stay in the first-level cache */

/*
 * Add rint(delta * scale) and the bits of `magic` to the totals. The magic number, 1.5 * 2^52, rounds half to even.
 * Return 0 as soon as a number is NaN or out of bounds.
 */
int PUBLIC(sums_add)(int64_t *total, const float *delta, int64_t count, double scale, float bound, double magic) {
#pragma clang fp contract(off) /* the product is rounded first, as in NumPy */
    for (int64_t begin = 0; begin < count; begin += CHECKED) {
        const int64_t end = begin + CHECKED < count ? begin + CHECKED : count;
        int outside = 0;
        for (int64_t i = begin; i < end; i++) outside |= !(__builtin_fabsf(delta[i]) <= bound);
        if (outside) return 0;
        for (int64_t i = begin; i < end; i++) {
            const double shifted = delta[i] * scale + magic;
            int64_t bits;
            memcpy(&bits, &shifted, sizeof bits);
            total[i] = (int64_t)((uint64_t)total[i] + (uint64_t)bits);
        }
    }
    return 1;
}
