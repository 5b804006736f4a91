/* Penalties, FedProx, clipping, corrections, weight decay and the optimisers, in one pass over a weight. */
#include "updates.h"
#include <math.h>
#include "functions.h"
#include "network.h"
#include "pieces.h"
#include "vectors.h"

/* Change a weight by `factor` times its gradient, plus `pull` times its distance from the anchor, plus its constant. */
INLINE void follow(const int optimizer, const Rule r, const Weight w, long begin, long count, const float *gradient,
                   float factor, float pull) {
    for (long i = begin, left = count; left > 0; i += L, left -= L, gradient += L) {
        const vf value = V(w.values + i);
        vf g = V(gradient) * factor, step;
        if (pull != 0) g += pull * (value - get(w.anchor + i, left));
        if (w.constant) g += get(w.constant + i, left);
        if (optimizer == ADAM) {
            vf first = get(w.first + i, left), second = get(w.second + i, left);
            first += r.first_share * (g - first);
            second += r.second_share * (g * g - second);
            put(w.first + i, first, left);
            put(w.second + i, second, left);
            step = r.rate * first / (root(second) + r.epsilon);
        } else {
            if (optimizer == RMSPROP) {
                vf second = get(w.second + i, left);
                second += r.second_share * (g * g - second);
                put(w.second + i, second, left);
                g /= root(second + r.epsilon);
            }
            step = r.rate * g;
            if (optimizer != SGD && r.momentum != 0) {
                const vf velocity = r.momentum * get(w.first + i, left) + step;
                put(w.first + i, velocity, left);
                step = r.nesterov ? step + r.momentum * velocity : velocity;
            }
        }
        put(w.values + i, (value - value * r.shrink) - step, left);
    }
}

static void follow_rule(const Rule *rule, const Weight *weight, long begin, long count, const float *gradient,
                        float factor, float pull) {
#define CASE(optimizer) case optimizer: follow(optimizer, *rule, *weight, begin, count, gradient, factor, pull); break;
    switch (rule->optimizer) { CASE(SGD) CASE(MOMENTUM) CASE(RMSPROP) CASE(ADAM) }
}

void update(const Rule *rule, const Weight *weight, long begin, long count, const float *gradient) {
    follow_rule(rule, weight, begin, count, gradient, 1, rule->pull);
}

/* Add the proximal term to numbers of a weight's stored gradient, and return the sum of its squares. */
static double pulled_squares(const Weight w, long first, long count, float pull) {
    enum { SUMMED = 64 * L }; /* numbers that are summed in float32 */
    double total = 0;
    for (long begin = first; begin < first + count; begin += SUMMED) {
        const long end = least(begin + SUMMED, first + count);
        vf sum = ZERO;
        for (long i = begin; i < end; i += L) {
            vf g = get(w.gradient + i, end - i);
            if (pull != 0)
                put(w.gradient + i, g += pull * (get(w.values + i, end - i) - get(w.anchor + i, end - i)), end - i);
            sum += g * g;
        }
        const float part = sum_of(sum)[0];
        if (isfinite(part)) total += part;
        else for (long i = begin; i < end; i++) total += (double)w.gradient[i] * w.gradient[i];
    }
    return total;
}

static void square_piece(const Pass *pass, Piece piece) {
    const Description *about = &pass->net->about;
    double sum = 0;
    EACH_STRETCH(s, pass->net, piece)
        if (!about->weights[s.weight].is_statistic)
            sum += pulled_squares(about->weights[s.weight], s.begin, s.count, about->rule->pull);
    ((double *)pass->more)[piece.index] = sum;
}

static void update_piece(const Pass *pass, Piece piece) {
    const Rule *rule = pass->net->about.rule;
    EACH_STRETCH(s, pass->net, piece) {
        const Weight *w = &pass->net->about.weights[s.weight];
        if (w->is_statistic) for (long i = s.begin; i < s.begin + s.count; i++) w->values[i] -= w->gradient[i];
        else
            follow_rule(rule, w, s.begin, s.count, w->gradient + s.begin, *(const float *)pass->more,
                        rule->longest > 0 ? 0 : rule->pull);
    }
}

void update_all(Network *net) {
    const Rule *rule = net->about.rule;
    double of_pieces[MOST_PIECES], squares = 0;
    const long pieces = rule->longest > 0 ? split_weights(&(Pass){.net = net, .more = of_pieces}, square_piece) : 0;
    for (long i = 0; i < pieces; i++) squares += of_pieces[i];
    const float factor = sqrt(squares) > rule->longest ? (float)(rule->longest / sqrt(squares)) : 1;
    split_weights(&(Pass){.net = net, .more = &factor}, update_piece);
}

void commit(const Network *net, int weight, long begin, long count, float *change) {
    const Weight *w = &net->about.weights[weight];
    if (has_penalty(w)) {
        const float l1 = net->rate * w->l1, l2 = 2 * net->rate * w->l2, *values = w->values + begin;
        for (long i = 0; i < count; i += L)
            give(change + i, l1 * sign_of(V(values + i)) + l2 * V(values + i), count - i, 1);
    }
    if (net->mode == UPDATE) update(net->about.rule, w, begin, count, change);
    else copy((net->mode == DESCEND ? w->values : w->gradient) + begin, change, count, net->mode != STORE);
}

typedef struct { int weight; Terms terms; long pieces; } Gradient;
enum { COMMITTED = 1024 }; /* numbers whose sum stays in the first-level cache */

static void commit_piece(const Pass *pass, Piece piece) {
    const Gradient *g = pass->more;
    EACH_ITEM(i, piece) {
        const long begin = i * COMMITTED, count = least(COMMITTED, g->terms.size - begin);
        commit(pass->net, g->weight, begin, count, added_terms(g->terms, g->pieces, begin, count));
    }
}

void commit_terms(const Pass *pass, int weight, Terms terms, long pieces) {
    const long blocks = parts_of(terms.size, COMMITTED);
    const Pass inner = {.net = pass->net, .node = pass->node, .more = &(Gradient){weight, terms, pieces}};
    split(&inner, commit_piece, blocks, pieces_for(pass->net, blocks, COMMITTED * pieces));
}

Due destination(const Network *net, int weight) {
    const Weight *w = &net->about.weights[weight];
    if (net->mode == UPDATE || has_penalty(w)) return (Due){0, 0};
    return (Due){net->mode == DESCEND ? w->values : w->gradient, net->mode != STORE};
}

void commit_statistic(const Network *net, int weight, const float *decrease) {
    const Weight *w = &net->about.weights[weight];
    for (long i = 0; i < w->size; i += L) {
        if (net->mode == DESCEND || net->mode == UPDATE) give(w->values + i, -V(decrease + i), w->size - i, 1);
        else give(w->gradient + i, net->share * V(decrease + i), w->size - i, net->mode == ACCUMULATE);
    }
}
