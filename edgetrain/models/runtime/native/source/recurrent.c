/*
 * Recurrent layers. Examples are independent, so a piece takes a group of them through all steps.
 * The weights' gradients are computed afterwards, as products over all steps.
 *
 * The gates' sums have two *sides*: the inputs times the kernel, and the state times the recurrent kernel.
 * Arrays have a row for each example and step, with the steps in the order of computation.
 * So a thread works on one part of them, which stays in its caches.
 */
#include <stdint.h>
#include <string.h>
#include "cells.h"
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "products.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

/*
 * The most examples of a group, the most rows of a product over several steps,
 * and the least rows that pay for a term of a gradient.
 */
enum { GROUP = 48, ROWS = 128, ROWS_OF_TERM = 256 };
enum { INPUTS, STATE, SIDES };
enum { SERIES, MASK, FACTORS }; /* the sources; each side has its factors */

/* A row has a copy of the side's numbers for each *part* of the gates, multiplied by that part's factors. */
typedef struct {
    /* Numbers of a copy, copies, sums of a part, and floats from row to row. */
    long size, parts, columns, row_step;
    long sums;                                  /* where its sums begin in a record, and its numbers in the bias */
    int weight;
    const float *bias;                          /* or 0 */
    const Node *factors;
    float *rows, *packed;
    Terms change;
} Side;

typedef struct {
    const Network *net;
    const Node *node;
    Cell cell;
    long steps, pitch;                          /* an example has `pitch` rows; those after its steps stay zero */
    long units, width, record_step;             /* `width` is the number of all gates' sums */
    Side sides[SIDES];
    Terms bias_change;
    float *records;
    float *states, *back;                       /* of a group: its `Units`, and the gradient of its copies */
} Work;

/* The examples of a group, and some of its steps. Those have the rows of the steps from `kept` on. */
typedef struct { long first, count, step, steps, kept; } Span;
#define EACH_EXAMPLE(span) EACH_ITEM(b, span)

/*
 * Return an odd number of cache lines for `count` floats, so that rows do not compete for the same places in the cache.
 */
static long staggered(long count) { return 16 * (parts_of(count, 16) | 1); }

/* Return the work of one step of one example. */
static double step_work(const Step *s) {
    return (double)GATES[s->cell.kind] * s->out.channels * ((double)s->in.channels + s->out.channels);
}

static long terms_for(const Network *net, const Step *s, long batch) {
    return pieces_of(net, batch, step_work(s) * batch * s->in.width, step_work(s) * ROWS_OF_TERM);
}

/* No sum crosses these pieces. Each reads the whole recurrent kernel in every step, so a thread gets only one. */
static long groups_for(const Network *net, const Step *s, long batch) {
    return least(least(batch, net->about.threads), pieces_of(net, MOST_PIECES, step_work(s) * batch * s->in.width, 0));
}

static Work work_in(const Network *net, const Node *node, Rooms *rooms) {
    const Step *s = &node->step;
    const long U = s->out.channels, T = s->in.width, kind = s->cell.kind, batch = net->about.batch,
               terms = terms_for(net, s, batch);
    Work w = {net, node, s->cell, T, T + (T % 8 == 0), U, GATES[kind] * U, staggered(ARRAYS[kind] * U)};
    w.records = floats(&rooms->own, batch * w.pitch * w.record_step);
    for (int k = 0; k < SIDES; k++) {
        Side *side = &w.sides[k];
        side->size = k == STATE ? U : s->in.channels, side->factors = node->from[FACTORS + k];
        side->parts = k == STATE && kind == GRU_RESET_BEFORE ? GATES[kind] : side->factors->size / side->size;
        side->columns = w.width / side->parts, side->row_step = staggered(side->parts * side->size);
        side->sums = k == STATE && kind == GRU ? w.width : 0;
        side->weight = k == STATE ? s->recurrent : s->weight,
        side->bias = k == INPUTS || kind == GRU ? values_of(net, s->bias) : 0;
        side->rows = floats(&rooms->own, batch * w.pitch * side->row_step);
        side->packed = floats(&rooms->local, side->parts * padded(side->columns) * padded(side->size));
        side->change = terms_in(net, &rooms->shared, side->size * w.width, terms);
    }
    w.bias_change = terms_in(net, &rooms->shared, s->bias < 0 ? 0 : net->about.weights[s->bias].size, terms);
    w.states = floats(&rooms->local, least(batch, GROUP) * 2 * padded(U));
    w.back = floats(&rooms->local, least(batch * T, ROWS) * most(s->in.channels, U));
    return w;
}
static Work work_of(const Pass *pass, int thread) {
    return work_in(pass->net, pass->node, ROOMS(pass->net, pass->node, thread));
}

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, rooms); }

