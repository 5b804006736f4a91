/* Run a network's steps forward and backward. Results are reproducible on one type of processor. */
#include "passes.h"
#include <string.h>
#include "linkage.h"
#include "losses.h"
#include "network.h"
#include "pieces.h"
#include "subnormals.h"
#include "updates.h"

static void answer(Network *net, int batch) {
    for (Node *node = net->nodes + 1; node <= net->nodes + net->about.step_count; node++)
        if (node->operator->forward) node->operator->forward(net, node, batch);
}

double learn(Network *net, int batch) {
    Node *const input = net->nodes, *const last = input + net->about.step_count;
    net->training = 1;
    input->result += net->first * input->size;
    answer(net, batch);
    const double loss = mean_loss(net, last, batch);
    for (Node *node = input; node <= last; node++) node->has_due = 0;
    for (Node *node = last; node > input && net->mode != MEASURE; node--)
        if (node->learns) node->operator->backward(net, node, batch);
    input->result -= net->first * input->size;
    return loss;
}

/* Compute the output for the examples in the input. */
void PUBLIC(network_answer)(Network *net, int batch) {
    const unsigned before = flush_subnormals();
    net->training = 0;
    answer(net, batch);
    restore_subnormals(before);
}

/*
 * Return the mean loss of the examples in the input.
 * Use `rate` times its gradients, and `share` times the statistics' changes, as `mode` says.
 */
double PUBLIC(network_learn)(Network *net, int batch, int mode, float rate, float share) {
    const unsigned before = flush_subnormals();
    net->mode = mode, net->rate = rate, net->share = share;
    const double loss = learn(net, batch);
    restore_subnormals(before);
    return loss;
}

/* Change the weights by the rule, for the stored gradients. */
void PUBLIC(network_update)(Network *net) {
    const unsigned before = flush_subnormals();
    update_all(net);
    restore_subnormals(before);
}

typedef struct { float *to; const float *from; } Copy;

static void copy_piece(const Pass *pass, Piece piece) {
    const Copy *c = pass->more;
    memcpy(c->to + piece.first, c->from + piece.first, 4 * piece.count);
}

/* Copy numbers between arrays that do not overlap, on the network's threads. */
void PUBLIC(network_move)(Network *net, float *to, const float *from, int64_t count) {
    split(&(Pass){.net = net, .more = &(Copy){to, from}}, copy_piece, count, pieces_for(net, count, 1));
}

/* Return 1 if an embedding got an id without a row since the last call. */
int PUBLIC(network_had_unknown_id)(Network *net) {
    const int had = net->has_unknown_id;
    net->has_unknown_id = 0;
    return had;
}

/* Return how many jobs of a step have had several pieces. */
int64_t PUBLIC(network_splits)(const Network *net, int step) { return net->nodes[step + 1].splits; }
