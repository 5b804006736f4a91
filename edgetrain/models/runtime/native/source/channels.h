/*
 * Numbers for each channel, applied to packed pixels. A table repeats them for a *period* of several pixels,
 * so that vectors are full for any number of channels.
 */
#ifndef EDGETRAIN_CHANNELS
#define EDGETRAIN_CHANNELS

#include <string.h>
#include "room.h"
#include "vectors.h"

/* Return a multiple of `channels` that is at least `shortest`, and of L too unless a pixel has many vectors. */
static inline long period_of(long channels, long shortest) {
    long period = channels;
    while (period % L && channels < 8 * L) period *= 2;
    return parts_of(shortest, period) * period;
}

/* Repeat the first `channels` numbers of a table for its period. */
static inline void repeat(float *table, long channels, long period) {
    for (long filled = channels; filled < period; filled *= 2)
        memcpy(table + filled, table, 4 * least(filled, period - filled));
}

/*
 * Run statements for the vectors from `begin` to `end` of an array: `i` is the index in it, `j` that in a table,
 * and `left` is for `get` and `put`. They are compiled twice, so that whole vectors need no masks.
 */
#define EACH_VECTOR(begin, end, period, ...)                                                  \
    for (long base = (begin), stop = (end), stride = (period); base < stop; base += stride) { \
        const long length = least(stride, stop - base);                                       \
        long i = base, j = 0;                                                                 \
        for (const long left = L; j + L <= length; i += L, j += L) {                          \
            __VA_ARGS__;                                                                      \
        }                                                                                     \
        const long left = length - j;                                                         \
        if (left) {                                                                           \
            __VA_ARGS__;                                                                      \
        }                                                                                     \
    }

/*
 * A sum for each channel. Loops add to `part`, and call `fold` after at most FOLDED periods,
 * before float32 loses digits.
 */
typedef struct { long channels, period; float *part; double *total; } Sums;
enum { FOLDED = 128 };

static inline Sums sums_in(Room *room, long channels, long period) {
    float *part = floats(room, period);
    return (Sums){channels, period, part, take(room, 8 * period)};
}
static inline void clear(Sums sums) {
    memset(sums.part, 0, 4 * padded(sums.period));
    memset(sums.total, 0, 8 * sums.period);
}
static inline void fold(Sums sums) {
    for (long j = 0; j < sums.period; j++) sums.total[j] += sums.part[j], sums.part[j] = 0;
}
/* Return the sum of each channel. Call it once. */
static inline const double *totals(Sums sums) {
    for (long j = sums.channels; j < sums.period; j += sums.channels)
        for (long c = 0; c < sums.channels; c++) sums.total[c] += sums.total[j + c];
    return sums.total;
}
/* The same in float32. `to` may be `part`. */
static inline void round_totals(Sums sums, float *to) {
    const double *total = totals(sums);
    for (long c = 0; c < sums.channels; c++) to[c] = (float)total[c];
}

#endif
