/* Batch normalisation (Ioffe, Szegedy, ICML 2015) and group normalisation (Wu, He, ECCV 2018), with a residual sum and an activation in
   the same pass: y = activation((x - mean) gamma / sqrt(variance + epsilon) + beta + second source).

   A *span* is what shares statistics: the whole batch with one group for each channel, or one example. */
#include "normalization.h"
#include <math.h>
#include <string.h>
#include "activations.h"
#include "channels.h"
#include "network.h"
#include "operators.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

typedef struct {
    long channels, period, members;             /* `members`: channels in a group */
    Sums first, second;                         /* of x - centre and of its square; backward of g and of g (x - centre) */
    float *centre, *gain, *bend, *shift;        /* tables: y = gain (x - centre) + shift; dx = gain g + bend (x - centre) + shift */
    float *means, *inverses;                    /* [span][channels]; an inverse is 1 / sqrt(variance + epsilon) */
    float *gamma_change, *beta_change;
} Work;

static Work work_in(const Network *net, const Node *node, Room *own) {
    const long C = node->step.in.channels, period = period_of(C, 8 * L), by_example = node->step.operator == GROUP_NORMALIZATION;
    Work w = {.channels = C, .period = period, .members = by_example ? C / node->step.groups : 1};
    w.first = sums_in(own, C, period), w.second = sums_in(own, C, period);
    w.centre = floats(own, period), w.gain = floats(own, period), w.bend = floats(own, period), w.shift = floats(own, period);
    w.means = floats(own, C * (by_example ? net->about.batch : 1)), w.inverses = floats(own, C * (by_example ? net->about.batch : 1));
    w.gamma_change = floats(own, C), w.beta_change = floats(own, C);
    return w;
}
static Work work_of(const Network *net, const Node *node) { return work_in(net, node, &(Room){node->own.base, 0}); }

static void lay(const Network *net, const Node *node, Rooms *rooms) {
    work_in(net, node, &rooms->own);
}

/* Begin a span's sums around `centre`. Squares around 0 would lose the variance of numbers that are far from 0. */
static void begin_sums(const Work w, const float *centre) {
    memcpy(w.centre, centre, 4 * w.channels);
    repeat(w.centre, w.channels, w.period);
    clear(w.first), clear(w.second);
}

static void add_moments(const Work w, const float *x, long count) {
    for (long begin = 0; begin < count; begin += FOLDED * w.period) {
        EACH_VECTOR(begin, least(count, begin + FOLDED * w.period), w.period) {
            const vf away = kept(lanes(left), V(x + i) - V(w.centre + j));
            V(w.first.part + j) += away;
            V(w.second.part + j) += away * away;
        }
        fold(w.first), fold(w.second);
    }
}

/* Compute each channel's mean and variance, those of its group, from the moments of `pixels` pixels. */
static void settle(const Work w, long pixels, float *means, float *variances) {
    const double *first = totals(w.first), *second = totals(w.second), share = 1.0 / (pixels * w.members);
    for (long begin = 0; begin < w.channels; begin += w.members) {
        double mean = 0, variance = 0;
        for (long c = begin; c < begin + w.members; c++) mean += (first[c] + (double)w.centre[c] * pixels) * share;
        for (long c = begin; c < begin + w.members; c++) {
            const double off = w.centre[c] - mean;
            variance += (second[c] + off * (2 * first[c] + off * pixels)) * share;
        }
        for (long c = begin; c < begin + w.members; c++) means[c] = (float)mean, variances[c] = variance < 0 ? 0 : (float)variance;
    }
}

/* Normalise `count` numbers from `begin` on. `inverses` has the variances, and is overwritten. */
static void normalize(const Network *net, const Node *node, const Work w, const float *means, float *inverses, long begin, long count) {
    const Step *s = &node->step;
    const float *gamma = values_of(net, s->weight), *beta = values_of(net, s->bias), leak = s->leak, cap = s->cap;
    const float *x = node->from[0]->result, *residual = s->source_count > 1 ? node->from[1]->result : 0;
    const int is_ramp = s->activation == RELU;
    float *y = node->result;
    for (long c = 0; c < w.channels; c++) {
        inverses[c] = 1 / sqrtf(inverses[c] + s->epsilon);
        w.centre[c] = means[c], w.gain[c] = gamma ? gamma[c] * inverses[c] : inverses[c], w.shift[c] = beta ? beta[c] : 0;
    }
    repeat(w.centre, w.channels, w.period), repeat(w.gain, w.channels, w.period), repeat(w.shift, w.channels, w.period);
    for (long from = begin, to; from < begin + count; from = to) {
        to = least(begin + count, from + 16 * w.period);
        EACH_VECTOR(from, to, w.period) {
            vf value = (V(x + i) - V(w.centre + j)) * V(w.gain + j) + V(w.shift + j);
            if (residual) value += V(residual + i);
            put(y + i, is_ramp ? ramp(value, leak, cap) : value, left);
        }
        if (is_curved(s)) activate(net, node, y + from, from, to - from);
    }
}

/* Replace a span's gradient by g, the one before the activation, and give it to the residual source. Then fill the tables for dx, and
   add to the changes of gamma and beta. */
