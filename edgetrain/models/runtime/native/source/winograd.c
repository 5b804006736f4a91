/*
 * Convolutions of 3 x 3 and 5 x 5 at stride 1 by minimal filtering: tiles and filters are transformed,
 * multiplied element by element, summed over the channels, and transformed back.
 *
 * A small kernel is transformed once per pass, and a piece is some examples. A large one would not fit into the cache
 * then, so it is transformed block by block, and a piece is some filters, or backward some channels.
 */
#include <string.h>
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "products.h"
#include "results.h"
#include "room.h"
#include "tiles.h"
#include "updates.h"
#include "vectors.h"

/* Channels times filters of a small kernel; those of a block. */
enum { WHOLE = 64 * 128, BLOCK_ROWS = 32, BLOCK_COLUMNS = 64 };
/* Floats of the tiles that are multiplied together; their number. */
enum { CACHED = 128 * 1024, FEWEST_TILES = 40, MOST_TILES = 128 };
enum { GROUP = 40 * 1024 };                                      /* sums of the examples that are finished together */
/* The fewest: each piece transforms its gradient of the kernel. */
enum { TILES_OF_PIECE = 20 };
enum { TILE_COST = 6, FILTER_COST = 6 };                         /* of transforming a vector, in multiplications */

static long tiles_in(const Step *s, const Method *m) {
    const long gives = m->tile + 1 - m->kernel;
    return parts_of(s->computed.height, gives) * parts_of(s->computed.width, gives);
}

/* Return the method with the least work, or 0 if plain sums take less. */
static const Method *method_for(const Step *s, int batch) {
    const Window k = s->window;
    const double C = s->in.channels, in = parts_of(s->in.channels, L), out = parts_of(s->computed.channels, L);
    double lowest = (double)pixels_of(s->computed) * k.height * k.width * C * out;
    const Method *best = 0;
    if (k.height != k.width || k.down != 1 || k.right != 1 || k.apart_down != 1 || k.apart_right != 1) return 0;
    for (const Method *m = METHODS; m < METHODS + METHOD_COUNT; m++) {
        const double work =
            m->tile * m->tile * (tiles_in(s, m) * (C * out + TILE_COST * (in + out)) + FILTER_COST * C * out / batch);
        if (m->kernel == k.height && work < lowest) lowest = work, best = m;
    }
    return best;
}

int is_tiled(const Step *s, int batch) { return method_for(s, batch) != 0; }

typedef struct {
    const Method *method;
    long elements, each, at_once, group;        /* T T; tiles in an image, and in a product; examples at once */
    Tiles in, out;
    Transformed tiles, products, tiles_due, filters, turned, change;
    float *turned_kernel;
    Terms kernel_change;
    Results results;
} Work;

static int is_whole(const Step *s) { return (long)s->in.channels * s->computed.channels <= WHOLE; }

/* Return the multiplications for one tile. */
static double work_of_tile(const Step *s, const Method *m) {
    const double C = s->in.channels, N = s->computed.channels;
    return m->tile * m->tile * (C * N + TILE_COST * (C + N));
}

static long pieces_in(const Network *net, const Step *s, const Method *m, int batch) {
    return is_whole(s)
               ? pieces_of(net, batch, work_of_tile(s, m) * batch * tiles_in(s, m), work_of_tile(s, m) * TILES_OF_PIECE)
               : 1;
}

/* Rows and elements are not a power of two apart, which would map them all to the same cache lines. */
static Transformed transformed_in(Room *room, long elements, long rows, long columns) {
    const long row = padded(columns) + (columns % 256 ? 0 : SPARE), apart = ((rows * row / SPARE + 1) | 1) * SPARE;
    return (Transformed){floats(room, elements * apart), row, apart};
}

