/* From a layer's sums to its results, and back. */
#include "results.h"
#include "activations.h"
#include "channels.h"
#include "network.h"
#include "normalization.h"
#include "pieces.h"
#include "pooling.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

static Results taken(const Network *net, const Node *node, long group, Rooms *rooms, Room *for_group) {
    const Step *s = &node->step;
    const long N = s->out.channels;
    Results r = {0};
    if (node->normalization) r.moments = moments_in(&rooms->local, node->normalization);
    if (s->bias >= 0)
        r.bias_sums = sums_in(&rooms->local, N, period_of(N, 8 * L)),
        r.bias_change = terms_in(net, &rooms->shared, N, MOST_PIECES);
    if (s->pool.height > 1 || s->pool.width > 1) {
        r.unpooled = floats(for_group, group * size_of(s->computed));
        r.chosen = floats(&rooms->own, net->about.batch * node->size);
    }
    return r;
}

Results results_in(const Network *net, const Node *node, long group, Rooms *rooms) {
    return taken(net, node, group, rooms, &rooms->local);
}
Results batch_results_in(const Network *net, const Node *node, Rooms *rooms) {
    return taken(net, node, net->about.batch, rooms, &rooms->shared);
}

void finish(const Network *net, const Node *node, const Results *r, Piece piece, long first, long count) {
    const Step *s = &node->step;
    for (long b = 0; r->unpooled && b < count; b++) {
        const long at = (first + b) * node->size;
        pool_highest(s->pool, s->computed, s->out, r->unpooled + b * size_of(s->computed), node->result + at,
                     r->chosen + at);
    }
    activate(net, node, node->result + first * node->size, first * node->size, count * node->size);
    if (node->normalization && net->training)
        gather_statistics(net, node->normalization, r->moments, piece, first, count);
}

static void add_to_bias(const Results *r, const float *due, long size, Piece piece, long first, long count) {
    const Sums sums = r->bias_sums;
    if (first == piece.first) clear(sums);
    for (long begin = 0; begin < size; begin += FOLDED * sums.period) {
        EACH_VECTOR(begin, least(size, begin + FOLDED * sums.period), sums.period,
                    V(sums.part + j) += get(due + i, left))
            fold(sums);
    }
    if (first + count < piece.first + piece.count) return;
    round_totals(sums, term_of(r->bias_change, piece));
    close_term(r->bias_change, piece);
}

const float *gradient_of_sums(const Network *net, const Node *node, const Results *r, Piece piece, long first,
                              long count) {
    const Step *s = &node->step;
    const float *due = node->due + first * node->size;
    if (node->normalization) propagate_normalized(net, node->normalization, first, count);
    deactivate(node, first * node->size, count * node->size);
    if (s->bias >= 0) add_to_bias(r, due, count * node->size, piece, first, count);
    for (long b = 0; r->unpooled && b < count; b++) {
        const Due one = {r->unpooled + b * size_of(s->computed), 0};
        unpool_highest(s->pool, s->computed, s->out, due + b * node->size, r->chosen + (first + b) * node->size, one);
    }
    return r->unpooled ? r->unpooled : due;
}

void commit_bias(const Pass *pass, const Results *r, long pieces) {
    if (pass->node->step.bias >= 0) commit_terms(pass, pass->node->step.bias, r->bias_change, pieces);
}

/* Return the batch's results, with a piece's examples as the group. */
static Results results_for(const Pass *pass, Piece piece) {
    Results r = batch_results_in(pass->net, pass->node, ROOMS(pass->net, pass->node, piece.thread));
    if (r.unpooled) r.unpooled += piece.first * size_of(pass->node->step.computed);
    return r;
}

static void finish_piece(const Pass *pass, Piece piece) {
    const Results r = results_for(pass, piece);
    finish(pass->net, pass->node, &r, piece, piece.first, piece.count);
}

static void gradient_of_piece(const Pass *pass, Piece piece) {
    const Results r = results_for(pass, piece);
    gradient_of_sums(pass->net, pass->node, &r, piece, piece.first, piece.count);
}

static long pieces_in(const Pass *pass, int batch) {
    return pieces_for(pass->net, batch, size_of(pass->node->step.computed));
}

void finish_batch(const Pass *pass, int batch) { split(pass, finish_piece, batch, pieces_in(pass, batch)); }

const float *gradient_of_batch(const Pass *pass, int batch, int has_bias) {
    const Results r = results_for(pass, (Piece){0});
    split(pass, gradient_of_piece, batch, pieces_in(pass, batch));
    if (has_bias) commit_bias(pass, &r, pieces_in(pass, batch));
    return r.unpooled ? r.unpooled : pass->node->due;
}
