/*
 * Secret discrete Gaussian noise, computed with whole numbers only. `noise.py` explains the method,
 * makes the tables and proves the bound. A key gives the same numbers for any L, and for any number of threads.
 */
#include <stdint.h>
#include <string.h>
#include "chacha.h"
#include "linkage.h"
#include "threads.h"
#include "vectors.h"

/*
 * A number's first word has, from its lowest bit: a column of the alias table, a height in it, the sign,
 * and SPARE_BITS of the place.
 */
enum { COLUMN_BITS = 10, HEIGHT_BITS = 11, SIGN_BIT = COLUMN_BITS + HEIGHT_BITS, SPARE_BITS = 31 - SIGN_BIT };
enum { COLUMNS = 1 << COLUMN_BITS, REST = COLUMNS - 1, MOST_STRIPS = 4096 };
enum { BATCH = 2 * PAGE, PROPOSALS = PAGE / 4 }; /* numbers, and points for the rest, that are drawn together */
/*
 * Numbers that use one section of the key's stream, and the bits that count its blocks.
 * They need about 2^12 of those 2^32 blocks.
 */
enum { SECTION = 64 * BATCH, SECTION_BITS = 32 };

/* The class `Tables` of `noise.py`. */
typedef struct {
    uint64_t shift, curvature;
    uint64_t starts[MOST_STRIPS], tops[MOST_STRIPS];
    uint32_t columns[COLUMNS];
} Tables;

/* Numbers of the rest that are not used yet. */
typedef struct { int64_t numbers[PROPOSALS]; int count; } Reserve;

/* Multiply by a fraction in units of 2^-64. */
INLINE uint64_t times(uint64_t a, uint64_t b) { return (uint64_t)((unsigned __int128)a * b >> 64); }

/*
 * Return how far the curve has fallen, `offset` numbers after the start of a strip: top * (1 - e^-t).
 * The error is below 6 units: 2 from t, which is below 0.071; 2 from the ten terms of the series; 1 from the top;
 * and 1 from the last product.
 */
INLINE uint64_t fall(const Tables *tables, uint64_t strip, uint64_t offset) {
    const uint64_t part = offset << (50 - tables->shift); /* of the strip's width, in units of 2^-50 */
    const uint64_t t = times((uint64_t)((unsigned __int128)part * ((strip << 51) + part) >> 50), tables->curvature);
    uint64_t sum = 0, factorial = 3628800;
    UNROLL for (int n = 10; n >= 2; factorial /= n--) sum = UINT64_MAX / factorial - times(t, sum);
    return times(tables->tops[strip], t - times(t, times(t, sum)));
}

/* Fill the empty reserve: propose points in the strips' caps, and keep those under the curve. */
static void draw_rest(const Tables *tables, Stream *stream, Reserve *reserve) {
    union { uint32_t words[PAGE]; struct { uint64_t points[PROPOSALS], bits[PROPOSALS]; }; } random;
    /* The last one that starts at or before the point; unused ones start at UINT64_MAX. */
    uint64_t strips[PROPOSALS] = {0};
    int count = 0;
    next_pages(stream, random.words, 1);
    for (int step = MOST_STRIPS / 2; step; step /= 2)
        for (int i = 0; i < PROPOSALS; i++)
            strips[i] += tables->starts[strips[i] + step] <= random.points[i] ? step : 0;
    for (int i = 0; i < PROPOSALS; i++) {
        const uint64_t strip = strips[i], point = random.points[i];
        const uint64_t negative = random.bits[i] >> 63, place = random.bits[i] & ((1ull << tables->shift) - 1);
        reserve->numbers[count] = (int64_t)((strip << tables->shift | place) ^ -negative);
        count += (point != UINT64_MAX) & (point - tables->starts[strip] >= fall(tables, strip, place + negative));
    }
    reserve->count = count;
}

/* Draw up to BATCH numbers. Each takes a word, and 16 further bits for its place, or 32 if the strips are wide. */
INLINE void draw(const Tables *tables, Stream *stream, Reserve *reserve, int64_t *restrict out, int count, int wide) {
    union { uint32_t words[2 * BATCH]; uint16_t halves[4 * BATCH]; } random;
    uint8_t is_rest[BATCH];
    const uint64_t shift = tables->shift, mask = (1ull << shift) - 1;
    next_pages(stream, random.words, wide ? 4 : 3);
    for (int i = 0; i < count; i++) {
        const uint32_t word = random.words[i], column = word % COLUMNS, entry = tables->columns[column];
        const uint32_t strip =
            (word >> COLUMN_BITS) % (1 << HEIGHT_BITS) < entry >> COLUMN_BITS ? column : entry % COLUMNS;
        const uint64_t further = wide ? random.words[BATCH + i] : random.halves[2 * BATCH + i];
        const uint64_t place = (further << SPARE_BITS | word >> (SIGN_BIT + 1)) & mask, negative = word >> SIGN_BIT & 1;
        out[i] = (int64_t)(((uint64_t)strip << shift | place) ^ -negative);
        is_rest[i] = strip == REST;
    }
    for (const uint8_t *at = is_rest; (at = memchr(at, 1, is_rest + count - at)); at++) {
        while (!reserve->count) draw_rest(tables, stream, reserve);
        out[at - is_rest] = reserve->numbers[--reserve->count];
    }
}

/* Draw a section's numbers. Inlined, its loops run out of registers. */
static __attribute__((noinline)) void draw_section(const Tables *tables, const uint8_t *key, uint64_t section,
                                                   int64_t *out, int64_t count) {
    Stream stream = {.block = section << SECTION_BITS};
    Reserve reserve;
    memcpy(stream.key, key, sizeof stream.key);
    reserve.count = 0;
    for (int64_t begin = 0; begin < count; begin += BATCH) {
        const int size = count - begin < BATCH ? (int)(count - begin) : BATCH;
        if (tables->shift > SPARE_BITS + 16) draw(tables, &stream, &reserve, out + begin, size, 1);
        else draw(tables, &stream, &reserve, out + begin, size, 0);
    }
}

typedef struct { const Tables *tables; const uint8_t *key; int64_t *out, count; } Noise;

static void draw_sections(const void *given, Piece piece) {
    const Noise *noise = given;
    for (long i = piece.first; i < piece.first + piece.count; i++)
        draw_section(noise->tables, noise->key, i, noise->out + i * SECTION,
                     least(SECTION, noise->count - i * SECTION));
}

/* Overwrite `out` with the noise of a key of 32 bytes. */
void PUBLIC(noise_fill)(const Tables *tables, const uint8_t *key, int64_t *out, int64_t count, int threads) {
    const long sections = parts_of(count, SECTION);
    parallel(threads, sections, least(sections, MOST_OF_JOB), draw_sections, &(Noise){tables, key, out, count});
}
