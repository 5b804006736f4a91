/*
 * Batch normalisation (Ioffe, Szegedy, ICML 2015) and group normalisation (Wu, He, ECCV 2018), with a residual sum and
 * an activation in the same pass: y = activation((x - mean) gamma / sqrt(variance + epsilon) + beta + second source).
 *
 * A *span* is what shares statistics: the whole batch with one group for each channel, or one example.
 */
#include "normalization.h"
#include <string.h>
#include "activations.h"
#include "channels.h"
#include "functions.h"
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

typedef struct {
    long channels, period, members;             /* `members`: channels in a group */
    /* a span's tables: y = gain (x - centre) + shift; dx = gain g + bend (x - centre) + shift. */
    float *centre, *gain, *bend, *shift;
    float *means, *inverses;                    /* [span][channels]; an inverse is 1 / sqrt(variance + epsilon) */
    long *examples;                             /* of each piece of a batch */
    float *statistics;                          /* the means and the variances of each piece of a batch */
    Moments moments;
    Terms gamma_change, beta_change;            /* for a batch, the terms of gamma's lack the factor `inverses` */
} Work;

Moments moments_in(Room *local, const Node *node) {
    const long C = node->step.in.channels, period = period_of(C, 8 * L);
    Moments m;
    m.first = sums_in(local, C, period), m.second = sums_in(local, C, period), m.centre = floats(local, period);
    return m;
}

static Work work_in(const Network *net, const Node *node, Rooms *rooms) {
    const long C = node->step.in.channels, period = period_of(C, 8 * L),
               by_example = node->step.operator == GROUP_NORMALIZATION;
    const long spans = by_example ? net->about.batch : 1, pieces = least(MOST_PIECES, net->about.batch);
    Room *const own = &rooms->own, *const tables = by_example ? &rooms->local : own;
    Work w = {.channels = C, .period = period, .members = by_example ? C / node->step.groups : 1};
    w.centre = floats(tables, period), w.gain = floats(tables, period), w.bend = floats(tables, period),
    w.shift = floats(tables, period);
    w.means = floats(own, C * spans), w.inverses = floats(own, C * spans);
    if (!by_example) w.examples = take(own, pieces * sizeof(long)), w.statistics = floats(own, pieces * 2 * C);
    w.moments = moments_in(&rooms->local, node);
    w.gamma_change = terms_in(net, &rooms->shared, C, pieces), w.beta_change = terms_in(net, &rooms->shared, C, pieces);
    return w;
}
static Work work_of(const Pass *pass, int thread) {
    return work_in(pass->net, pass->node, ROOMS(pass->net, pass->node, thread));
}
/* Return the work of which only the node's own memory may be used: the scratch memory is another node's now. */
static Work kept_work(const Network *net, const Node *node) { return work_in(net, node, &(Rooms){.own = node->own}); }

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, rooms); }

/* Begin sums around `centre`. Squares around 0 would lose the variance of numbers that are far from 0. */
static void begin_sums(const Moments m, const float *centre) {
    memcpy(m.centre, centre, 4 * m.first.channels);
    repeat(m.centre, m.first.channels, m.first.period);
    clear(m.first), clear(m.second);
}

static void add_moments(const Moments m, const float *x, long count) {
    const long period = m.first.period;
    for (long begin = 0; begin < count; begin += FOLDED * period) {
        EACH_VECTOR(begin, least(count, begin + FOLDED * period), period, {
            const vf away = kept(lanes(left), V(x + i) - V(m.centre + j));
            V(m.first.part + j) += away;
            V(m.second.part + j) += away * away;
        })
        fold(m.first), fold(m.second);
    }
}