/* The two passes use the same scratch memory for different arrays. */
static Work work_in(const Network *net, const Node *node, Rooms *rooms, int is_backward) {
    const Step *s = &node->step;
    const Method *m = method_for(s, net->about.batch);
    const long C = s->in.channels, N = s->computed.channels, gives = m->tile + 1 - m->kernel, E = m->tile * m->tile,
               batch = net->about.batch;
    const long rows = is_whole(s) ? C : least(C, BLOCK_ROWS), columns = is_whole(s) ? N : least(N, BLOCK_COLUMNS);
    const long wanted =
        is_whole(s) ? least(MOST_TILES, most(FEWEST_TILES, CACHED / (E * (padded(C) + padded(N))))) : MOST_TILES;
    Room *const shared = &rooms->shared, *const local = &rooms->local, *const for_kernel = is_whole(s) ? shared : local;
    Work w = {.method = m, .elements = E, .each = tiles_in(s, m)};
    w.in = (Tiles){s->in,
                   s->window.top,
                   s->window.left,
                   parts_of(s->computed.height, gives),
                   parts_of(s->computed.width, gives),
                   0,
                   0,
                   C};
    w.out = (Tiles){s->computed, 0, 0, w.in.down, w.in.right, 0, 0, N};
    const long pieces = pieces_in(net, s, m, (int)batch),
               cached = most(1, most(wanted / w.each, GROUP / size_of(s->computed)));
    w.group = is_whole(s) ? even_part(parts_of(batch, pieces), cached) : batch;
    w.at_once = even_part(w.group * w.each, wanted);
    w.results = is_whole(s) ? results_in(net, node, w.group, rooms) : batch_results_in(net, node, rooms);
    if (!is_backward) {
        w.tiles = transformed_in(is_whole(s) ? local : shared, E, w.at_once, C),
        w.products = transformed_in(local, E, w.at_once, columns);
        w.filters = transformed_in(for_kernel, E, rows, columns);
        return w;
    }
    w.tiles = transformed_in(local, E, w.at_once, rows),
    w.products = transformed_in(is_whole(s) ? local : shared, E, w.at_once, N);
    w.tiles_due = is_whole(s) ? w.tiles : transformed_in(local, E, w.at_once, rows);
    w.change = transformed_in(local, E, rows, columns), w.turned = transformed_in(for_kernel, E, columns, rows);
    w.turned_kernel = floats(local, m->kernel * m->kernel * padded(columns) * padded(rows));
    w.kernel_change = terms_in(net, shared, m->kernel * m->kernel * C * N, pieces);
    return w;
}
static Work forward_work(const Pass *pass, Piece piece) {
    return work_in(pass->net, pass->node, ROOMS(pass->net, pass->node, piece.thread), 0);
}
static Work backward_work(const Pass *pass, Piece piece) {
    return work_in(pass->net, pass->node, ROOMS(pass->net, pass->node, piece.thread), 1);
}

static void lay(const Network *net, const Node *node, Rooms *rooms) {
    Rooms other = *rooms;
    work_in(net, node, rooms, 0), work_in(net, node, &other, 1);
    rooms->shared.used = most(rooms->shared.used, other.shared.used),
    rooms->local.used = most(rooms->local.used, other.local.used);
}

/* Return at most `rows` channels from c on, and `columns` filters from n on, of a kernel or of its gradient. */
static Filters block_of(const Work *w, const float *kernel, long c, long rows, long n, long columns) {
    const long C = w->in.shape.channels, N = w->out.shape.channels;
    return (Filters){(float *)kernel + c * N + n, least(rows, C - c), least(columns, N - n), N, C * N};
}
static const float *kernel_of(const Pass *pass) { return values_of(pass->net, pass->node->step.weight); }
static Transformed from_row(Transformed t, long row) { return (Transformed){t.at + row * t.row, t.row, t.apart}; }

/* Transform a block's transpose. */
static void turned_up(const Work *w, Filters block, Transformed to) {
    const Filters turned = {w->turned_kernel, block.columns, block.rows, padded(block.rows),
                            padded(block.columns) * padded(block.rows)};
    for (long e = 0; e < w->method->kernel * w->method->kernel; e++)
        turn(turned.at + e * turned.apart, turned.row, block.at + e * block.apart, block.row, block.rows,
             block.columns);
    w->method->filters_up(turned, to);
}

static void choose_tiles(Work *w, long first, long count) {
    w->in.first = w->out.first = first, w->in.count = w->out.count = count;
}

#define ELEMENT(t) (t.at + q * t.apart)

/* Multiply the tiles' channels from c on by a block of transformed filters. */
static void multiply_block(const Work *w, Filters block, long c) {
    for (long q = 0; q < w->elements; q++)
        multiply(&(Product){w->in.count,
                            padded(block.columns),
                            block.rows,
                            ELEMENT(w->tiles) + c,
                            {w->tiles.row, 0},
                            {1, 0},
                            ELEMENT(w->filters),
                            w->filters.row,
                            0,
                            ELEMENT(w->products),
                            {w->products.row, 0},
                            0,
                            c > 0});
}

