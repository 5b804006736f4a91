/*
 * Scaled dot-product attention with several heads (Vaswani et al., NeurIPS 2017). The sources are the projected
 * queries, keys and values, each [steps][heads][numbers]. Dropout applies to the probabilities, [heads][queries][keys].
 *
 * Two further sources are masks: 0 for each query, and for each key, that is padding.
 * As in Keras, a query without any key gives all keys the same probability, or 0 if the layer has dropout.
 */
#include <math.h>
#include "functions.h"
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "products.h"
#include "room.h"
#include "vectors.h"

typedef struct {
    long queries, keys, key_size, value_size;   /* steps, and a head's numbers */
    long key_row, value_row;                    /* numbers of a step */
    float scale;
    float *probabilities;                       /* of the batch */
    float *dropped, *due;                       /* of one head: the probabilities after dropout, and their gradient */
} Work;

static Work work_in(const Network *net, const Node *node, Rooms *rooms) {
    const Step *s = &node->step;
    Work w = {.queries = s->in.width, .keys = s->other.width, .key_row = s->in.channels, .value_row = s->out.channels};
    w.key_size = w.key_row / s->groups, w.value_size = w.value_row / s->groups,
    w.scale = (float)(1 / sqrt((double)w.key_size));
    w.probabilities = floats(&rooms->own, w.queries * w.keys * s->groups * net->about.batch);
    w.dropped = floats(&rooms->local, w.queries * w.keys), w.due = floats(&rooms->local, w.queries * w.keys);
    return w;
}

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, rooms); }

/* Convert a head's scores into probabilities, L rows at a time so that their sums do not wait for each other. */
static void softmax(const Work *w, int causal, float *scores) {
    const long keys = w->keys;
    const float scale = w->scale;
    for (long first = 0; first < w->queries; first += L) {
        vf highest[L], totals[L];
        const long count = least(L, w->queries - first);
#define EACH_ROW                                                                                            \
    for (long r = 0, at = first * keys, seen; seen = causal ? least(first + r + 1, keys) : keys, r < count; \
         r++, at += keys)
        EACH_ROW {
            vf best = ZERO + scores[at];
            for (long k = 0; k < seen; k += L)
                best = pick(lanes(seen - k) & (V(scores + at + k) > best), V(scores + at + k), best);
            highest[r] = highest_of(best);
        }
        EACH_ROW {
            vf sum = ZERO;
            for (long k = 0; k < keys; k += L) {
                const vf e =
                    k < seen ? kept(lanes(seen - k), exponential((V(scores + at + k) - highest[r]) * scale)) : ZERO;
                put(scores + at + k, e, keys - k);
                sum += e;
            }
            totals[r] = 1.f / sum_of(sum);
        }
        EACH_ROW for (long k = 0; k < seen; k += L) put(scores + at + k, V(scores + at + k) * totals[r], keys - k);
    }
}

/* Write `value` for the pairs of a query and a key that a head's masks exclude. */
static void hide(const Node *node, const Work *w, long head, float *pairs, float value) {
    const long b = head / node->step.groups, keys = w->keys;
    const float *query_mask = node->from[3]->result + b * w->queries, *key_mask = node->from[4]->result + b * keys;
    for (long row = 0; row < w->queries; row++, pairs += keys) {
        const long seen = query_mask[row] == 0 ? 0 : node->step.causal ? row + 1 : keys;
        for (long k = 0; k < keys; k += L)
            put(pairs + k, pick(lanes(seen - k) & (V(key_mask + k) != ZERO), V(pairs + k), ZERO + value), keys - k);
    }
}
static int is_masked(const Node *node) { return node->step.source_count > 3; }

/* Apply a head's dropout to x. Return the result, which is in y unless there is no dropout. */
static const float *dropped(const Network *net, const Node *node, const Work *w, long head, const float *x, float *y) {
    const float rate = node->step.rate, factor = 1 / (1 - rate);
    const long size = w->queries * w->keys;
    if (!net->training || rate == 0) return x;
    const float *noise = net->noise + node->step.noise + ((long)net->first * node->step.groups + head) * size;
    for (long i = 0; i < size; i += L) put(y + i, kept(V(noise + i) >= rate, V(x + i) * factor), size - i);
    return y;
}

/* Offsets of a head's numbers in the queries, keys, values and results. Heads are counted through the batch. */
typedef struct { long query, key, value, result; } Head;
static Head head_of(const Work *w, long heads, long head) {
    const long b = head / heads, key = head % heads * w->key_size, value = head % heads * w->value_size;
    return (Head){b * w->queries * w->key_row + key, b * w->keys * w->key_row + key, b * w->keys * w->value_row + value,
                  b * w->queries * w->value_row + value};
}