/* Compute each channel's mean and variance, those of its group, from the moments of `pixels` pixels. */
INLINE void settle(const Moments m, long members, long pixels, float *restrict means, float *restrict variances) {
    const double *first = totals(m.first), *second = totals(m.second), share = 1.0 / (pixels * members);
    for (long begin = 0; begin < m.first.channels; begin += members) {
        double mean = 0, variance = 0;
        for (long c = begin; c < begin + members; c++) mean += (first[c] + (double)m.centre[c] * pixels) * share;
        for (long c = begin; c < begin + members; c++) {
            const double off = m.centre[c] - mean;
            variance += (second[c] + off * (2 * first[c] + off * pixels)) * share;
        }
        for (long c = begin; c < begin + members; c++)
            means[c] = (float)mean, variances[c] = variance < 0 ? 0 : (float)variance;
    }
}

/* Fill the tables for y. The span's `inverses` have its variances, and are overwritten. */
static void forward_tables(const Network *net, const Step *s, const Work w, long span) {
    const float *gamma = values_of(net, s->weight), *beta = values_of(net, s->bias),
                *means = w.means + span * w.channels;
    float *inverses = w.inverses + span * w.channels;
    for (long c = 0; c < w.channels; c += L) {
        const vf inverse = 1.f / root(V(inverses + c) + s->epsilon);
        put(inverses + c, inverse, w.channels - c);
        V(w.centre + c) = V(means + c), V(w.gain + c) = gamma ? V(gamma + c) * inverse : inverse,
                     V(w.shift + c) = beta ? V(beta + c) : ZERO;
    }
    repeat(w.centre, w.channels, w.period), repeat(w.gain, w.channels, w.period), repeat(w.shift, w.channels, w.period);
}

/* Normalise `count` numbers from `begin` on. */
static void normalize(const Network *net, const Node *node, const Work w, long begin, long count) {
    const Step *s = &node->step;
    const float *x = node->from[0]->result, *residual = s->source_count > 1 ? node->from[1]->result : 0, leak = s->leak,
                cap = s->cap;
    const int is_ramp = s->activation == RELU;
    float *y = node->result;
    for (long from = begin, to; from < begin + count; from = to) {
        to = least(begin + count, from + 16 * w.period);
        EACH_VECTOR(from, to, w.period, {
            vf value = (V(x + i) - V(w.centre + j)) * V(w.gain + j) + V(w.shift + j);
            if (residual) value += V(residual + i);
            put(y + i, is_ramp ? ramp(value, leak, cap) : value, left);
        })
        if (is_curved(s)) activate(net, node, y + from, from, to - from);
    }
}

/*
 * Replace numbers of a span's gradient by g, the one before the activation, and give it to the residual source.
 * Write each channel's sum of g to `first`, and that of g (x - mean) to `second`.
 */
static void reduce(const Node *node, const Work w, long span, Due residual, long begin, long count, float *first,
                   float *second) {
    const Step *s = &node->step;
    const Moments m = w.moments;
    const float *x = node->from[0]->result, *y = node->result, *slopes = node->slopes, leak = s->leak, cap = s->cap;
    const int is_ramp = s->activation == RELU;
    float *due = node->due;
    begin_sums(m, w.means + span * w.channels);
    for (long from = begin; from < begin + count; from += FOLDED * w.period) {
        EACH_VECTOR(from, least(begin + count, from + FOLDED * w.period), w.period, {
            vf g = V(due + i);
            if (is_ramp || slopes)
                put(due + i, g = is_ramp ? before_ramp(g, V(y + i), leak, cap) : g * V(slopes + i), left);
            if (residual.at) give(residual.at + i, g, left, residual.add);
            V(m.first.part + j) += kept(lanes(left), g);
            V(m.second.part + j) += kept(lanes(left), g * (V(x + i) - V(m.centre + j)));
        })
        fold(m.first), fold(m.second);
    }
    round_totals(m.first, first), round_totals(m.second, second);
}

/*
 * Fill the tables for dx, from the sums of `reduce` over a span of `pixels` pixels.
 * `second` becomes the span's change of gamma.
 */
