/* Dense layers on vectors: x [batch][K], weights [K][N] as in Keras. They have few rows and many weights, so the backward pass visits
   each block of the weights once, and never holds their whole gradient. */
#include "dense.h"
#include <string.h>
#include "network.h"
#include "operators.h"
#include "products.h"
#include "results.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

enum { BLOCK = 64 }; /* rows of the weights; while one block is multiplied, the next is fetched */

typedef struct { Factors factors; float *change; Results results; } Work;

static Work work_in(const Network *net, const Node *node, Room *own, Room *scratch) {
    Work w;
    w.factors.x = floats(own, net->about.batch * node->from[0]->size), w.factors.d = floats(own, net->about.batch * node->size);
    w.change = floats(scratch, least(BLOCK, node->from[0]->size) * node->size);
    w.results = results_in(net, node, net->about.batch, own, scratch);
    return w;
}
static Work work_of(const Network *net, const Node *node) { return work_in(net, node, &(Room){node->own.base, 0}, &(Room){net->local[0].base, 0}); }

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, &rooms->own, &rooms->local); }

int is_factored(const Network *net, const Node *node) {
    const Step *s = &node->step;
    const Weight *weights = net->about.weights;
    return s->operator == DENSE && !has_penalty(&weights[s->weight]) && (s->bias < 0 || !has_penalty(&weights[s->bias]));
}

Factors factors_of(const Network *net, const Node *node) { return work_of(net, node).factors; }

static void forward(Network *net, Node *node, int batch) {
    const Work w = work_of(net, node);
    const long K = node->from[0]->size, N = node->size;
    const float *weights = values_of(net, node->step.weight);
    for (long k = 0; k < K; k += BLOCK) {
        const long rows = least(BLOCK, K - k), next = least(BLOCK, K - k - rows) * N;
        multiply_fetching(&(Product){batch, N, rows, node->from[0]->result + k, {K, 0}, {1, 0}, weights + k * N, N, 0,
                                     node->result, {N, 0}, k ? 0 : values_of(net, node->step.bias), k > 0}, weights + (k + rows) * N, next);
    }
    finish(net, node, &w.results, 0, batch);
}

static void backward(Network *net, Node *node, int batch) {
    const Work w = work_of(net, node);
    const long K = node->from[0]->size, N = node->size;
    const int weight = node->step.weight, keeps_factors = net->is_private && is_factored(net, node);
    const float *x = node->from[0]->result, *d = gradient_of_sums(net, node, &w.results, 0, batch);
    const Due dx = claim(node->from[0]), direct = destination(net, weight);
    for (long k = 0; k < K; k += BLOCK) {
        const long rows = least(BLOCK, K - k), next = least(BLOCK, K - k - rows) * N, early = dx.at ? next / 2 : 0;
        const float *block = values_of(net, weight) + k * N, *ahead = block + rows * N;
        if (dx.at) multiply_fetching(&(Product){batch, rows, N, d, {N, 0}, {1, 0}, block, N, 1, dx.at + k, {K, 0}, 0, dx.add}, ahead, early);
        if (keeps_factors) continue;
        multiply_fetching(&(Product){rows, N, batch, x + k, {1, 0}, {K, 0}, d, N, 0, direct.at ? direct.at + k * N : w.change, {N, 0}, 0, direct.add},
                          ahead + early, next - early);
        if (!direct.at) commit(net, weight, k * N, rows * N, w.change);
    }
    if (keeps_factors) {
        memcpy(w.factors.x + net->first * K, x, 4 * batch * K);
        memcpy(w.factors.d + net->first * N, d, 4 * batch * N);
    } else commit_bias(net, node, &w.results);
}

const Operator dense_operator = {lay, forward, backward, 0};
