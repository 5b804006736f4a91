/*
 * Dense layers on vectors: x [batch][K], weights [K][N] as in Keras. They have few rows and many weights, so a piece is
 * rows of the weights, and the backward pass visits each block of them once, and never holds their whole gradient.
 */
#include "dense.h"
#include <string.h>
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "products.h"
#include "results.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

/* Rows of the weights: while one block is multiplied, the next is fetched; those of a cache line of x. */
enum { BLOCK = 64, LINE = 16 };

typedef struct {
    Factors factors;
    long unit, units, pieces;                   /* a piece has whole units of rows */
    float *change;
    Terms sums;
} Work;

static int is_short(const Node *node) { return node->from[0]->size < 2 * BLOCK; }

/* The pieces do not depend on the number of examples in a pass, so neither does an example's result. */
static Work work_in(const Network *net, const Node *node, Rooms *rooms) {
    const long K = node->from[0]->size, N = node->size, batch = net->about.batch;
    const double row = (double)N * (batch + NUMBER / 4);
    Work w = {.unit = K < 16 * BLOCK ? LINE : BLOCK};
    batch_results_in(net, node, rooms);
    w.units = parts_of(K, w.unit), w.pieces = pieces_of(net, w.units, K * row, (is_short(node) ? LINE : BLOCK) * row);
    w.factors.x = floats(&rooms->own, batch * K), w.factors.d = floats(&rooms->own, batch * N);
    w.change = floats(&rooms->local, least(BLOCK, K) * N);
    if (!is_short(node)) w.sums = terms_in(net, &rooms->shared, batch * N, w.pieces);
    return w;
}

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, rooms); }

int is_factored(const Network *net, const Node *node) {
    const Step *s = &node->step;
    const Weight *weights = net->about.weights;
    return s->operator == DENSE && !has_penalty(&weights[s->weight]) &&
           (s->bias < 0 || !has_penalty(&weights[s->bias]));
}

Factors factors_of(const Network *net, const Node *node) { return work_in(net, node, ROOMS(net, node, 0)).factors; }

/* Loop over a piece's blocks: `rows` rows from k on. `next` is the number of weights in the block after it. */
#define EACH_BLOCK(piece)                                                                     \
    for (long k = piece.first * w.unit, end = least(K, k + piece.count * w.unit), rows, next; \
         rows = least(BLOCK, end - k), next = least(BLOCK, K - k - rows) * N, k < end; k += rows)

static void forward_rows(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    Work w = work_in(pass->net, node, ROOMS(pass->net, node, piece.thread));
    const long K = node->from[0]->size, N = node->size, batch = *(const int *)pass->more;
    const float *weights = values_of(pass->net, node->step.weight), *bias = values_of(pass->net, node->step.bias);
    w.sums.size = batch * N;
    EACH_BLOCK(piece)
        multiply_fetching(&(Product){batch,
                                     N,
                                     rows,
                                     node->from[0]->result + k,
                                     {K, 0},
                                     {1, 0},
                                     weights + k * N,
                                     N,
                                     0,
                                     term_of(w.sums, piece),
                                     {N, 0},
                                     k ? 0 : bias,
                                     k > piece.first * w.unit},
                          weights + (k + rows) * N, next);
    close_term(w.sums, piece);
}

static void add_sums(const Pass *pass, Piece piece) {
    const Work *w = pass->more;
    const long begin = piece.first * pass->node->size, count = piece.count * pass->node->size;
    copy(pass->node->result + begin, added_terms(w->sums, w->pieces, begin, count), count, 0);
}

static void forward(Network *net, Node *node, int batch) {
    const Work w = work_in(net, node, ROOMS(net, node, 0));
    const Pass pass = {.net = net, .node = node, .more = &w};
    const long K = node->from[0]->size, N = node->size;
    if (is_short(node))
        multiply_split(&pass, &(Product){batch,
                                         N,
                                         K,
                                         node->from[0]->result,
                                         {K, 0},
                                         {1, 0},
                                         values_of(net, node->step.weight),
                                         N,
                                         0,
                                         node->result,
                                         {N, 0},
                                         values_of(net, node->step.bias),
                                         0});
    else {
        split(&(Pass){.net = net, .node = node, .more = &batch}, forward_rows, w.units, w.pieces);
        split(&pass, add_sums, batch, pieces_for(net, batch, N * w.pieces));
    }
    finish_batch(&pass, batch);
}

static int keeps_factors(const Network *net, const Node *node) { return net->is_private && is_factored(net, node); }

static void backward_rows(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Node *node = pass->node;
    const Work w = work_in(net, node, ROOMS(net, node, piece.thread));
    const long K = node->from[0]->size, N = node->size, batch = *(const int *)pass->more;
    const int weight = node->step.weight;
    const float *x = node->from[0]->result, *d = node->due;
    const Due dx = pass->dx[0], direct = destination(net, weight);
    EACH_BLOCK(piece) {
        const long early = dx.at ? next / 2 : 0;
        const float *block = values_of(net, weight) + k * N, *ahead = block + rows * N;
        if (dx.at)
            multiply_fetching(&(Product){batch, rows, N, d, {N, 0}, {1, 0}, block, N, 1, dx.at + k, {K, 0}, 0, dx.add},
                              ahead, early);
        if (keeps_factors(net, node)) continue;
        multiply_fetching(&(Product){rows,
                                     N,
                                     batch,
                                     x + k,
                                     {1, 0},
                                     {K, 0},
                                     d,
                                     N,
                                     0,
                                     direct.at ? direct.at + k * N : w.change,
                                     {N, 0},
                                     0,
                                     direct.add},
                          ahead + early, next - early);
        if (!direct.at) commit(net, weight, k * N, rows * N, w.change);
    }
}

static void backward(Network *net, Node *node, int batch) {
    const Work w = work_in(net, node, ROOMS(net, node, 0));
    const Pass pass = {net, node, {claim(node->from[0])}, &batch};
    gradient_of_batch(&pass, batch, !keeps_factors(net, node));
    if (pass.dx[0].at || !keeps_factors(net, node)) split(&pass, backward_rows, w.units, w.pieces);
    if (!keeps_factors(net, node)) return;
    memcpy(w.factors.x, node->from[0]->result, 4 * batch * node->from[0]->size);
    memcpy(w.factors.d, node->due, 4 * batch * node->size);
}

const Operator dense_operator = {lay, forward, backward, 0};
