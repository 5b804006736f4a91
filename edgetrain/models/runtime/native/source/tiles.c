/* Winograd's transforms and their transposes. `matrices.py` writes `matrices.h`. */
#include "tiles.h"
#include <stdint.h>
#include "matrices.h"
#include "network.h"
#include "vectors.h"

enum { MOST = 8 }; /* the largest T */

/*
 * Compute y = P x, from K to T numbers. Rows 1 and 2 of P belong to a point and its negative,
 * as do rows 3 and 4, and 5 and 6.
 */
INLINE void up(const int T, const float *P, const int K, const vf *x, const long sx, vf *y, const long sy) {
    vf first = P[0] * x[0], last = P[(T - 1) * K + K - 1] * x[(K - 1) * sx];
    UNROLL for (int j = 1; j < K; j++) if (P[j] != 0) first += P[j] * x[j * sx];
    UNROLL for (int j = 0; j < K - 1; j++) if (P[(T - 1) * K + j] != 0) last += P[(T - 1) * K + j] * x[j * sx];
    y[0] = first;
    y[(T - 1) * sy] = last;
    UNROLL for (int i = 1; i < T - 1; i += 2) {
        const float *p = P + i * K;
        const int a = p[0] == 0 && K > 2 ? 2 : 0, b = p[1] == 0 && K > 3 ? 3 : 1;
        vf even = p[a] * x[a * sx], odd = p[b] * x[b * sx];
        UNROLL for (int j = a + 2; j < K; j += 2) if (p[j] != 0) even += p[j] * x[j * sx];
        UNROLL for (int j = b + 2; j < K; j += 2) if (p[j] != 0) odd += p[j] * x[j * sx];
        y[i * sy] = even + odd;
        y[(i + 1) * sy] = even - odd;
    }
}
/* Compute y = P^T x, from T to K numbers. */
INLINE void down(const int T, const float *P, const int K, const vf *x, const long sx, vf *y, const long sy) {
    vf sums[MOST], differences[MOST];
    UNROLL for (int i = 1; i < T - 1; i += 2) {
        sums[i] = x[i * sx] + x[(i + 1) * sx];
        differences[i] = x[i * sx] - x[(i + 1) * sx];
    }
    UNROLL for (int j = 0; j < K; j++) {
        vf total = P[K + j] * (j % 2 ? differences[1] : sums[1]);
        UNROLL for (int i = 3; i < T - 1; i += 2) if (P[i * K + j] != 0) total +=
            P[i * K + j] * (j % 2 ? differences[i] : sums[i]);
        if (P[j] != 0) total += P[j] * x[0];
        if (P[(T - 1) * K + j] != 0) total += P[(T - 1) * K + j] * x[(T - 1) * sx];
        y[j * sy] = total;
    }
}

/* A square of K x K vectors in an array: its offset, the distances of its rows and columns, and which of them exist. */
typedef struct { long at, row, column, top, bottom, left, right; } Square;
INLINE int is_whole(const int K, Square s) { return s.top <= 0 && s.left <= 0 && s.bottom >= K && s.right >= K; }
INLINE int has(Square s, int i, int j) { return i >= s.top && i < s.bottom && j >= s.left && j < s.right; }

/* Transform a square of x to T T vectors. What does not exist counts as zeros. */
INLINE void square_up(const int T, const float *P, const int K, const int whole, const float *x, Square s, float *to,
                      long apart) {
    vf half[MOST * MOST], line[MOST];
    UNROLL for (int j = 0; j < K; j++) {
        UNROLL for (int i = 0; i < K; i++) line[i] =
            whole || has(s, i, j) ? V(x + (s.at + i * s.row + j * s.column)) : ZERO;
        up(T, P, K, line, 1, half + j, K);
    }
    UNROLL for (int i = 0; i < T; i++) {
        up(T, P, K, half + i * K, 1, line, 1);
        UNROLL for (int j = 0; j < T; j++, to += apart) V(to) = line[j];
    }
}
/* Transform T T vectors to a square of y, add `bias`, and write `count` lanes of what exists. */
INLINE void square_down(const int T, const float *P, const int K, const int whole, const float *from, long apart,
                        vf bias, float *y, Square s, long count, int add) {
    vf half[MOST * MOST], line[MOST];
    UNROLL for (int i = 0; i < T; i++) {
        UNROLL for (int j = 0; j < T; j++, from += apart) line[j] = V(from);
        down(T, P, K, line, 1, half + i * K, 1);
    }
    UNROLL for (int j = 0; j < K; j++) {
        down(T, P, K, half + j, K, line, 1);
        UNROLL for (int i = 0; i < K; i++) if (whole || has(s, i, j))
            give(y + (s.at + i * s.row + j * s.column), line[i] + bias, whole ? L : count, add);
    }
}