/* --- places ------------------------------------------------------------------------------------------------------- */

INLINE long row_of(const Work *w, Span span, long b) { return b * w->pitch + span.kept; }
INLINE Span one_step(Span span, long i) { return (Span){span.first, span.count, span.step + i, 1, span.kept + i}; }
INLINE long place_in_series(const Work *w, long step, long b) {
    return b * w->steps + (w->cell.backwards ? w->steps - 1 - step : step);
}
INLINE int counts(const Work *w, long step, long b) {
    return w->node->from[MASK]->result[place_in_series(w, step, b)] != 0;
}
/* Return the offset of a step's output in the result, or -1 if it has none there. */
INLINE long output_of(const Work *w, long step, long b) {
    if (!w->cell.sequences) return step == w->steps - 1 ? b * w->units : -1;
    return (b * w->steps + (w->cell.flipped ? w->steps - 1 - step : step)) * w->units;
}
INLINE Units units_of(const Work *w, Span span, long b) {
    float *h = w->states + (b - span.first) * 2 * padded(w->units);
    return (Units){w->units, w->records + row_of(w, span, b) * w->record_step, h, h + padded(w->units)};
}
INLINE float *copy_of(const Side *side, long row, long part) {
    return side->rows + row * side->row_step + part * side->size;
}
INLINE const float *factors_for(const Side *side, long b, long part) {
    return side->factors->result + b * side->factors->size + (side->factors->size > side->size) * part * side->size;
}
INLINE float *packed_part(const Side *side, long part) {
    return side->packed + part * padded(side->columns) * padded(side->size);
}

/* Return the offsets of a span's rows from its first, if rows are `step` floats apart. */
INLINE Axis rows_in(const Work *w, Span span, long step, int32_t *table) {
    if (span.steps == 1) return (Axis){w->pitch * step, 0};
    for (long b = 0, i = 0; b < span.count; b++)
        for (long t = 0; t < span.steps; t++) table[i++] = (int32_t)((b * w->pitch + t) * step);
    return (Axis){0, table};
}

/* --- products ----------------------------------------------------------------------------------------------------- */

/* Pack a side's kernel: for the backward pass, transposed. */
static void pack_side(const Work *w, const Side *side, int turned) {
    for (long part = 0; part < side->parts; part++)
        pack(&(Product){.columns = turned ? side->size : side->columns,
                        .depth = turned ? side->columns : side->size,
                        .b = values_of(w->net, side->weight) + part * side->columns,
                        .b_step = w->width,
                        .b_turned = turned},
             packed_part(side, part));
}

/* Multiply numbers by the factors of an example's part. */
INLINE void scale(const Side *side, long b, long part, const float *numbers, Due to) {
    const float *factors = factors_for(side, b, part);
    for (long i = 0, left = side->size; left > 0; i += L, left -= L) {
        const vf value = get(numbers + i, left) * get(factors + i, left);
        put(to.at + i, to.add ? get(to.at + i, left) + value : value, left);
    }
}

INLINE void write_row(const Side *side, long row, long b, const float *numbers) {
    for (long part = 0; part < side->parts; part++) scale(side, b, part, numbers, (Due){copy_of(side, row, part), 0});
}

