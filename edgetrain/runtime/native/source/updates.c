/* Penalties, FedProx, clipping, corrections, weight decay and the optimisers, in one pass over a weight. */
#include "updates.h"
#include <math.h>
#include "functions.h"
#include "network.h"
#include "vectors.h"

/* Change a weight by `factor` times its gradient, plus `pull` times its distance from the anchor, plus its constant. */
INLINE void follow(const int optimizer, const Rule r, const Weight w, long begin, long count, const float *gradient, float factor, float pull) {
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

static void follow_rule(const Rule *rule, const Weight *weight, long begin, long count, const float *gradient, float factor, float pull) {
#define CASE(optimizer) case optimizer: follow(optimizer, *rule, *weight, begin, count, gradient, factor, pull); break;
    switch (rule->optimizer) { CASE(SGD) CASE(MOMENTUM) CASE(RMSPROP) CASE(ADAM) }
}

void update(const Rule *rule, const Weight *weight, long begin, long count, const float *gradient) {
    follow_rule(rule, weight, begin, count, gradient, 1, rule->pull);
}

/* Add the proximal term to a weight's stored gradient, and return the sum of its squares. */
static double pulled_squares(const Weight w, float pull) {
    enum { SUMMED = 64 * L }; /* numbers that are summed in float32 */
    double total = 0;
    for (long begin = 0; begin < w.size; begin += SUMMED) {
        const long end = least(begin + SUMMED, w.size);
        vf sum = ZERO;
        for (long i = begin; i < end; i += L) {
            vf g = get(w.gradient + i, end - i);
            if (pull != 0) put(w.gradient + i, g += pull * (get(w.values + i, end - i) - get(w.anchor + i, end - i)), end - i);
            sum += g * g;
        }
        const float part = sum_of(sum)[0];
        if (isfinite(part)) total += part;
        else for (long i = begin; i < end; i++) total += (double)w.gradient[i] * w.gradient[i];
    }
    return total;
}

void update_all(const Network *net) {
    const Rule *rule = net->about.rule;
    const Weight *const first = net->about.weights, *const end = first + net->about.weight_count;
    double squares = 0;
    for (const Weight *w = first; rule->longest > 0 && w < end; w++) if (!w->is_statistic) squares += pulled_squares(*w, rule->pull);
    const float factor = sqrt(squares) > rule->longest ? (float)(rule->longest / sqrt(squares)) : 1;
    for (const Weight *w = first; w < end; w++) {
        if (w->is_statistic) for (long i = 0; i < w->size; i++) w->values[i] -= w->gradient[i];
        else follow_rule(rule, w, 0, w->size, w->gradient, factor, rule->longest > 0 ? 0 : rule->pull);
    }
}

void commit(const Network *net, int weight, long begin, long count, float *change) {
    const Weight *w = &net->about.weights[weight];
    if (has_penalty(w)) {
        const float l1 = net->rate * w->l1, l2 = 2 * net->rate * w->l2, *values = w->values + begin;
        for (long i = 0; i < count; i += L) give(change + i, l1 * sign_of(V(values + i)) + l2 * V(values + i), count - i, 1);
    }
    if (net->mode == UPDATE) update(net->about.rule, w, begin, count, change);
    else copy((net->mode == DESCEND ? w->values : w->gradient) + begin, change, count, net->mode != STORE);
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