/* Return a tile's square. Tiles begin M pixels apart. */
INLINE Square square_of(const Tiles *t, const int M, long tile) {
    const long C = t->shape.channels, image = tile / (t->down * t->right), inner = tile % (t->down * t->right);
    const long y = inner / t->right * M - t->top, x = inner % t->right * M - t->left;
    return (Square){((image * t->shape.height + y) * t->shape.width + x) * C,
                    t->shape.width * C,
                    C,
                    -y,
                    t->shape.height - y,
                    -x,
                    t->shape.width - x};
}

/*
 * Prefetch a tile's share of the images, two rows of tiles ahead.
 * The processor does not foresee the order in which tiles read them.
 */
INLINE void fetch_ahead(const Tiles *t, const int M, long tile, const float *x) {
    const long share = parts_of(size_of(t->shape), t->down * t->right);
    const uintptr_t first = (uintptr_t)x + 4 * (tile * share + 2 * M * t->shape.width * t->shape.channels);
    for (long i = 0; i < 4 * share; i += 64) __builtin_prefetch((const void *)(first + i), 0, 2);
}

INLINE void tiles_up(const int T, const float *P, const int K, const int M, const Tiles *t, const float *x,
                     Transformed v) {
    const long C = t->channels;
    for (long tile = 0; tile < t->count; tile++) {
        const Square s = square_of(t, M, t->first + tile);
        float *to = v.at + tile * v.row;
        if (C == s.column) fetch_ahead(t, M, t->first + tile, x);
        if (is_whole(K, s)) for (long c = 0; c < C; c += L) square_up(T, P, K, 1, x + c, s, to + c, v.apart);
        else for (long c = 0; c < C; c += L) square_up(T, P, K, 0, x + c, s, to + c, v.apart);
    }
}
INLINE void tiles_down(const int T, const float *P, const int K, const int M, const Tiles *t, Transformed v,
                       const float *bias, float *y, const int add) {
    const long C = t->channels;
    for (long tile = 0; tile < t->count; tile++) {
        const Square s = square_of(t, M, t->first + tile);
        const float *from = v.at + tile * v.row;
        for (long c = 0; c < C; c += L) {
            const vf shift = bias ? V(bias + c) : ZERO;
            if (is_whole(K, s) && C - c >= L) square_down(T, P, K, 1, from + c, v.apart, shift, y + c, s, L, add);
            else square_down(T, P, K, 0, from + c, v.apart, shift, y + c, s, C - c, add);
        }
    }
}

#define EACH_FILTER(R)                                      \
    const Square s = {0, R * w.apart, w.apart, 0, R, 0, R}; \
    for (long r = 0; r < w.rows; r++)                       \
        for (long n = 0; n < w.columns; n += L)
#define DEFINE(R, T)                                                                                                  \
    static void filters_up_##R##_##T(Filters w, Transformed u) {                                                      \
        EACH_FILTER(R) square_up(T, G_##R##_##T, R, 1, w.at + r * w.row + n, s, u.at + r * u.row + n, u.apart);       \
    }                                                                                                                 \
    static void filters_down_##R##_##T(Transformed u, Filters w, int add) {                                           \
        EACH_FILTER(R) {                                                                                              \
            const float *from = u.at + r * u.row + n;                                                                 \
            if (!add && w.columns - n >= L)                                                                           \
                square_down(T, G_##R##_##T, R, 1, from, u.apart, ZERO, w.at + r * w.row + n, s, L, 0);                \
            else square_down(T, G_##R##_##T, R, 0, from, u.apart, ZERO, w.at + r * w.row + n, s, w.columns - n, add); \
        }                                                                                                             \
    }                                                                                                                 \
    static void images_up_##R##_##T(const Tiles *t, const float *x, Transformed v) {                                  \
        tiles_up(T, B_##R##_##T, T, T + 1 - R, t, x, v);                                                              \
    }                                                                                                                 \
    static void images_down_##R##_##T(const Tiles *t, Transformed v, float *dx) {                                     \
        tiles_down(T, B_##R##_##T, T, T + 1 - R, t, v, 0, dx, 1);                                                     \
    }                                                                                                                 \
    static void sums_down_##R##_##T(const Tiles *t, Transformed m, const float *bias, float *y) {                     \
        tiles_down(T, A_##R##_##T, T + 1 - R, T + 1 - R, t, m, bias, y, 0);                                           \
    }                                                                                                                 \
    static void sums_up_##R##_##T(const Tiles *t, const float *d, Transformed m) {                                    \
        tiles_up(T, A_##R##_##T, T + 1 - R, T + 1 - R, t, d, m);                                                      \
    }
#define METHOD(R, T)         \
    {R,                      \
     T,                      \
     filters_up_##R##_##T,   \
     filters_down_##R##_##T, \
     images_up_##R##_##T,    \
     images_down_##R##_##T,  \
     sums_down_##R##_##T,    \
     sums_up_##R##_##T}

DEFINE(3, 6) DEFINE(3, 8) DEFINE(5, 8)
const Method METHODS[METHOD_COUNT] = {METHOD(3, 6), METHOD(3, 8), METHOD(5, 8)};