/* Give a span's records the sums of a side's parts from `part` to `end`. */
static void sum_up(const Work *w, int k, Span span, long part, long end) {
    const Side *side = &w->sides[k];
    int32_t of_rows[ROWS], of_records[ROWS];
    const Axis rows = rows_in(w, span, side->row_step, of_rows), records = rows_in(w, span, w->record_step, of_records);
    const long row = row_of(w, span, span.first);
    for (; part < end; part++) {
        const long at = side->sums + part * side->columns;
        multiply(&(Product){span.count * span.steps, side->columns, side->size, copy_of(side, row, part), rows, {1, 0},
                            packed_part(side, part), 0, 0, w->records + row * w->record_step + at, records,
                            side->bias ? side->bias + at : 0, k == STATE && !side->sums, .b_packed = 1});
    }
}

/* Return the gradient of a part's copies for a span: [example][step][size]. */
static float *gradient_of_copies(const Work *w, const Side *side, Span span, long part) {
    int32_t table[ROWS];
    const float *d = w->records + row_of(w, span, span.first) * w->record_step + side->sums + part * side->columns;
    multiply(&(Product){span.count * span.steps,
                        side->size,
                        side->columns,
                        d,
                        rows_in(w, span, w->record_step, table),
                        {1, 0},
                        packed_part(side, part),
                        0,
                        0,
                        w->back,
                        {side->size, 0},
                        0,
                        0,
                        .b_packed = 1});
    return w->back;
}

/* --- forward ------------------------------------------------------------------------------------------------------ */

INLINE void step_forward(const int is_usual, const Work *w, Span span) {
    const Side *side = &w->sides[STATE];
    const Cell cell = w->cell;
    const long early = side->parts - (cell.kind == GRU_RESET_BEFORE);
    EACH_EXAMPLE(span) write_row(side, row_of(w, span, b), b, units_of(w, span, b).h);
    sum_up(w, STATE, span, 0, early);
    if (early < side->parts) {
        EACH_EXAMPLE(span) reset(is_usual, &cell, units_of(w, span, b), copy_of(side, row_of(w, span, b), early));
        sum_up(w, STATE, span, early, side->parts);
    }
    EACH_EXAMPLE(span) {
        const Units u = units_of(w, span, b);
        const long output = output_of(w, span.step, b);
        const int is_counted = counts(w, span.step, b);
        if (is_counted) advance(is_usual, &cell, u);
        if (output >= 0)
            EACH_UNIT put(w->node->result + output + i, is_counted || !cell.zeroed ? V(u.h + i) : ZERO, left);
    }
}

static void group_forward(const Work *w, Span span) {
    const Side *side = &w->sides[INPUTS];
    const int is_usual = w->cell.activation == TANH && w->cell.gate_activation == SIGMOID;
    memset(w->states, 0, 4 * span.count * 2 * padded(w->units));
    for (; span.step < w->steps; span.step += span.steps) {
        span.steps = least(ROWS / span.count, w->steps - span.step);
        span.kept = w->net->training ? span.step : 0; /* inference needs no step again */
        EACH_EXAMPLE(span) for (long i = 0; i < span.steps; i++)
                write_row(side, row_of(w, span, b) + i, b,
                          w->node->from[SERIES]->result + place_in_series(w, span.step + i, b) * side->size);
        sum_up(w, INPUTS, span, 0, side->parts);
        for (long i = 0; i < span.steps; i++) {
            if (is_usual) step_forward(1, w, one_step(span, i));
            else step_forward(0, w, one_step(span, i));
        }
    }
}

static void forward_piece(const Pass *pass, Piece piece) {
    const Work w = work_of(pass, piece.thread);
    for (int k = 0; piece.is_new && k < SIDES; k++) pack_side(&w, &w.sides[k], 0);
    EACH_GROUP(piece, GROUP) group_forward(&w, (Span){first, count});
}

static void forward(Network *net, Node *node, int batch) {
    split(&(Pass){.net = net, .node = node}, forward_piece, batch, groups_for(net, &node->step, batch));
}

/* --- backward ----------------------------------------------------------------------------------------------------- */

