/*
 * Vectors of L floats, written with the compiler's extensions: one source for every processor.
 *
 * Arrays are packed, [example][height][width][channels], for any number of channels. `V` may read a vector that extends
 * past the end of a row, because every array of a network is followed by SPARE unused floats. Another thread may be
 * writing the surplus lanes, and no result depends on them. `get` and `put` touch only the lanes they are asked for.
 */
#ifndef EDGETRAIN_VECTORS
#define EDGETRAIN_VECTORS

#include <stdint.h>

#ifndef LANES /* tests set another processor's vector length */
#if defined(__AVX512F__)
#define LANES 16
#elif defined(__AVX__)
#define LANES 8
#else
#define LANES 4
#endif
#endif
enum { L = LANES, SPARE = 16 };

typedef float vf __attribute__((vector_size(4 * L)));
typedef int32_t vi __attribute__((vector_size(4 * L)));
typedef float anywhere __attribute__((vector_size(4 * L), aligned(4)));

#define INLINE static inline __attribute__((always_inline))
#define UNROLL _Pragma("clang loop unroll(full)")
#define V(p) (*(anywhere *)(p))
#define ZERO ((vf){0})

/* Interleave the first halves of two vectors, and their second halves. */
#if LANES == 16
#define FIRST_HALVES(a, b) __builtin_shufflevector(a, b, 0, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23)
#define SECOND_HALVES(a, b) __builtin_shufflevector(a, b, 8, 24, 9, 25, 10, 26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31)
#elif LANES == 8
#define FIRST_HALVES(a, b) __builtin_shufflevector(a, b, 0, 8, 1, 9, 2, 10, 3, 11)
#define SECOND_HALVES(a, b) __builtin_shufflevector(a, b, 4, 12, 5, 13, 6, 14, 7, 15)
#else
#define FIRST_HALVES(a, b) __builtin_shufflevector(a, b, 0, 4, 1, 5)
#define SECOND_HALVES(a, b) __builtin_shufflevector(a, b, 2, 6, 3, 7)
#endif

INLINE long least(long a, long b) { return a < b ? a : b; }
INLINE long most(long a, long b) { return a > b ? a : b; }
/* Return how many parts of `size` cover `count`. */
INLINE long parts_of(long count, long size) { return (count + size - 1) / size; }
/* Return the size of about equal parts of `count` that are at most `limit`. */
INLINE long even_part(long count, long limit) {
    return count <= limit ? count : parts_of(count, parts_of(count, limit));
}
/* Round `count` up to whole vectors. */
INLINE long padded(long count) { return parts_of(count, L) * L; }

INLINE vf pick(vi where, vf a, vf b) { return (vf)((where & (vi)a) | (~where & (vi)b)); }
INLINE vf kept(vi where, vf a) { return (vf)(where & (vi)a); }
INLINE vf absolute(vf a) { return (vf)((vi)a & 0x7fffffff); }
INLINE vf sign_of(vf a) { return kept(a > ZERO, ZERO + 1.f) - kept(a < ZERO, ZERO + 1.f); }
/* NaN counts as higher. Otherwise a diverged network would continue to train. */
INLINE vi is_higher(vf a, vf b) { return (a > b) | (a != a); }

/* Return a mask of the first `count` lanes. */
INLINE vi lanes(long count) {
    vi number = {0};
    UNROLL for (int i = 0; i < L; i++) number[i] = i;
    return number < (int32_t)least(count, L);
}
/* Load the first `count` lanes from p, at least one; the others are zero. */
INLINE vf get(const float *p, long count) {
    if (__builtin_expect(count >= L, 1)) return V(p);
#if defined(__AVX512F__) && LANES == 16
    return __builtin_ia32_loadups512_mask(p, ZERO, (uint16_t)((1u << count) - 1));
#elif defined(__AVX__) && LANES == 8
    return __builtin_ia32_maskloadps256((const vf *)p, lanes(count));
#else
    vf value = ZERO;
    UNROLL for (int i = 0; i < L - 1; i++) if (i < count) value[i] = p[i];
    return value;
#endif
}
/* Store the first `count` lanes, at least one. */
INLINE void put(float *p, vf value, long count) {
    if (__builtin_expect(count >= L, 1)) { V(p) = value; return; }
#if defined(__AVX512F__) && LANES == 16
    __builtin_ia32_storeups512_mask(p, value, (uint16_t)((1u << count) - 1));
#else
    UNROLL for (int i = 0; i < L - 1; i++) if (i < count) p[i] = value[i];
#endif
}
/* Store the first `count` lanes, or with `add` add them to what is there. */
INLINE void give(float *p, vf value, long count, int add) { put(p, add ? V(p) + value : value, count); }
/* Copy `count` floats, or with `add` add them. */
INLINE void copy(float *to, const float *from, long count, int add) {
    for (long i = 0; i < count; i += L) give(to + i, V(from + i), count - i, add);
}

/* Return the sum of all lanes, in every lane. `highest_of` returns their maximum. */
INLINE vf sum_of(vf a) {
    UNROLL for (int n = 1; n < L; n *= 2) a = FIRST_HALVES(a, a) + SECOND_HALVES(a, a);
    return a;
}
INLINE vf highest_of(vf a) {
    UNROLL for (int n = 1; n < L; n *= 2) {
        const vf first = FIRST_HALVES(a, a), second = SECOND_HALVES(a, a);
        a = pick(first > second, first, second);
    }
    return a;
}
/* Transpose L vectors. */
INLINE void transpose(vf *rows) {
    UNROLL for (int n = 1; n < L; n *= 2) {
        vf mixed[L];
        UNROLL for (int i = 0; i < L / 2; i++) {
            mixed[2 * i] = FIRST_HALVES(rows[i], rows[i + L / 2]);
            mixed[2 * i + 1] = SECOND_HALVES(rows[i], rows[i + L / 2]);
        }
        UNROLL for (int i = 0; i < L; i++) rows[i] = mixed[i];
    }
}

#endif