INLINE void backward_tables(const float *gamma, const Work w, long members, long span, long pixels, const float *first,
                            float *restrict second) {
    const float *inverses = w.inverses + span * w.channels;
    const double share = 1.0 / (pixels * members);
    float *restrict gains = w.gain, *restrict bends = w.bend, *restrict shifts = w.shift;
    for (long group = 0; group < w.channels; group += members) {
        const double inverse = inverses[group];
        double level = 0, tilt = 0;
        for (long c = group; c < group + members; c++) {
            const double gain = gamma ? gamma[c] * inverse : inverse;
            level += gain * first[c], tilt += gain * second[c], gains[c] = (float)gain;
            second[c] = (float)(second[c] * inverse);
        }
        for (long c = group; c < group + members; c++)
            shifts[c] = (float)(-level * share), bends[c] = (float)(-tilt * share * inverse * inverse);
    }
    repeat(w.gain, w.channels, w.period), repeat(w.bend, w.channels, w.period), repeat(w.shift, w.channels, w.period);
}

static void propagate(const Node *node, const Work w, const float *centre, Due dx, long begin, long count) {
    const float *x = node->from[0]->result, *g = node->due;
    EACH_VECTOR(begin, begin + count, w.period,
                give(dx.at + i, V(w.gain + j) * V(g + i) + V(w.bend + j) * (V(x + i) - V(centre + j)) + V(w.shift + j),
                     left, dx.add))
}

static Pass backward_pass(Network *net, Node *node) {
    const Due residual = node->step.source_count > 1 ? claim(node->from[1]) : (Due){0, 0};
    return (Pass){net, node, {claim(node->from[0]), residual}, 0};
}

/* --- batch normalisation ----------------------------------------------------------------------------------------- */

void gather_statistics(const Network *net, const Node *node, Moments moments, Piece piece, long first, long count) {
    const float *x = node->from[0]->result + first * node->size;
    if (first == piece.first) begin_sums(moments, x);
    add_moments(moments, x, count * node->size);
    if (first + count < piece.first + piece.count) return;
    const Work w = kept_work(net, node);
    float *means = w.statistics + piece.index * 2 * w.channels;
    settle(moments, 1, piece.count * pixels_of(node->step.in), means, means + w.channels);
    w.examples[piece.index] = piece.count;
}

void propagate_normalized(const Network *net, const Node *node, long first, long count) {
    const Work w = kept_work(net, node);
    propagate(node, w, w.centre, (Due){node->due, 0}, first * node->size, count * node->size);
}

/*
 * Compute the batch's means and variances from those of its pieces.
 * Differences from the first piece's mean keep their digits.
 */
static void join_statistics(const Work w, int batch) {
#define EACH_PIECE for (long i = 0, done = 0, at = c; done < batch; done += w.examples[i++], at += 2 * w.channels)
    for (long c = 0; c < w.channels; c += L) {
        const vf base = V(w.statistics + c);
        vf off = ZERO, variance = ZERO;
        EACH_PIECE off += (V(w.statistics + at) - base) * (float)w.examples[i];
        off /= (float)batch;
        EACH_PIECE {
            const vf away = V(w.statistics + at) - base - off;
            variance += (V(w.statistics + at + w.channels) + away * away) * (float)w.examples[i];
        }
        V(w.means + c) = base + off, V(w.inverses + c) = variance / (float)batch;
    }
}

/* Move a moving average towards the batch's statistic. */
static void follow(const Network *net, const Node *node, const Work w, int weight, const float *statistic) {
    const float *moving = values_of(net, weight);
    for (long c = 0; c < w.channels; c++) w.bend[c] = (moving[c] - statistic[c]) * (1 - node->step.momentum);
    commit_statistic(net, weight, w.bend);
}

static void gather_piece(const Pass *pass, Piece piece) {
    gather_statistics(pass->net, pass->node, work_of(pass, piece.thread).moments, piece, piece.first, piece.count);
}

static void normalize_piece(const Pass *pass, Piece piece) {
    normalize(pass->net, pass->node, work_of(pass, piece.thread), piece.first * pass->node->size,
              piece.count * pass->node->size);
}