/*
 * Give the gradient of the products from filter n on to a block, where `add` adds it, and with `has_dx` to the tiles.
 */
static void give_to_block(const Work *w, Filters block, long n, int add, int has_dx) {
    for (long q = 0; q < w->elements; q++) {
        multiply(&(Product){block.rows,
                            padded(block.columns),
                            w->in.count,
                            ELEMENT(w->tiles),
                            {1, 0},
                            {w->tiles.row, 0},
                            ELEMENT(w->products) + n,
                            w->products.row,
                            0,
                            ELEMENT(w->change),
                            {w->change.row, 0},
                            0,
                            add});
        if (has_dx)
            multiply(&(Product){w->in.count,
                                padded(block.rows),
                                block.columns,
                                ELEMENT(w->products) + n,
                                {w->products.row, 0},
                                {1, 0},
                                ELEMENT(w->turned),
                                w->turned.row,
                                0,
                                ELEMENT(w->tiles_due),
                                {w->tiles_due.row, 0},
                                0,
                                n > 0});
    }
}

/* --- small kernels ----------------------------------------------------------------------------------------------- */

static void channels_up(const Pass *pass, Piece piece) {
    const Work w = forward_work(pass, piece);
    w.method->filters_up(block_of(&w, kernel_of(pass), piece.first, piece.count, 0, WHOLE),
                         from_row(w.filters, piece.first));
}

static void turned_filters_up(const Pass *pass, Piece piece) {
    const Work w = backward_work(pass, piece);
    turned_up(&w, block_of(&w, kernel_of(pass), 0, WHOLE, piece.first * L, piece.count * L),
              from_row(w.turned, piece.first * L));
}

/* Loop over the tiles of `count` examples, as many at once as fit. */
#define EACH_RUN(w, count)                                                       \
    for (long tile = 0, all = (count) * w.each, run = even_part(all, w.at_once); \
         choose_tiles(&w, tile, least(run, all - tile)), tile < all; tile += run)

static void forward_examples(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    Work w = forward_work(pass, piece);
    EACH_GROUP(piece, w.group) {
        EACH_RUN(w, count) {
            w.method->images_up(&w.in, node->from[0]->result + first * node->from[0]->size, w.tiles);
            multiply_block(&w, block_of(&w, kernel_of(pass), 0, WHOLE, 0, WHOLE), 0);
            w.method->sums_down(&w.out, w.products, values_of(pass->net, node->step.bias),
                                sums_for(node, &w.results, first));
        }
        finish(pass->net, node, &w.results, piece, first, count);
    }
}

static void backward_examples(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const long size = node->from[0]->size;
    const Due dx = pass->dx[0];
    Work w = backward_work(pass, piece);
    const Filters change = block_of(&w, term_of(w.kernel_change, piece), 0, WHOLE, 0, WHOLE);
    EACH_GROUP(piece, w.group) {
        const float *d = gradient_of_sums(pass->net, node, &w.results, piece, first, count);
        cleared(dx, first * size, count * size);
        EACH_RUN(w, count) {
            w.method->images_up(&w.in, node->from[0]->result + first * size, w.tiles);
            w.method->sums_up(&w.out, d, w.products);
            give_to_block(&w, change, 0, first > piece.first || tile, dx.at != 0);
            if (dx.at) w.method->images_down(&w.in, w.tiles_due, dx.at + first * size);
        }
    }
    w.method->filters_down(w.change, change, 0);
    close_term(w.kernel_change, piece);
}

/* --- large kernels. No sum crosses their pieces, so more threads may have narrower ones. -------------------------- */

/*
 * `count` tiles from `first` on; the width of a block along which they are split;
 * and backward the gradient of the batch's sums.
 */
typedef struct { long first, count, width; const float *d; int is_last; } Run;

static void images_up(const Pass *pass, Piece piece) {
    Work w = forward_work(pass, piece);
    choose_tiles(&w, ((const Run *)pass->more)->first + piece.first, piece.count);
    w.method->images_up(&w.in, pass->node->from[0]->result, from_row(w.tiles, piece.first));
}

static void forward_filters(const Pass *pass, Piece piece) {
    const Run *run = pass->more;
    const float *bias = values_of(pass->net, pass->node->step.bias);
    Work w = forward_work(pass, piece);
    choose_tiles(&w, run->first, run->count);
    EACH_ITEM(i, piece) {
        const long n = i * run->width;
        for (long c = 0; c < w.in.shape.channels; c += BLOCK_ROWS) {
            const Filters block = block_of(&w, kernel_of(pass), c, BLOCK_ROWS, n, run->width);
            w.method->filters_up(block, w.filters);
            multiply_block(&w, block, c);
            w.out.channels = block.columns;
        }
        w.method->sums_down(&w.out, w.products, bias ? bias + n : 0, sums_for(pass->node, &w.results, 0) + n);
    }
}

