/*
 * DP-SGD's sum of clipped gradients, in whole numbers (`edgetrain/models/runtime/private_steps.py`),
 * so the order of its terms does not matter.
 *
 * Each example gets a pass of its own, in its thread's copy of the network, unless all weights belong to dense layers:
 * there every operation treats examples separately, bit for bit. A dense layer's gradient is never written:
 * its norm is the product of its factors' norms (I. Goodfellow: "Efficient Per-Example Gradient Computations", 2015).
 * An example whose gradient is not finite counts as zeros.
 */
#include <math.h>
#include <stdint.h>
#include <string.h>
#include "dense.h"
#include "linkage.h"
#include "network.h"
#include "passes.h"
#include "pieces.h"
#include "subnormals.h"
#include "updates.h"
#include "vectors.h"

enum { AT_ONCE = 64 };  /* examples whose numbers, below 2^24 each, are added in 32 bits */
/* Rows and vectors of a tile of the sum; numbers of a block of the gradient. */
enum { TALLEST = 4, WIDEST = 2, CONVERTED = 1024 };
/* Keeps a clipped factor finite when the other one is zero. */
static const double LEAST_SQUARE = 1e-30, MOST_SCALE = 1e30;

typedef int64_t totals __attribute__((vector_size(8 * L), aligned(8)));
typedef int32_t wholes __attribute__((vector_size(4 * L), aligned(4)));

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

/* Return the index of a weight's first number in the sum, which has all weights in order. */
static long place_of(const Network *net, int weight) {
    long place = 0;
    for (int i = 0; i < weight; i++) place += net->about.weights[i].size;
    return place;
}

/* What the pieces need to know. `first` is the index of the first of their examples, and `count` their number. */
typedef struct { double *norms, units; int64_t *total; long first, count; } Clipping;

#define EACH_NODE for (Node *node = net->nodes + 1; node <= net->nodes + net->about.step_count; node++)
/* Loop over the weights whose gradients a pass stores. */
#define EACH_STORED                                                         \
    EACH_NODE for (int k = 0, weight; weight = k > 1 ? node->step.recurrent \
                                               : k   ? node->step.bias      \
                                                     : node->step.weight,   \
                                      k < 3;                                \
                   k++) if (weight >= 0 && !is_factored(net, node))

/*
 * Clip an example of the last pass of `net`, which is example b of its `original`. Write its scaled factors to the
 * original, and add its stored gradients to the sum: a helper adds them to its own share.
 */
static void clip(const Network *net, long row, const Network *original, long b, const Clipping *c, int is_helper) {
    double sum = 0;
    EACH_STORED sum += squares(net->about.weights[weight].gradient, net->about.weights[weight].size);
    EACH_NODE if (is_factored(net, node)) {
        const Factors f = factors_of(net, node);
        const long K = node->from[0]->size;
        sum += squares(f.d + row * node->size, node->size) *
               (squares(f.x + row * K, K) + (node->step.bias >= 0) + LEAST_SQUARE);
    }
    const float scale = (float)fmin(c->units / (c->norms[b] = fmax(sqrt(sum), c->norms[b])), MOST_SCALE);
    EACH_NODE if (c->total && is_factored(net, node)) {
        const Factors f = factors_of(net, node), to = factors_of(original, original->nodes + (node - net->nodes));
        const long K = node->from[0]->size, N = node->size;
        for (long n = 0; n < N; n++) to.d[b * N + n] = isfinite(sum) ? f.d[row * N + n] * scale : 0;
        if (!isfinite(sum)) memset(to.x + b * K, 0, 4 * K);
        else if (net != original) memcpy(to.x + b * K, f.x + row * K, 4 * K);
    }
    if (c->total && isfinite(sum)) EACH_STORED {
        const Weight w = net->about.weights[weight];
        int64_t *total = c->total + place_of(net, weight);
        int32_t *share = is_helper ? net->clipped + place_of(net, weight) : 0;
        for (long i = 0; i < w.size; i += L) {
            const vi value = __builtin_convertvector(get(w.gradient + i, w.size - i) * scale, vi);
            if (share) *(wholes *)(share + i) += value; /* surplus lanes add zeros */
            else add_whole(total + i, value, w.size - i);
        }
    }
}

static void learn_privately(Network *net, long first, int count) {
    net->is_private = 1, net->mode = STORE, net->rate = 1, net->first = (int32_t)first;
    learn(net, count);
    net->is_private = net->first = 0;
}

static void clip_rows(const Pass *pass, Piece piece) {
    EACH_ITEM(b, piece) clip(pass->net, b, pass->net, b, pass->more, 0);
}

static void learn_and_clip(const Pass *pass, Piece piece) {
    const Clipping *c = pass->more;
    Network *own = pass->net->copies[piece.thread];
    EACH_ITEM(b, piece) {
        learn_privately(own, c->first + b, 1);
        clip(own, 0, pass->net, c->first + b, c, piece.thread > 0);
    }
    if (own->has_unknown_id) pass->net->has_unknown_id = 1;
    own->has_unknown_id = 0;
}

/* Move the helpers' shares to the sum. */
static void collect(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Clipping *c = pass->more;
    EACH_STRETCH(s, net, piece)
        EACH_STORED for (int thread = 1; weight == s.weight && thread < least(net->about.threads, c->count); thread++) {
            int64_t *restrict total = c->total + s.before + s.begin;
            int32_t *restrict share = net->copies[thread]->clipped + s.before + s.begin;
            for (long i = 0, count = s.count; i < count; i++) total[i] += share[i], share[i] = 0;
        }
}

