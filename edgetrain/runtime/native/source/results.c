/* From a layer's sums to its results, and back. */
#include "results.h"
#include "activations.h"
#include "channels.h"
#include "network.h"
#include "normalization.h"
#include "pooling.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

Results results_in(const Network *net, const Node *node, long group, Room *own, Room *scratch) {
    const Step *s = &node->step;
    Results r = {.bias_change = sums_in(scratch, s->out.channels, period_of(s->out.channels, 8 * L))};
    if (s->pool.height > 1 || s->pool.width > 1) {
        r.unpooled = floats(scratch, group * size_of(s->computed));
        r.chosen = floats(own, net->about.batch * node->size);
    }
    return r;
}

void finish(const Network *net, const Node *node, const Results *r, long first, long count) {
    const Step *s = &node->step;
    for (long b = 0; r->unpooled && b < count; b++) {
        const long at = (first + b) * node->size;
        pool_highest(s->pool, s->computed, s->out, r->unpooled + b * size_of(s->computed), node->result + at, r->chosen + at);
    }
    activate(net, node, node->result + first * node->size, first * node->size, count * node->size);
    if (node->normalization && net->training) gather_statistics(net, node->normalization, first, count);
}

const float *gradient_of_sums(const Network *net, const Node *node, const Results *r, long first, long count) {
    const Step *s = &node->step;
    const Sums sums = r->bias_change;
    const float *due = node->due + first * node->size;
    const long size = count * node->size;
    if (node->normalization) propagate_normalized(net, node->normalization, first, count);
    deactivate(node, first * node->size, size);
    if (!first) clear(sums);
    for (long begin = 0; s->bias >= 0 && begin < size; begin += FOLDED * sums.period) {
        EACH_VECTOR(begin, least(size, begin + FOLDED * sums.period), sums.period) V(sums.part + j) += get(due + i, left);
        fold(sums);
    }
    for (long b = 0; r->unpooled && b < count; b++) {
        const Due one = {r->unpooled + b * size_of(s->computed), 0};
        unpool_highest(s->pool, s->computed, s->out, due + b * node->size, r->chosen + (first + b) * node->size, one);
    }
    return r->unpooled ? r->unpooled : due;
}

void commit_bias(const Network *net, const Node *node, const Results *r) {
    if (node->step.bias >= 0) commit(net, node->step.bias, 0, r->bias_change.channels, rounded_totals(r->bias_change));
}
