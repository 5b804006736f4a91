/* Elementary functions of vectors, exact to float32. */
#ifndef EDGETRAIN_FUNCTIONS
#define EDGETRAIN_FUNCTIONS

#include <stdint.h>
#include "vectors.h"

INLINE vf root(vf x) {
#if __has_builtin(__builtin_elementwise_sqrt)
    return __builtin_elementwise_sqrt(x);
#else
    for (int i = 0; i < L; i++) x[i] = __builtin_sqrtf(x[i]);
    return x;
#endif
}

/* Compute e^x as 2^n e^r with |r| <= ln(2) / 2, by eight terms of the series of e^r. */
INLINE vf exponential(vf x) {
    typedef uint32_t bits __attribute__((vector_size(4 * L)));
    x = pick(x < -87.f, ZERO - 87.f, pick(x > 87.f, ZERO + 87.f, x));
    const vf shifted = x * 1.44269504f + 12582912.f,
             whole = shifted - 12582912.f; /* n is in the last bits of `shifted` */
    const vf r = (x - whole * 0.693359375f) + whole * 2.12194440e-4f;
    vf sum = ZERO + 1.f / 5040;
    sum = sum * r + 1.f / 720;
    sum = sum * r + 1.f / 120;
    sum = sum * r + 1.f / 24;
    sum = sum * r + 1.f / 6;
    sum = sum * r + 0.5f;
    sum = sum * r + 1.f;
    sum = sum * r + 1.f;
    return sum * (vf)(((bits)shifted + 127) << 23);
}

/* A ReLU, which keeps NaN. */
INLINE vf ramp(vf x, float leak, float cap) { return pick(x < ZERO, x * leak, pick(x > cap, ZERO + cap, x)); }

INLINE vf sigmoid(vf x) { return 1.f / (1.f + exponential(-x)); }

/* Compute log(1 + e^x) as max(x, 0) + 2 atanh(s), with s = e^-|x| / (2 + e^-|x|) <= 1/3. */
INLINE vf softplus(vf x) {
    const vf small = exponential(-absolute(x)), s = small / (2.f + small), square = s * s;
    vf sum = ZERO + 1.f / 13;
    UNROLL for (int n = 11; n > 0; n -= 2) sum = sum * square + 1.f / n;
    return kept(x > ZERO, x) + 2.f * s * sum;
}

/* Near 0 the series is used, because the quotient loses its digits there. */
INLINE vf hyperbolic_tangent(vf x) {
    const vf square = x * x, series = x + x * square * (-1.f / 3 + square * (2.f / 15 - square * (17.f / 315)));
    return pick(square < 0.02f, series, 1.f - 2.f / (1.f + exponential(x + x)));
}

#endif
