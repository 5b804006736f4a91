/* Recurrent layers. Examples are independent, so a piece takes a group of them through all steps. The weights' gradients are computed
   afterwards, by blocks of columns. Neither adds across pieces, so here their number can follow that of the threads: each group reads
   the whole recurrent kernel in every step, and should be as large as possible.

   The gates' sums have two *sides*: the inputs times the kernel, and the state times the recurrent kernel. Arrays are
   [step][example], with the steps in the order of computation. */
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

/* The most examples of a group, rows of a product that covers several steps, and columns of a block. */
enum { GROUP = 48, ROWS = 128, BLOCK = 256 };
enum { INPUTS, STATE, SIDES };
enum { SERIES, MASK, FACTORS }; /* the sources; each side has its factors */

/* A row has a copy of the side's numbers for each *part* of the gates: multiplied by dropout's factors, and followed by 1 for the bias. */
typedef struct {
    long size, parts, columns, row_step;        /* numbers of a copy, copies, sums of a part, and floats from row to row */
    long sums;                                  /* where its sums begin in a record */
    int weight, has_bias;
    const Node *factors;
    float *rows, *packed, *change;              /* `change` is the gradient of the kernel, then of the bias */
} Side;

typedef struct {
    const Network *net;
    const Node *node;
    Cell cell;
    long steps, units, width, record_step;      /* `width` is the number of all gates' sums */
    Side sides[SIDES];
    float *records;
    float *states, *back;                       /* of a thread's group: its `Units`, and the gradient of its copies */
    long batch, groups, chunk;                  /* of the pass in progress; `chunk` steps share a product with the inputs */
} Work;

/* The examples of a group, and its steps in a product. */
typedef struct { long first, count, step, steps; } Span;

/* Return an odd number of cache lines for `count` floats, so that rows do not compete for the same places in the cache. */
static long staggered(long count) { return 16 * (parts_of(count, 16) | 1); }

static Work work_in(const Network *net, const Node *node, Rooms *rooms) {
    const Step *s = &node->step;
    const long U = s->out.channels, kind = s->cell.kind, rows = (long)net->about.batch * s->in.width;
    Work w = {net, node, s->cell, s->in.width, U, GATES[kind] * U, staggered(ARRAYS[kind] * U)};
    w.records = floats(&rooms->own, rows * w.record_step);
    for (int k = 0; k < SIDES; k++) {
        Side *side = &w.sides[k];
        side->size = k == STATE ? U : s->in.channels, side->factors = node->from[FACTORS + k];
        side->parts = k == STATE && kind == GRU_RESET_BEFORE ? GATES[kind] : side->factors->size / side->size;
        side->columns = w.width / side->parts, side->row_step = staggered(side->parts * (side->size + 1));
        side->sums = k == STATE && kind == GRU ? w.width : 0;
        side->weight = k == STATE ? s->recurrent : s->weight, side->has_bias = s->bias >= 0 && (k == INPUTS || kind == GRU);
        side->rows = floats(&rooms->own, rows * side->row_step);
        side->packed = floats(&rooms->shared, side->parts * padded(side->columns) * padded(side->size));
        side->change = floats(&rooms->shared, (side->size + 1) * w.width);
    }
    w.states = floats(&rooms->local, net->about.batch * 2 * padded(U));
    w.back = floats(&rooms->local, least(rows, ROWS) * most(s->in.channels, U));
    return w;
}

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, rooms); }

/* Return the number of pieces for `count` items of a pass: one for each thread that is worth using, or more if they exceed `largest`. */
static long pieces_in(const Work *w, long count, long largest) {
    const double work = (double)w->batch * w->steps * w->width * (w->sides[INPUTS].size + w->units + NUMBER);
    const long threads = least(w->net->about.threads, pieces_of(w->net, MOST_PIECES, work, 0));
    return least(count, parts_of(count, largest * threads) * threads);
}

/* Return a thread's memory in a pass, whose `more` is its number of examples. */
static Work work_of(const Pass *pass, int thread) {
    Work w = work_in(pass->net, pass->node, ROOMS(pass->net, pass->node, thread));
    w.batch = *(const int *)pass->more, w.groups = pieces_in(&w, w.batch, GROUP);
    w.chunk = least(w.steps, ROWS / parts_of(w.batch, w.groups));
    return w;
}