/*
 * Add the outer products of `count` examples to ROWS rows and `vectors` vectors of the sum.
 * Each product is rounded towards zero.
 */
INLINE void add_tile(const int ROWS, const int vectors, const float *x, long K, const float *d, long N, long count,
                     long left, int64_t *total) {
    vi sums[TALLEST][WIDEST] = {{{0}}};
    for (long b = 0; b < count; b++, x += K, d += N)
        UNROLL for (int j = 0; j < vectors; j++) {
            const vf due = vectors > 1 ? V(d + j * L) : get(d, left);
            UNROLL for (int i = 0; i < ROWS; i++) sums[i][j] += __builtin_convertvector(x[i] * due, vi);
        }
    UNROLL for (int i = 0; i < ROWS; i++) UNROLL for (int j = 0; j < vectors; j++)
        add_whole(total + i * N + j * L, sums[i][j], vectors > 1 ? L : left);
}

INLINE void add_rows(const int ROWS, const float *x, long K, const float *d, long N, long count, int64_t *total) {
    long n = 0;
    for (; n + WIDEST * L <= N; n += WIDEST * L) add_tile(ROWS, WIDEST, x, K, d + n, N, count, L, total + n);
    for (; n < N; n += L) add_tile(ROWS, 1, x, K, d + n, N, count, N - n, total + n);
}

/* A piece is tiles of rows of a dense layer's kernel. */
static void add_factors(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Node *node = pass->node;
    const Clipping *c = pass->more;
    const Factors f = factors_of(net, node);
    const long K = node->from[0]->size, N = node->size, end = least(K, (piece.first + piece.count) * TALLEST);
    int64_t *kernel = c->total + place_of(net, node->step.weight);
    for (long b = 0; b < c->count; b += AT_ONCE) {
        const long count = least(AT_ONCE, c->count - b);
        const float *x = f.x + b * K, *d = f.d + b * N;
        long k = piece.first * TALLEST;
        for (; k + TALLEST <= end; k += TALLEST) add_rows(TALLEST, x + k, K, d, N, count, kernel + k * N);
        for (; k < end; k++) add_rows(1, x + k, K, d, N, count, kernel + k * N);
        if (node->step.bias >= 0 && !piece.index)
            add_rows(1, &(float){1}, 0, d, N, count, c->total + place_of(net, node->step.bias));
    }
}

/* Return 1 if `private_clip` needs a copy of the network for each thread. */
int PUBLIC(private_needs_copies)(const Network *net) {
    EACH_STORED return 1;
    return 0;
}

/*
 * Raise each of the `norms` to that of its example's gradient. Unless `total` is null, add the gradients to it, each
 * scaled so that this norm becomes `units`.
 */
void PUBLIC(private_clip)(Network *net, int batch, double *norms, double units, int64_t *total) {
    const unsigned before = flush_subnormals();
    Clipping c = {norms, units, total, 0, batch};
    Pass pass = {.net = net, .more = &c};
    long numbers = 0;
    EACH_NODE numbers += node->size + (is_factored(net, node) ? node->from[0]->size : 0);
    if (!net->copies[0]) {
        learn_privately(net, 0, batch);
        split(&pass, clip_rows, batch, pieces_for(net, batch, numbers));
    }
    for (; net->copies[0] && c.first < batch; c.first += AT_ONCE) {
        c.count = least(AT_ONCE, batch - c.first);
        const int is_split = pieces_for(net, c.count, 4 * numbers) > 1;
        split(&pass, learn_and_clip, c.count, is_split ? c.count : 1);
        if (total && is_split && net->about.threads > 1) split_weights(&pass, collect);
    }
    c.count = batch;
    EACH_NODE if (total && is_factored(net, node)) {
        const long tiles = parts_of(node->from[0]->size, TALLEST);
        pass.node = node;
        split(&pass, add_factors, tiles,
              pieces_of(net, tiles, (double)node->from[0]->size * node->size * (2 * batch + NUMBER), 0));
    }
    restore_subnormals(before);
}

typedef struct { const int64_t *total; double unit; } Gradient;

static void convert(const Pass *pass, Piece piece) {
    const Rule *rule = pass->net->about.rule;
    const Gradient given = *(const Gradient *)pass->more;
    float block[CONVERTED + L] = {0};
    EACH_STRETCH(s, pass->net, piece) for (long begin = s.begin; begin < s.begin + s.count; begin += CONVERTED) {
        const Weight *w = &pass->net->about.weights[s.weight];
        const long count = least(CONVERTED, s.begin + s.count - begin);
        const int64_t *total = given.total + s.before + begin;
        float *gradient = rule->longest > 0 ? w->gradient + begin : block;
        for (long i = 0; i < count; i++) gradient[i] = (float)((double)total[i] * given.unit);
        if (gradient == block) update(rule, w, begin, count, gradient);
    }
}

/* Change the weights by the rule, for the gradient `unit` times `total`. */
void PUBLIC(private_update)(Network *net, const int64_t *total, double unit) {
    const unsigned before = flush_subnormals();
    split_weights(&(Pass){.net = net, .more = &(Gradient){total, unit}}, convert);
    if (net->about.rule->longest > 0) update_all(net);
    restore_subnormals(before);
}
