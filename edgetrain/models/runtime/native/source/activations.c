/* Apply a step's activation, and its derivative. */
#include "activations.h"
#include "curves.h"
#include "network.h"
#include "vectors.h"

INLINE void along(const int activation, const float *x, float *y, float *slopes, long count) {
    for (long i = 0; i < count; i += L) {
        const Point point = curve(activation, V(x + i));
        put(y + i, point.value, count - i);
        if (slopes) put(slopes + i, point.slope, count - i);
    }
}

void activate(const Network *net, const Node *node, const float *x, long begin, long count) {
    const float leak = node->step.leak, cap = node->step.cap;
    float *y = node->result + begin, *slopes = net->training && node->slopes ? node->slopes + begin : 0;
#define CASE(activation) case activation: along(activation, x, y, slopes, count); break;
    switch (node->step.activation) {
    case LINEAR: if (x != y) copy(y, x, count, 0); break;
    case RELU: for (long i = 0; i < count; i += L) put(y + i, ramp(V(x + i), leak, cap), count - i); break;
    CASE(SIGMOID) CASE(TANH) CASE(GELU) CASE(GELU_TANH) CASE(SILU) CASE(HARD_SIGMOID) CASE(HARD_SILU)
    CASE(ELU) CASE(SELU) CASE(SOFTPLUS) CASE(SOFTSIGN) CASE(MISH) CASE(RECIPROCAL) CASE(NONZERO)
    }
}

void deactivate(const Node *node, long begin, long count) {
    const float leak = node->step.leak, cap = node->step.cap, *y = node->result + begin;
    float *due = node->due + begin;
    if (is_curved(&node->step)) {
        const float *slopes = node->slopes + begin;
        for (long i = 0; i < count; i += L) put(due + i, V(due + i) * V(slopes + i), count - i);
    } else if (node->step.activation == RELU)
        for (long i = 0; i < count; i += L) put(due + i, before_ramp(V(due + i), V(y + i), leak, cap), count - i);
}