static void batch_forward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Pass pass = {.net = net, .node = node};
    const Work w = work_of(&pass, 0);
    if (net->training) {
        if (node->from[0]->normalization != node) split_examples(&pass, gather_piece, batch);
        join_statistics(w, batch);
        follow(net, node, w, s->mean, w.means), follow(net, node, w, s->variance, w.inverses);
    } else {
        memcpy(w.means, values_of(net, s->mean), 4 * w.channels);
        memcpy(w.inverses, values_of(net, s->variance), 4 * w.channels);
    }
    forward_tables(net, s, w, 0);
    split_examples(&pass, normalize_piece, batch);
}

static void reduce_piece(const Pass *pass, Piece piece) {
    const Work w = work_of(pass, piece.thread);
    const long size = pass->node->size;
    reduce(pass->node, w, 0, pass->dx[1], piece.first * size, piece.count * size, term_of(w.beta_change, piece),
           term_of(w.gamma_change, piece));
    close_term(w.beta_change, piece), close_term(w.gamma_change, piece);
}

static void propagate_piece(const Pass *pass, Piece piece) {
    const Work w = work_of(pass, piece.thread);
    propagate(pass->node, w, w.centre, pass->dx[0], piece.first * pass->node->size, piece.count * pass->node->size);
}

static void batch_backward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Pass pass = backward_pass(net, node);
    const Work w = work_of(&pass, 0);
    const long pieces = pieces_for(net, batch, node->size);
    split(&pass, reduce_piece, batch, pieces);
    float *beta_change = added_terms(w.beta_change, pieces, 0, w.channels),
          *gamma_change = added_terms(w.gamma_change, pieces, 0, w.channels);
    backward_tables(values_of(net, s->weight), w, 1, 0, batch * pixels_of(s->in), beta_change, gamma_change);
    if (pass.dx[0].at && node->from[0]->normalization != node) split(&pass, propagate_piece, batch, pieces);
    if (s->weight >= 0) commit(net, s->weight, 0, w.channels, gamma_change);
    if (s->bias >= 0) commit(net, s->bias, 0, w.channels, beta_change);
}

const Operator batch_norm_operator = {lay, batch_forward, batch_backward, 1};

/* --- group normalisation ----------------------------------------------------------------------------------------- */

static void group_forward_piece(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Work w = work_of(pass, piece.thread);
    EACH_ITEM(b, piece) {
        const float *x = node->from[0]->result + b * node->size;
        begin_sums(w.moments, x);
        add_moments(w.moments, x, node->size);
        settle(w.moments, w.members, pixels_of(node->step.in), w.means + b * w.channels, w.inverses + b * w.channels);
        forward_tables(pass->net, &node->step, w, b);
        normalize(pass->net, node, w, b * node->size, node->size);
    }
}

static void group_forward(Network *net, Node *node, int batch) {
    split_examples(&(Pass){.net = net, .node = node}, group_forward_piece, batch);
}

static void group_backward_piece(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Work w = work_of(pass, piece.thread);
    float *first = w.moments.first.part, *second = w.moments.second.part;
    EACH_ITEM(b, piece) {
        reduce(node, w, b, pass->dx[1], b * node->size, node->size, first, second);
        backward_tables(values_of(pass->net, node->step.weight), w, w.members, b, pixels_of(node->step.in), first,
                        second);
        copy(term_of(w.beta_change, piece), first, w.channels, b > piece.first);
        copy(term_of(w.gamma_change, piece), second, w.channels, b > piece.first);
        if (pass->dx[0].at) propagate(node, w, w.moments.centre, pass->dx[0], b * node->size, node->size);
    }
    close_term(w.beta_change, piece), close_term(w.gamma_change, piece);
}

static void group_backward(Network *net, Node *node, int batch) {
    const Pass pass = backward_pass(net, node);
    const Work w = work_of(&pass, 0);
    const long pieces = pieces_for(net, batch, node->size);
    split(&pass, group_backward_piece, batch, pieces);
    if (node->step.weight >= 0) commit_terms(&pass, node->step.weight, w.gamma_change, pieces);
    if (node->step.bias >= 0) commit_terms(&pass, node->step.bias, w.beta_change, pieces);
}

const Operator group_norm_operator = {lay, group_forward, group_backward, 1};