/* --- places ----------------------------------------------------------------------------------------------------------------------- */

/* Inference needs no step again, so all chunks use the rows of the first. */
INLINE long row_of(const Work *w, long step, long b) { return (w->net->training ? step : step % w->chunk) * w->batch + b; }
INLINE long place_in_series(const Work *w, long step, long b) { return b * w->steps + (w->cell.backwards ? w->steps - 1 - step : step); }
INLINE int counts(const Work *w, long step, long b) { return w->node->from[MASK]->result[place_in_series(w, step, b)] != 0; }
/* Return the offset of a step's output in the result, or -1 if it has none there. */
INLINE long output_of(const Work *w, long step, long b) {
    if (!w->cell.sequences) return step == w->steps - 1 ? b * w->units : -1;
    return (b * w->steps + (w->cell.flipped ? w->steps - 1 - step : step)) * w->units;
}
INLINE Units units_of(const Work *w, long row, long b) {
    float *h = w->states + b * 2 * padded(w->units);
    return (Units){w->units, w->records + row * w->record_step, h, h + padded(w->units)};
}
INLINE const float *factors_for(const Side *side, long b, long part) {
    return side->factors->result + b * side->factors->size + (side->factors->size > side->size) * part * side->size;
}
INLINE float *packed_part(const Side *side, long part) { return side->packed + part * padded(side->columns) * padded(side->size); }

/* Return the examples of a piece, after setting their states to zero. */
static Span begun(const Work *w, Piece piece) {
    memset(units_of(w, 0, piece.first).h, 0, 4 * piece.count * 2 * padded(w->units));
    return (Span){piece.first, piece.count, 0, 0};
}

/* Return the offsets of a span's rows from its first, if rows are `step` floats apart. */
INLINE Axis rows_in(const Work *w, Span span, long step, int32_t *table) {
    if (span.steps == 1 || span.count == w->batch) return (Axis){step, 0};
    for (long t = 0, i = 0; t < span.steps; t++) for (long b = 0; b < span.count; b++) table[i++] = (int32_t)((t * w->batch + b) * step);
    return (Axis){0, table};
}

/* --- products --------------------------------------------------------------------------------------------------------------------- */

/* Pack a side's kernel: for the backward pass, transposed. */
static void pack_side(const Work *w, const Side *side, int turned) {
    for (long part = 0; part < side->parts; part++)
        pack(&(Product){.columns = turned ? side->size : side->columns, .depth = turned ? side->columns : side->size,
                        .b = values_of(w->net, side->weight) + part * side->columns, .b_step = w->width, .b_turned = turned},
             packed_part(side, part));
}

INLINE void write_row(const Side *side, long row, long b, const float *numbers) {
    const long size = side->size;
    float *to = side->rows + row * side->row_step;
    for (long part = 0; part < side->parts; part++, to += size + 1) {
        const float *factors = factors_for(side, b, part);
        for (long i = 0; i < size; i += L) put(to + i, get(numbers + i, size - i) * V(factors + i), size - i);
        to[size] = 1;
    }
}

/* Give a span's records the sums of a side's parts from `part` to `end`. */
static void sum_up(const Work *w, int k, Span span, long part, long end) {
    const Side *side = &w->sides[k];
    int32_t of_rows[ROWS], of_records[ROWS];
    const Axis rows = rows_in(w, span, side->row_step, of_rows), records = rows_in(w, span, w->record_step, of_records);
    const long row = row_of(w, span.step, span.first);
    for (; part < end; part++) {
        const long at = side->sums + part * side->columns;
        multiply(&(Product){span.count * span.steps, side->columns, side->size, side->rows + row * side->row_step + part * (side->size + 1),
                            rows, {1, 0}, packed_part(side, part), 0, 0, w->records + row * w->record_step + at, records,
                            side->has_bias ? values_of(w->net, w->node->step.bias) + at : 0, k == STATE && !side->sums, .b_packed = 1});
    }
}

