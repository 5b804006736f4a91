/* DP-SGD's sum of clipped gradients, in whole numbers (`edgetrain/runtime/private_steps.py`).

   Each example gets a pass of its own, unless all weights belong to dense layers: there every operation treats examples separately, bit
   for bit. A dense layer's gradient is never written: its norm is the product of its factors' norms (I. Goodfellow: "Efficient
   Per-Example Gradient Computations", 2015). An example whose gradient is not finite counts as zeros. */
#include <math.h>
#include <stdint.h>
#include <string.h>
#include "dense.h"
#include "linkage.h"
#include "network.h"
#include "passes.h"
#include "subnormals.h"
#include "updates.h"
#include "vectors.h"

enum { AT_ONCE = 64 };  /* examples whose numbers, below 2^24 each, are added in 32 bits */
enum { TALLEST = 4, WIDEST = 2, CONVERTED = 1024 }; /* rows and vectors of a tile of the sum; numbers of a block of the gradient */
/* Keeps a clipped factor finite when the other one is zero. */
static const double LEAST_SQUARE = 1e-30, MOST_SCALE = 1e30;

typedef int64_t totals __attribute__((vector_size(8 * L), aligned(8)));

INLINE void add_whole(int64_t *total, vi value, long count) {
    if (count >= L) *(totals *)total += __builtin_convertvector(value, totals);
    else UNROLL for (int i = 0; i < L - 1; i++) if (i < count) total[i] += value[i];
}

static double squares(const float *x, long count) {
    typedef double doubles __attribute__((vector_size(8 * L)));
    doubles sums = {0};
    double sum = 0;
    for (long i = 0; i < count; i += L) {
        const doubles wide = __builtin_convertvector(get(x + i, count - i), doubles);
        sums += wide * wide;
    }
    for (int i = 0; i < L; i++) sum += sums[i];
    return sum;
}

/* Return a weight's numbers in the sum, which has all weights in order. */
static int64_t *part_of(const Network *net, int64_t *total, int weight) {
    for (int i = 0; i < weight; i++) total += net->about.weights[i].size;
    return total;
}

#define EACH_NODE for (const Node *node = net->nodes + 1; node <= net->nodes + net->about.step_count; node++)
/* Loop over the weights whose gradients a pass stores. */
#define EACH_STORED                                                                                                              \
    EACH_NODE for (int k = 0, weight; weight = k > 1 ? node->step.recurrent : k ? node->step.bias : node->step.weight, k < 3; k++) \
        if (weight >= 0 && !is_factored(net, node))

/* Clip example b: add its stored gradients to the sum, and scale its factors. */
static void clip(const Network *net, long b, double clip_norm, double units, int64_t *total) {
    double sum = 0;
    EACH_STORED sum += squares(net->about.weights[weight].gradient, net->about.weights[weight].size);
    EACH_NODE if (is_factored(net, node)) {
        const Factors f = factors_of(net, node);
        const long K = node->from[0]->size;
        sum += squares(f.d + b * node->size, node->size) * (squares(f.x + b * K, K) + (node->step.bias >= 0) + LEAST_SQUARE);
    }
    const float scale = (float)fmin(units / fmax(sqrt(sum), clip_norm), MOST_SCALE);
    EACH_NODE if (is_factored(net, node)) {
        const Factors f = factors_of(net, node);
        const long K = node->from[0]->size, N = node->size;
        for (long n = 0; n < N; n++) f.d[b * N + n] = isfinite(sum) ? f.d[b * N + n] * scale : 0;
        if (!isfinite(sum)) memset(f.x + b * K, 0, 4 * K);
    }
    if (isfinite(sum)) EACH_STORED {
        const Weight *w = &net->about.weights[weight];
        int64_t *to = part_of(net, total, weight);
        for (long i = 0; i < w->size; i += L) add_whole(to + i, __builtin_convertvector(get(w->gradient + i, w->size - i) * scale, vi), w->size - i);
    }
}

/* Add the outer products of `count` examples to ROWS rows and `vectors` vectors of the sum. Each product is rounded towards zero. */
INLINE void add_tile(const int ROWS, const int vectors, const float *x, long K, const float *d, long N, long count, long left, int64_t *total) {
    vi sums[TALLEST][WIDEST] = {{{0}}};
    for (long b = 0; b < count; b++, x += K, d += N)
        UNROLL for (int j = 0; j < vectors; j++) {
            const vf due = vectors > 1 ? V(d + j * L) : get(d, left);
            UNROLL for (int i = 0; i < ROWS; i++) sums[i][j] += __builtin_convertvector(x[i] * due, vi);
        }
    UNROLL for (int i = 0; i < ROWS; i++) UNROLL for (int j = 0; j < vectors; j++) add_whole(total + i * N + j * L, sums[i][j], vectors > 1 ? L : left);
}

INLINE void add_rows(const int ROWS, const float *x, long K, const float *d, long N, long count, int64_t *total) {
    long n = 0;
    for (; n + WIDEST * L <= N; n += WIDEST * L) add_tile(ROWS, WIDEST, x, K, d + n, N, count, L, total + n);
    for (; n < N; n += L) add_tile(ROWS, 1, x, K, d + n, N, count, N - n, total + n);
}

static void add_factors(const Network *net, const Node *node, long batch, int64_t *total) {
    const Factors f = factors_of(net, node);
    const long K = node->from[0]->size, N = node->size;
    int64_t *kernel = part_of(net, total, node->step.weight);
    for (long b = 0; b < batch; b += AT_ONCE) {
        const long count = least(AT_ONCE, batch - b);
        const float *x = f.x + b * K, *d = f.d + b * N;
        long k = 0;
        for (; k + TALLEST <= K; k += TALLEST) add_rows(TALLEST, x + k, K, d, N, count, kernel + k * N);
        for (; k < K; k++) add_rows(1, x + k, K, d, N, count, kernel + k * N);
        if (node->step.bias >= 0) add_rows(1, &(float){1}, 0, d, N, count, part_of(net, total, node->step.bias));
    }
}

/* Add the gradients of the examples in the input to `total`, each scaled so that the norm `clip_norm`, or a higher one, becomes `units`. */
void PUBLIC(private_add)(Network *net, int batch, double clip_norm, double units, int64_t *total) {
    const unsigned before = flush_subnormals();
    int together = batch;
    EACH_STORED together = 1;
    net->is_private = 1, net->mode = STORE, net->rate = 1;
    for (net->first = 0; net->first < batch; net->first += together) {
        learn(net, together);
        for (long b = net->first; b < net->first + together; b++) clip(net, b, clip_norm, units, total);
    }
    net->is_private = net->first = 0;
    EACH_NODE if (is_factored(net, node)) add_factors(net, node, batch, total);
    restore_subnormals(before);
}

/* Change the weights by the rule, for the gradient `unit` times `total`. */
void PUBLIC(private_update)(Network *net, const int64_t *total, double unit) {
    const unsigned before = flush_subnormals();
    const Rule *rule = net->about.rule;
    float block[CONVERTED + L] = {0};
    for (const Weight *w = net->about.weights; w < net->about.weights + net->about.weight_count; total += w->size, w++)
        for (long begin = 0; begin < w->size; begin += CONVERTED) {
            const long count = least(CONVERTED, w->size - begin);
            float *gradient = rule->longest > 0 ? w->gradient + begin : block;
            for (long i = 0; i < count; i++) gradient[i] = (float)((double)total[begin + i] * unit);
            if (gradient == block) update(rule, w, begin, count, gradient);
        }
    if (rule->longest > 0) update_all(net);
    restore_subnormals(before);
}