static void step_backward(const Work *w, Span span) {
    const Side *side = &w->sides[STATE];
    const Cell cell = w->cell;
    EACH_EXAMPLE(span) {
        const Units u = units_of(w, span, b);
        const long output = output_of(w, span.step, b);
        const int is_counted = counts(w, span.step, b);
        if (output >= 0 && (is_counted || !cell.zeroed)) EACH_UNIT V(u.h + i) += get(w->node->due + output + i, left);
        if (is_counted) retreat(&cell, u);
        else memset(u.record, 0, 4 * ARRAYS[cell.kind] * u.units);
    }
    for (long part = side->parts - 1; part >= 0; part--) {
        float *due = gradient_of_copies(w, side, span, part);
        EACH_EXAMPLE(span) {
            const Units u = units_of(w, span, b);
            if (cell.kind == GRU_RESET_BEFORE && part == side->parts - 1) unreset(u, due);
            scale(side, b, part, due, (Due){u.h, 1});
            due += side->size;
        }
    }
}

static void group_backward(const Work *w, Span span, Due dx) {
    const Side *side = &w->sides[INPUTS];
    memset(w->states, 0, 4 * span.count * 2 * padded(w->units));
    for (long end = w->steps; end > 0; end = span.step) {
        span.steps = least(ROWS / span.count, end), span.kept = span.step = end - span.steps;
        for (long i = span.steps - 1; i >= 0; i--) step_backward(w, one_step(span, i));
        for (long part = 0; dx.at && part < side->parts; part++) {
            const float *due = gradient_of_copies(w, side, span, part);
            EACH_EXAMPLE(span) for (long t = span.step; t < end; t++, due += side->size)
                scale(side, b, part, due, (Due){dx.at + place_in_series(w, t, b) * side->size, dx.add || part});
        }
    }
}

static void backward_piece(const Pass *pass, Piece piece) {
    const Work w = work_of(pass, piece.thread);
    for (int k = pass->dx[SERIES].at ? INPUTS : STATE; piece.is_new && k < SIDES; k++) pack_side(&w, &w.sides[k], 1);
    EACH_GROUP(piece, GROUP) group_backward(&w, (Span){first, count}, pass->dx[SERIES]);
}

/* Compute some examples' terms of the weights' gradients. */
static void terms_piece(const Pass *pass, Piece piece) {
    const Work w = work_of(pass, piece.thread);
    const Piece rows = {.first = piece.first * w.pitch, .count = piece.count * w.pitch};
    EACH_GROUP(rows, ROWS) {
        const float *d = w.records + first * w.record_step;
        for (long i = 0; i < count; i++)
            copy(term_of(w.bias_change, piece), d + i * w.record_step, w.bias_change.size, first + i > rows.first);
        for (const Side *side = w.sides; side < w.sides + SIDES; side++) for (long part = 0; part < side->parts; part++)
                multiply(&(Product){side->size,
                                    side->columns,
                                    count,
                                    copy_of(side, first, part),
                                    {1, 0},
                                    {side->row_step, 0},
                                    d + side->sums + part * side->columns,
                                    w.record_step,
                                    0,
                                    term_of(side->change, piece) + part * side->columns,
                                    {w.width, 0},
                                    0,
                                    first > rows.first});
    }
    for (int k = 0; k < SIDES; k++) close_term(w.sides[k].change, piece);
    close_term(w.bias_change, piece);
}

static void backward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    for (int k = MASK; k < s->source_count; k++) cleared_due(node->from[k], batch); /* they have no gradient */
    const Pass pass = {.net = net, .node = node, .dx = {claim(node->from[SERIES])}};
    const Work w = work_of(&pass, 0);
    const long terms = terms_for(net, s, batch);
    split(&pass, backward_piece, batch, groups_for(net, s, batch));
    split(&pass, terms_piece, batch, terms);
    for (int k = 0; k < SIDES; k++) commit_terms(&pass, w.sides[k].weight, w.sides[k].change, terms);
    if (s->bias >= 0) commit_terms(&pass, s->bias, w.bias_change, terms);
}

const Operator recurrent_operator = {lay, forward, backward, 0};
