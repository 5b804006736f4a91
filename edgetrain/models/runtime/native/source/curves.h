/* Keras's activations, and two functions for masks, each with its derivative. */
#ifndef EDGETRAIN_CURVES
#define EDGETRAIN_CURVES

#include "functions.h"
#include "network.h"
#include "vectors.h"

typedef struct { vf value, slope; } Point;

/*
 * x times the normal distribution function, by formula 26.2.17 of Abramowitz and Stegun (1964),
 * whose error is below 7.5e-8.
 */
INLINE Point gelu(vf x) {
    const vf density = 0.398942280f * exponential(-0.5f * x * x), t = 1.f / (1.f + 0.2316419f * absolute(x));
    const vf tail = density * t *
                    (0.319381530f + t * (-0.356563782f + t * (1.781477937f + t * (-1.821255978f + t * 1.330274429f))));
    const vf below = pick(x < ZERO, tail, 1.f - tail);
    return (Point){x * below, below + x * density};
}

INLINE Point hard_sigmoid(vf x) {
    const vf shifted = x + 3.f;
    return (Point){ramp(shifted, 0, 6) * (1.f / 6), kept((shifted > 0.f) & (shifted < 6.f), ZERO + 1.f / 6)};
}

/* Return x times a function of x. */
INLINE Point gated(vf x, Point gate) { return (Point){x * gate.value, gate.value + x * gate.slope}; }

INLINE Point elu(vf x, float alpha, float scale) {
    const vf e = exponential(x) * (alpha * scale);
    return (Point){pick(x > ZERO, x * scale, e - alpha * scale), pick(x >= ZERO, ZERO + scale, e)};
}

INLINE Point curve(const int activation, vf x) {
    vf y;
    switch (activation) {
    case SIGMOID: return y = sigmoid(x), (Point){y, y * (1.f - y)};
    case TANH: return y = hyperbolic_tangent(x), (Point){y, 1.f - y * y};
    case GELU: return gelu(x);
    case GELU_TANH: /* (1 + tanh(u)) / 2 is sigmoid(2 u) */
        y = sigmoid(1.595769122f * x * (1.f + 0.044715f * x * x));
        return gated(x, (Point){y, y * (1.f - y) * 1.595769122f * (1.f + 3 * 0.044715f * x * x)});
    case SILU: return y = sigmoid(x), gated(x, (Point){y, y * (1.f - y)});
    case HARD_SIGMOID: return hard_sigmoid(x);
    case HARD_SILU: return gated(x, hard_sigmoid(x));
    case ELU: return elu(x, 1, 1);
    case SELU: return elu(x, 1.673263242f, 1.050700987f);
    case SOFTPLUS: return (Point){softplus(x), sigmoid(x)};
    case SOFTSIGN: return y = 1.f / (1.f + absolute(x)), (Point){x * y, y * y};
    case RECIPROCAL: return y = 1.f / x, (Point){y, -y * y};
    case NONZERO: return (Point){kept(x != ZERO, ZERO + 1.f), ZERO};
    default: return y = hyperbolic_tangent(softplus(x)), gated(x, (Point){y, (1.f - y * y) * sigmoid(x)});
    }
}

#endif