static void reduce(const Network *net, const Node *node, const Work w, long span, Due residual, long begin, long count) {
    const Step *s = &node->step;
    const float *x = node->from[0]->result, *y = node->result, *slopes = node->slopes, leak = s->leak, cap = s->cap;
    const float *gamma = values_of(net, s->weight), *inverses = w.inverses + span * w.channels;
    const int is_ramp = s->activation == RELU;
    float *due = node->due;
    begin_sums(w, w.means + span * w.channels);
    for (long from = begin; from < begin + count; from += FOLDED * w.period) {
        EACH_VECTOR(from, least(begin + count, from + FOLDED * w.period), w.period) {
            vf g = V(due + i);
            if (is_ramp || slopes) put(due + i, g = is_ramp ? before_ramp(g, V(y + i), leak, cap) : g * V(slopes + i), left);
            if (residual.at) give(residual.at + i, g, left, residual.add);
            V(w.first.part + j) += kept(lanes(left), g);
            V(w.second.part + j) += kept(lanes(left), g * (V(x + i) - V(w.centre + j)));
        }
        fold(w.first), fold(w.second);
    }
    const double *first = totals(w.first), *second = totals(w.second), share = (double)w.channels / count / w.members;
    for (long group = 0; group < w.channels; group += w.members) {
        const double inverse = inverses[group];
        double level = 0, tilt = 0;
        for (long c = group; c < group + w.members; c++) {
            const double gain = gamma ? gamma[c] * inverse : inverse;
            level += gain * first[c], tilt += gain * second[c], w.gain[c] = (float)gain;
            w.gamma_change[c] = (span ? w.gamma_change[c] : 0) + (float)(second[c] * inverse);
            w.beta_change[c] = (span ? w.beta_change[c] : 0) + (float)first[c];
        }
        for (long c = group; c < group + w.members; c++) w.shift[c] = (float)(-level * share), w.bend[c] = (float)(-tilt * share * inverse * inverse);
    }
    repeat(w.gain, w.channels, w.period), repeat(w.bend, w.channels, w.period), repeat(w.shift, w.channels, w.period);
}

static void propagate(const Node *node, const Work w, Due dx, long begin, long count) {
    const float *x = node->from[0]->result, *g = node->due;
    EACH_VECTOR(begin, begin + count, w.period)
        give(dx.at + i, V(w.gain + j) * V(g + i) + V(w.bend + j) * (V(x + i) - V(w.centre + j)) + V(w.shift + j), left, dx.add);
}

static void commit_changes(const Network *net, const Step *s, const Work w) {
    if (s->weight >= 0) commit(net, s->weight, 0, w.channels, w.gamma_change);
    if (s->bias >= 0) commit(net, s->bias, 0, w.channels, w.beta_change);
}

static Due claim_residual(Node *node) { return node->step.source_count > 1 ? claim(node->from[1]) : (Due){0, 0}; }

/* --- batch normalisation ----------------------------------------------------------------------------------------- */

void gather_statistics(const Network *net, const Node *node, long first, long count) {
    const Work w = work_of(net, node);
    if (!first) begin_sums(w, node->from[0]->result);
    add_moments(w, node->from[0]->result + first * node->size, count * node->size);
}

void propagate_normalized(const Network *net, const Node *node, long first, long count) {
    propagate(node, work_of(net, node), (Due){node->due, 0}, first * node->size, count * node->size);
}

/* Move a moving average towards the batch's statistic. */
static void follow(const Network *net, const Node *node, const Work w, int weight, const float *statistic) {
    const float *moving = values_of(net, weight);
    for (long c = 0; c < w.channels; c++) w.bend[c] = (moving[c] - statistic[c]) * (1 - node->step.momentum);
    commit_statistic(net, weight, w.bend);
}

static void batch_forward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Work w = work_of(net, node);
    if (net->training) {
        if (node->from[0]->normalization != node) gather_statistics(net, node, 0, batch);
        settle(w, batch * pixels_of(s->in), w.means, w.inverses);
        follow(net, node, w, s->mean, w.means), follow(net, node, w, s->variance, w.inverses);
    } else {
        memcpy(w.means, values_of(net, s->mean), 4 * w.channels);
        memcpy(w.inverses, values_of(net, s->variance), 4 * w.channels);
    }
    normalize(net, node, w, w.means, w.inverses, 0, batch * node->size);
}

static void batch_backward(Network *net, Node *node, int batch) {
    const Work w = work_of(net, node);
    reduce(net, node, w, 0, claim_residual(node), 0, batch * node->size);
    const Due dx = claim(node->from[0]);
    if (dx.at && node->from[0]->normalization != node) propagate(node, w, dx, 0, batch * node->size);
    commit_changes(net, &node->step, w);
}

const Operator batch_norm_operator = {lay, batch_forward, batch_backward, 1};

/* --- group normalisation ----------------------------------------------------------------------------------------- */

static void group_forward(Network *net, Node *node, int batch) {
    const Work w = work_of(net, node);
    for (long b = 0; b < batch; b++) {
        const float *x = node->from[0]->result + b * node->size;
        float *means = w.means + b * w.channels, *inverses = w.inverses + b * w.channels;
        begin_sums(w, x);
        add_moments(w, x, node->size);
        settle(w, pixels_of(node->step.in), means, inverses);
        normalize(net, node, w, means, inverses, b * node->size, node->size);
    }
}

static void group_backward(Network *net, Node *node, int batch) {
    const Work w = work_of(net, node);
    const Due residual = claim_residual(node), dx = claim(node->from[0]);
    for (long b = 0; b < batch; b++) {
        reduce(net, node, w, b, residual, b * node->size, node->size);
        if (dx.at) propagate(node, w, dx, b * node->size, node->size);
    }
    commit_changes(net, &node->step, w);
}

const Operator group_norm_operator = {lay, group_forward, group_backward, 1};