/* Return the gradient of a part's copies for a span: [step][example][size]. */
static float *gradient_of_copies(const Work *w, const Side *side, Span span, long part) {
    int32_t table[ROWS];
    const float *d = w->records + row_of(w, span.step, span.first) * w->record_step + side->sums + part * side->columns;
    multiply(&(Product){span.count * span.steps, side->size, side->columns, d, rows_in(w, span, w->record_step, table), {1, 0},
                        packed_part(side, part), 0, 0, w->back, {side->size, 0}, 0, 0, .b_packed = 1});
    return w->back;
}

/* The derivative of `write_row`, for one part. */
INLINE void give_back(const Side *side, long b, long part, const float *due, Due to) {
    const float *factors = factors_for(side, b, part);
    for (long i = 0, left = side->size; left > 0; i += L, left -= L) {
        const vf value = get(due + i, left) * V(factors + i);
        put(to.at + i, to.add ? get(to.at + i, left) + value : value, left);
    }
}

#define EACH_SIDE(piece) for (long k = (piece).first; k < (piece).first + (piece).count; k++)
#define EACH_EXAMPLE(span) for (long b = (span).first; b < (span).first + (span).count; b++)

/* --- forward ---------------------------------------------------------------------------------------------------------------------- */

INLINE void step_forward(const int is_usual, const Work *w, Span span) {
    const Side *side = &w->sides[STATE];
    const Cell cell = w->cell;
    const long t = span.step, row = row_of(w, t, 0), early = side->parts - (cell.kind == GRU_RESET_BEFORE);
    EACH_EXAMPLE(span) write_row(side, row + b, b, units_of(w, row + b, b).h);
    sum_up(w, STATE, span, 0, early);
    if (early < side->parts) {
        EACH_EXAMPLE(span) reset(is_usual, &cell, units_of(w, row + b, b), side->rows + (row + b) * side->row_step + early * (side->size + 1));
        sum_up(w, STATE, span, early, side->parts);
    }
    EACH_EXAMPLE(span) {
        const Units u = units_of(w, row + b, b);
        const long output = output_of(w, t, b);
        const int is_counted = counts(w, t, b);
        if (is_counted) advance(is_usual, &cell, u);
        if (output >= 0) EACH_UNIT put(w->node->result + output + i, is_counted || !cell.zeroed ? V(u.h + i) : ZERO, left);
    }
}

static void group_forward(const Pass *pass, Piece piece) {
    const Work work = work_of(pass, piece.thread), *w = &work;
    const Side *side = &w->sides[INPUTS];
    const int is_usual = w->cell.activation == TANH && w->cell.gate_activation == SIGMOID;
    for (Span span = begun(w, piece); span.step < w->steps; span.step += w->chunk) {
        span.steps = least(w->chunk, w->steps - span.step);
        EACH_EXAMPLE(span) for (long t = span.step, row = row_of(w, t, b); t < span.step + span.steps; t++, row += w->batch)
            write_row(side, row, b, w->node->from[SERIES]->result + place_in_series(w, t, b) * side->size);
        sum_up(w, INPUTS, span, 0, side->parts);
        for (Span one = {span.first, span.count, span.step, 1}; one.step < span.step + span.steps; one.step++) {
            if (is_usual) step_forward(1, w, one);
            else step_forward(0, w, one);
        }
    }
}

static void pack_forward(const Pass *pass, Piece piece) {
    const Work w = work_of(pass, piece.thread);
    EACH_SIDE(piece) pack_side(&w, &w.sides[k], 0);
}

/* Call `part` for the sides' weights. */
static void split_sides(const Pass *pass, Part *part, const Work *w) {
    split(pass, part, SIDES, pieces_for(pass->net, SIDES, w->width * least(w->sides[INPUTS].size, w->units)));
}

static void forward(Network *net, Node *node, int batch) {
    const Pass pass = {net, node, .more = &batch};
    const Work w = work_of(&pass, 0);
    split_sides(&pass, pack_forward, &w);
    split(&pass, group_forward, batch, w.groups);
}

/* --- backward --------------------------------------------------------------------------------------------------------------------- */

