/* Matrix products in blocks: a panel of b stays in the first-level cache, and a tile of the result in registers. */
#include "products.h"
#include <stdint.h>
#include "vectors.h"

#if defined(__AVX512F__) || defined(__aarch64__)
enum { REGISTERS = 32, WIDEST = 4 }; /* WIDEST: vectors in a tile's row */
#else
enum { REGISTERS = 16, WIDEST = 2 };
#endif
enum { TALLEST = 8, PANEL = 8192, MOST_DEPTH = 512, MOST_ROWS = 384 };
#define HEIGHT(width) ((REGISTERS - 1 - (width)) / (width) < TALLEST ? (REGISTERS - 1 - (width)) / (width) : TALLEST)

/* A block of a product. `last` is the number of columns in the last vector. */
typedef struct {
    const float *a, *b, *bias;
    float *c;
    const int32_t *rows, *depths, *outs;
    long depth, b_step, last;
    /* The address to prefetch, and how far it moves for each term of the widest tiles. */
    uintptr_t ahead, ahead_step;
    int add;
} Block;

/* Compute `count` tiles of MR rows and NR vectors, from row m on. */
INLINE void tiles(const int MR, const int NR, Block *block, long m, long count) {
    for (; count; count--, m += MR) {
        const float *rows[TALLEST], *b = block->b;
        vf sums[TALLEST][4];
        UNROLL for (int i = 0; i < MR; i++) rows[i] = block->a + block->rows[m + i];
        UNROLL for (int n = 0; n < NR; n++) {
            const vf first = block->bias ? V(block->bias + n * L) : ZERO;
            UNROLL for (int i = 0; i < MR; i++) sums[i][n] = first;
        }
        const long b_step = block->b_step;
        const uintptr_t ahead_step = block->ahead_step;
        uintptr_t ahead = block->ahead;
        const int32_t *k = block->depths, *const end = k + block->depth;
        /* unrolled, or with a test before it, the loop runs out of registers. */
        _Pragma("clang loop unroll(disable)") do {
            const long at = *k;
            vf row[4];
            UNROLL for (int n = 0; n < NR; n++) row[n] = V(b + n * L);
            UNROLL for (int i = 0; i < MR; i++) UNROLL for (int n = 0; n < NR; n++) sums[i][n] += rows[i][at] * row[n];
            b += b_step;
            if (NR == WIDEST) __builtin_prefetch((const void *)(ahead += ahead_step), 0, 2);
        } while (++k < end);
        block->ahead = ahead;
        float *c = block->c;
        const int32_t *outs = block->outs + m;
        const long last = block->last;
#define WRITE(add, last)                                                                               \
    UNROLL for (int i = 0; i < MR; i++) {                                                              \
        float *to = c + outs[i];                                                                       \
        UNROLL for (int n = 0; n < NR; n++) give(to + n * L, sums[i][n], n == NR - 1 ? last : L, add); \
    }
        if (last >= L && block->add) WRITE(1, L)
        else if (last >= L) WRITE(0, L)
        else if (block->add) WRITE(1, last)
        else WRITE(0, last)
    }
}

typedef void Tiles(Block *block, long m, long count);
#define DEFINE(MR, NR)                                                        \
    static void tiles_##MR##_##NR(Block *block, long m, long count) {         \
        if (MR <= HEIGHT(NR) && NR <= WIDEST) tiles(MR, NR, block, m, count); \
    }
#define NAME(MR, NR) tiles_##MR##_##NR,
#define EACH(F, NR) F(1, NR) F(2, NR) F(3, NR) F(4, NR) F(5, NR) F(6, NR) F(7, NR) F(8, NR)
EACH(DEFINE, 1) EACH(DEFINE, 2) EACH(DEFINE, 3) EACH(DEFINE, 4)
static const int HEIGHTS[4] = {HEIGHT(1), HEIGHT(2), HEIGHT(3), HEIGHT(4)};
static Tiles *const TILES[4][TALLEST] = {{EACH(NAME, 1)}, {EACH(NAME, 2)}, {EACH(NAME, 3)}, {EACH(NAME, 4)}};