/* Call `part` for the batch's heads. */
static void split_heads(const Pass *pass, Part *part, int batch) {
    const Step *s = &pass->node->step;
    const double pair = s->in.channels + s->out.channels + 4.0 * NUMBER * s->groups;
    const long heads = (long)batch * s->groups;
    split(pass, part, heads, pieces_of(pass->net, heads, pair * batch * s->in.width * s->other.width, 0));
}

static void forward_heads(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Node *node = pass->node;
    const Work w = work_in(net, node, ROOMS(net, node, piece.thread));
    const float *q = node->from[0]->result, *k = node->from[1]->result, *v = node->from[2]->result;
    EACH_ITEM(head, piece) {
        const Head at = head_of(&w, node->step.groups, head);
        float *p = net->training ? w.probabilities + head * w.queries * w.keys : w.due;
        multiply(&(Product){w.queries,
                            w.keys,
                            w.key_size,
                            q + at.query,
                            {w.key_row, 0},
                            {1, 0},
                            k + at.key,
                            w.key_row,
                            1,
                            p,
                            {w.keys, 0},
                            0,
                            0});
        if (is_masked(node)) hide(node, &w, head, p, -1e30f);
        softmax(&w, node->step.causal && !is_masked(node), p);
        if (is_masked(node) && node->step.rate != 0) hide(node, &w, head, p, 0);
        multiply(&(Product){w.queries,
                            w.value_size,
                            w.keys,
                            dropped(net, node, &w, head, p, w.dropped),
                            {w.keys, 0},
                            {1, 0},
                            v + at.value,
                            w.value_row,
                            0,
                            node->result + at.result,
                            {w.value_row, 0},
                            0,
                            0});
    }
}

static void forward(Network *net, Node *node, int batch) {
    split_heads(&(Pass){.net = net, .node = node}, forward_heads, batch);
}

/* Convert the gradient of a head's probabilities into that of its scores. */
static void before_softmax(const Work *w, const float *p, float *due) {
    const long keys = w->keys;
    for (long row = 0; row < w->queries; row++, p += keys, due += keys) {
        vf sum = ZERO;
        for (long k = 0; k < keys; k += L) sum += get(p + k, keys - k) * get(due + k, keys - k);
        sum = sum_of(sum);
        for (long k = 0; k < keys; k += L) put(due + k, V(p + k) * w->scale * (V(due + k) - sum), keys - k);
    }
}

static void backward_heads(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Node *node = pass->node;
    const Work w = work_in(net, node, ROOMS(net, node, piece.thread));
    const float *q = node->from[0]->result, *k = node->from[1]->result, *v = node->from[2]->result;
    const Due dq = pass->dx[0], dk = pass->dx[1], dv = pass->dx[2];
    const Axis rows = {w.keys, 0}, columns = {1, 0}, key_rows = {w.key_row, 0}, value_rows = {w.value_row, 0};
    EACH_ITEM(head, piece) {
        const Head at = head_of(&w, node->step.groups, head);
        const float *p = w.probabilities + head * w.queries * w.keys, *d = node->due + at.result;
        multiply(&(Product){w.queries, w.keys, w.value_size, d, value_rows, columns, v + at.value, w.value_row, 1,
                            w.due, rows, 0, 0});
        dropped(net, node, &w, head, w.due, w.due);
        before_softmax(&w, p, w.due);
        if (is_masked(node)) hide(node, &w, head, w.due, 0);
        if (dq.at)
            multiply(&(Product){w.queries, w.key_size, w.keys, w.due, rows, columns, k + at.key, w.key_row, 0,
                                dq.at + at.query, key_rows, 0, dq.add});
        if (dk.at)
            multiply(&(Product){w.keys, w.key_size, w.queries, w.due, columns, rows, q + at.query, w.key_row, 0,
                                dk.at + at.key, key_rows, 0, dk.add});
        if (dv.at)
            multiply(&(Product){w.keys, w.value_size, w.queries, dropped(net, node, &w, head, p, w.dropped), columns,
                                rows, d, w.value_row, 0, dv.at + at.value, value_rows, 0, dv.add});
    }
}

static void backward(Network *net, Node *node, int batch) {
    Pass pass = {.net = net, .node = node};
    for (int mask = 3; mask < node->step.source_count; mask++) cleared_due(node->from[mask], batch);
    for (int k = 0; k < 3; k++) pass.dx[k] = claim(node->from[k]);
    split_heads(&pass, backward_heads, batch);
}

const Operator attention_operator = {lay, forward, backward, 0};