static void clear_examples(const Pass *pass, Piece piece) {
    cleared(pass->dx[0], piece.first * pass->node->from[0]->size, piece.count * pass->node->from[0]->size);
}

static void sums_up(const Pass *pass, Piece piece) {
    const Run *run = pass->more;
    Work w = backward_work(pass, piece);
    choose_tiles(&w, run->first + piece.first, piece.count);
    w.method->sums_up(&w.out, run->d, from_row(w.products, piece.first));
}

static void backward_channels(const Pass *pass, Piece piece) {
    const Run *run = pass->more;
    const Due dx = pass->dx[0];
    Work w = backward_work(pass, piece);
    const long C = w.in.shape.channels, N = w.out.shape.channels;
    choose_tiles(&w, run->first, run->count);
    EACH_ITEM(i, piece) {
        const long c = i * run->width, rows = w.in.channels = least(run->width, C - c);
        w.method->images_up(&w.in, pass->node->from[0]->result + c, w.tiles);
        for (long n = 0; n < N; n += BLOCK_COLUMNS) {
            const Filters block = block_of(&w, kernel_of(pass), c, rows, n, BLOCK_COLUMNS);
            if (dx.at) turned_up(&w, block, w.turned);
            give_to_block(&w, block, n, 0, dx.at != 0);
            w.method->filters_down(w.change, block_of(&w, w.kernel_change.at, c, rows, n, BLOCK_COLUMNS),
                                   run->first > 0);
        }
        if (dx.at) w.method->images_down(&w.in, w.tiles_due, dx.at + c);
        for (long at = c * N; run->is_last && at < w.kernel_change.size; at += C * N)
            commit(pass->net, pass->node->step.weight, at, rows * N, w.kernel_change.at + at);
    }
}

/*
 * For each run of the batch's tiles, transform them with `up`,
 * and call `part` for blocks of at most `widest` of `size` channels.
 */
static void in_blocks(const Pass *pass, Work w, int batch, Part *up, Part *part, long size, long widest,
                      const float *d) {
    long width = widest;
    while (width > SPARE && size < width * pass->net->about.threads) width /= 2;
    EACH_RUN(w, batch) {
        const Pass inner = {
            pass->net, pass->node, {pass->dx[0]}, &(Run){tile, w.in.count, width, d, tile + run >= all}};
        split(&inner, up, w.in.count, pieces_for(pass->net, w.in.count, w.elements * size));
        split(&inner, part, parts_of(size, width), least(parts_of(size, width), MOST_OF_JOB));
    }
}

static void forward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Pass pass = {.net = net, .node = node};
    const Work w = forward_work(&pass, whole(batch));
    if (is_whole(s)) {
        split(&pass, channels_up, s->in.channels, pieces_for(net, s->in.channels, w.elements * s->computed.channels));
        split(&pass, forward_examples, batch, pieces_in(net, s, w.method, batch));
        return;
    }
    in_blocks(&pass, w, batch, images_up, forward_filters, s->computed.channels, BLOCK_COLUMNS, 0);
    finish_batch(&pass, batch);
}

static void backward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Pass pass = {net, node, {claim(node->from[0])}, 0};
    const Work w = backward_work(&pass, whole(batch));
    if (is_whole(s)) {
        const long pieces = pieces_in(net, s, w.method, batch), vectors = parts_of(s->computed.channels, L);
        if (pass.dx[0].at)
            split(&pass, turned_filters_up, vectors, pieces_for(net, vectors, w.elements * L * s->in.channels));
        split(&pass, backward_examples, batch, pieces);
        commit_terms(&pass, s->weight, w.kernel_change, pieces);
        commit_bias(&pass, &w.results, pieces);
        return;
    }
    const float *d = gradient_of_batch(&pass, batch, 1);
    if (pass.dx[0].at && !pass.dx[0].add) split_examples(&pass, clear_examples, batch);
    in_blocks(&pass, w, batch, sums_up, backward_channels, s->in.channels, BLOCK_ROWS, d);
}

const Operator winograd_operator = {lay, forward, backward, 0};