void turn(float *to, long to_step, const float *from, long from_step, long rows, long columns) {
    for (long k = 0; k < rows; k += L) for (long n = 0; n < columns; n += L) {
        vf square[L];
        const float *row = from + k * from_step + n;
        if (rows - k >= L) UNROLL for (int i = 0; i < L; i++) square[i] = V(row + i * from_step);
        else UNROLL for (int i = 0; i < L; i++) square[i] = i < rows - k ? V(row + i * from_step) : ZERO;
        transpose(square);
        UNROLL for (int i = 0; i < L; i++) V(to + (n + i) * to_step + k) = square[i];
    }
}

/*
 * Return the offsets of `count` indices from `first` on.
 * Without a table they are written to `room`, relative to the first.
 */
INLINE const int32_t *offsets(Axis axis, long first, long count, int32_t *room) {
    if (axis.at) return axis.at + first;
    for (long i = 0; i < count; i += L)
        UNROLL for (int j = 0; j < L; j++) room[i + j] = (int32_t)((uint32_t)(i + j) * (uint32_t)axis.step);
    return room;
}
INLINE long origin(Axis axis, long first) { return axis.at ? 0 : first * axis.step; }

long panel_columns(const Product *p) { return even_part(parts_of(p->columns, L), WIDEST) * L; }

void pack(const Product *p, float *to) {
    const long widest = panel_columns(p) / L;
    for (long n = 0; n < p->columns; n += widest * L) {
        const long columns = least(widest * L, p->columns - n), step = padded(columns);
        float *panel = to + n * padded(p->depth);
        if (p->b_turned) turn(panel, step, p->b + n * p->b_step, p->b_step, columns, p->depth);
        else for (long k = 0; k < p->depth; k++) copy(panel + k * step, p->b + k * p->b_step + n, step, 0);
    }
}

void multiply_region(const Product *p, Region region, const float *ahead, long fetched) {
    vf panel[PANEL / L];
    int32_t rows[MOST_ROWS], outs[MOST_ROWS], depths[MOST_DEPTH];
    const long widest = panel_columns(p) / L, tall = even_part(region.bottom - region.top, MOST_ROWS);
    const long deep = padded(even_part(p->depth, least(MOST_DEPTH, PANEL / L / widest / L * L)));
    Block block = {.ahead = (uintptr_t)ahead};
    if (fetched)
        block.ahead_step =
            least(64, 4 * fetched / (parts_of(p->rows, HEIGHT(WIDEST)) * p->depth * parts_of(p->columns, widest * L)));
    for (long m = region.top; m < region.bottom; m += tall) {
        const long height = least(tall, region.bottom - m);
        block.rows = offsets(p->a_rows, m, height, rows), block.outs = offsets(p->c_rows, m, height, outs);
        for (long k = 0; k < p->depth; k += deep) {
            block.depth = least(deep, p->depth - k);
            block.depths = offsets(p->a_depth, k, block.depth, depths);
            block.a = p->a + origin(p->a_rows, m) + origin(p->a_depth, k);
            block.add = p->add || k;
            for (long n = region.left, count = 0, low = 0, higher = 0; n < region.right; n += widest * L) {
                const long columns = least(widest * L, p->columns - n), width = parts_of(columns, L);
                if (n == region.left || width < widest)
                    count = parts_of(height, HEIGHTS[width - 1]), low = height / count, higher = height % count;
                const int is_scattered = p->b_step > width * L && count > 1 && block.depth * p->b_step > PANEL / 2;
                block.b = (float *)panel, block.b_step = width * L;
                if (p->b_packed) block.b = p->b + n * padded(p->depth) + k * width * L;
                else if (p->b_turned)
                    turn((float *)panel, width * L, p->b + n * p->b_step + k, p->b_step, columns, block.depth);
                else if (is_scattered || (p->b_step % L && count > 4)) {
                    const float *from = p->b + k * p->b_step + n;
                    for (long i = 0; i < block.depth; i++, from += p->b_step)
                        UNROLL for (int j = 0; j < WIDEST; j++) if (j < width) {
                            panel[i * width + j] = V(from + j * L);
                            __builtin_prefetch(from + (j + WIDEST) * L, 0, 2); /* for the next panel */
                        }
                } else block.b = p->b + k * p->b_step + n, block.b_step = p->b_step;
                block.bias = p->bias && !k ? p->bias + n : 0;
                block.c = p->c + origin(p->c_rows, m) + n;
                block.last = columns - (width - 1) * L;
                if (higher) TILES[width - 1][low](&block, 0, higher);
                TILES[width - 1][low - 1](&block, higher * (low + 1), count - higher);
            }
        }
    }
}