static void step_backward(const Work *w, Span span) {
    const Side *side = &w->sides[STATE];
    const Cell cell = w->cell;
    const long t = span.step, row = row_of(w, t, 0);
    EACH_EXAMPLE(span) {
        const Units u = units_of(w, row + b, b);
        const long output = output_of(w, t, b);
        const int is_counted = counts(w, t, b);
        if (output >= 0 && (is_counted || !cell.zeroed)) EACH_UNIT V(u.h + i) += get(w->node->due + output + i, left);
        if (is_counted) retreat(&cell, u);
        else memset(u.record, 0, 4 * ARRAYS[cell.kind] * u.units);
    }
    for (long part = side->parts - 1; part >= 0; part--) {
        float *due = gradient_of_copies(w, side, span, part);
        EACH_EXAMPLE(span) {
            const Units u = units_of(w, row + b, b);
            if (cell.kind == GRU_RESET_BEFORE && part == side->parts - 1) unreset(u, due);
            give_back(side, b, part, due, (Due){u.h, 1});
            due += side->size;
        }
    }
}

static void group_backward(const Pass *pass, Piece piece) {
    const Work work = work_of(pass, piece.thread), *w = &work;
    const Due dx = pass->dx[SERIES];
    const Side *side = &w->sides[INPUTS];
    Span span = begun(w, piece);
    for (long end = w->steps; end > 0; end = span.step) {
        span.steps = least(w->chunk, end), span.step = end - span.steps;
        for (long t = end - 1; t >= span.step; t--) step_backward(w, (Span){span.first, span.count, t, 1});
        for (long part = 0; dx.at && part < side->parts; part++) {
            const float *due = gradient_of_copies(w, side, span, part);
            for (long t = span.step; t < end; t++) EACH_EXAMPLE(span) {
                give_back(side, b, part, due, (Due){dx.at + place_in_series(w, t, b) * side->size, dx.add || part});
                due += side->size;
            }
        }
    }
}

/* Compute a block of columns of the weights' gradients. */
static void block_backward(const Pass *pass, Piece piece) {
    const Work work = work_of(pass, piece.thread), *w = &work;
    const Piece columns = in_numbers(piece, 2 * L, w->width);
    const long rows = w->steps * w->batch, first = columns.first, last = first + columns.count;
    for (long row = 0; row < rows; row += ROWS)
        for (const Side *side = w->sides; side < w->sides + SIDES; side++) for (long begin = first, end; begin < last; begin = end) {
            const long part = begin / side->columns;
            end = least(last, (part + 1) * side->columns);
            multiply(&(Product){side->size + side->has_bias, end - begin, least(ROWS, rows - row),
                                side->rows + row * side->row_step + part * (side->size + 1), {1, 0}, {side->row_step, 0},
                                w->records + row * w->record_step + side->sums + begin, w->record_step, 0,
                                side->change + begin, {w->width, 0}, 0, row > 0});
        }
}

static void pack_backward(const Pass *pass, Piece piece) {
    const Work w = work_of(pass, piece.thread);
    EACH_SIDE(piece) if (k == STATE || pass->dx[SERIES].at) pack_side(&w, &w.sides[k], 1);
}

static void commit_sides(const Pass *pass, Piece piece) {
    const Work w = work_of(pass, piece.thread);
    EACH_SIDE(piece) {
        const Side *side = &w.sides[k];
        commit(w.net, side->weight, 0, side->size * w.width, side->change);
        if (side->has_bias) commit(w.net, w.node->step.bias, side->sums, w.width, side->change + side->size * w.width);
    }
}

static void backward(Network *net, Node *node, int batch) {
    for (int k = MASK; k < node->step.source_count; k++) cleared_due(node->from[k], batch); /* they have no gradient */
    const Pass pass = {net, node, {claim(node->from[SERIES])}, &batch};
    const Work w = work_of(&pass, 0);
    const long pairs = parts_of(w.width, 2 * L); /* of vectors */
    split_sides(&pass, pack_backward, &w);
    split(&pass, group_backward, batch, w.groups);
    split(&pass, block_backward, pairs, pieces_in(&w, pairs, BLOCK / (2 * L)));
    split_sides(&pass, commit_sides, &w);
}

const Operator recurrent_operator = {lay, forward, backward, 0};
