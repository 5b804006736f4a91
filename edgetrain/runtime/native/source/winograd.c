/* Convolutions of 3 x 3 and 5 x 5 at stride 1 by minimal filtering: tiles and filters are transformed, multiplied element by element,
   summed over the channels, and transformed back.

   A small kernel is transformed once per pass. A large one would not fit into the cache then, so it is transformed block by block. */
#include <string.h>
#include "network.h"
#include "operators.h"
#include "products.h"
#include "results.h"
#include "room.h"
#include "tiles.h"
#include "updates.h"
#include "vectors.h"

enum { WHOLE = 64 * 128, BLOCK_ROWS = 32, BLOCK_COLUMNS = 64 }; /* channels times filters of a small kernel; those of a block */
enum { CACHED = 96 * 1024, FEWEST_TILES = 24, MOST_TILES = 128 }; /* floats of the tiles that are multiplied together; their number */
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
        const double work = m->tile * m->tile * (tiles_in(s, m) * (C * out + TILE_COST * (in + out)) + FILTER_COST * C * out / batch);
        if (m->kernel == k.height && work < lowest) lowest = work, best = m;
    }
    return best;
}

int is_tiled(const Step *s, int batch) { return method_for(s, batch) != 0; }

typedef struct {
    const Method *method;
    long elements, each, at_once, group;        /* T T; tiles in an image, and in a product; examples at once */
    long rows, columns;                         /* of a block of the kernel */
    int is_whole;
    Tiles in, out;
    Transformed tiles, products, tiles_due, filters, turned, change;
    float *turned_kernel, *kernel_change;
    Results results;
} Work;

/* Rows and elements are not a power of two apart, which would map them all to the same cache lines. */
static Transformed transformed_in(Room *room, long elements, long rows, long columns) {
    const long row = padded(columns) + (columns % 256 ? 0 : SPARE), apart = ((rows * row / SPARE + 1) | 1) * SPARE;
    return (Transformed){floats(room, elements * apart), row, apart};
}

static Work work_in(const Network *net, const Node *node, Room *own, Room *scratch) {
    const Step *s = &node->step;
    const Method *m = method_for(s, net->about.batch);
    const long C = s->in.channels, N = s->computed.channels, gives = m->tile + 1 - m->kernel, E = m->tile * m->tile;
    Work w = {.method = m, .elements = E, .each = tiles_in(s, m), .is_whole = C * N <= WHOLE};
    w.in = (Tiles){s->in, s->window.top, s->window.left, parts_of(s->computed.height, gives), parts_of(s->computed.width, gives), 0, 0};
    w.out = (Tiles){s->computed, 0, 0, w.in.down, w.in.right, 0, 0};
    w.rows = w.is_whole ? C : least(C, BLOCK_ROWS), w.columns = w.is_whole ? N : least(N, BLOCK_COLUMNS);
    const long wanted = w.is_whole ? least(MOST_TILES, most(FEWEST_TILES, CACHED / (E * (padded(C) + padded(N))))) : MOST_TILES;
    w.group = least(net->about.batch, most(1, wanted / w.each));
    w.group = parts_of(net->about.batch, parts_of(net->about.batch, w.group));
    w.at_once = parts_of(w.group * w.each, parts_of(w.group * w.each, wanted));
    w.tiles = transformed_in(scratch, E, w.at_once, C), w.products = transformed_in(scratch, E, w.at_once, N);
    w.tiles_due = w.is_whole ? w.tiles : transformed_in(scratch, E, w.at_once, C);
    w.filters = w.change = transformed_in(scratch, E, w.rows, w.columns), w.turned = transformed_in(scratch, E, w.columns, w.rows);
    w.turned_kernel = floats(scratch, m->kernel * m->kernel * padded(w.columns) * padded(w.rows));
    w.kernel_change = floats(scratch, m->kernel * m->kernel * C * N);
    w.results = results_in(net, node, w.group, own, scratch);
    return w;
}
static Work work_of(const Network *net, const Node *node) { return work_in(net, node, &(Room){node->own.base, 0}, &(Room){net->local[0].base, 0}); }

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, &rooms->own, &rooms->local); }

/* Return the block of a kernel, or of its gradient, that begins at channel c and filter n. */
static Filters block_of(const Work *w, const float *kernel, long c, long n) {
    const long C = w->in.shape.channels, N = w->out.shape.channels;
    return (Filters){(float *)kernel + c * N + n, least(w->rows, C - c), least(w->columns, N - n), N, C * N};
}

/* Transform a block's transpose. */
static void turned_up(const Work *w, Filters block) {
    const Filters turned = {w->turned_kernel, block.columns, block.rows, padded(block.rows), padded(block.columns) * padded(block.rows)};
    for (long e = 0; e < w->method->kernel * w->method->kernel; e++)
        turn(turned.at + e * turned.apart, turned.row, block.at + e * block.apart, block.row, block.rows, block.columns);
    w->method->filters_up(turned, w->turned);
}

#define EACH_BLOCK(w) for (long c = 0; c < w.in.shape.channels; c += w.rows) for (long n = 0; n < w.out.shape.channels; n += w.columns)
#define ELEMENT(t) (t.at + q * t.apart)

static void forward(Network *net, Node *node, int batch) {
    Work w = work_of(net, node);
    const float *kernel = values_of(net, node->step.weight);
    if (w.is_whole) w.method->filters_up(block_of(&w, kernel, 0, 0), w.filters);
    for (long first = 0; first < batch; first += w.group) {
        const long count = least(w.group, batch - first);
        for (long tile = 0; tile < count * w.each; tile += w.at_once) {
            const long tiles = least(w.at_once, count * w.each - tile);
            w.in.first = w.out.first = tile, w.in.count = w.out.count = tiles;
            w.method->images_up(&w.in, node->from[0]->result + first * node->from[0]->size, w.tiles);
            EACH_BLOCK(w) {
                const Filters block = block_of(&w, kernel, c, n);
                if (!w.is_whole) w.method->filters_up(block, w.filters);
                for (long q = 0; q < w.elements; q++)
                    multiply(&(Product){tiles, padded(block.columns), block.rows, ELEMENT(w.tiles) + c, {w.tiles.row, 0}, {1, 0},
                                        ELEMENT(w.filters), w.filters.row, 0, ELEMENT(w.products) + n, {w.products.row, 0}, 0, c > 0});
            }
            w.method->sums_down(&w.out, w.products, values_of(net, node->step.bias), sums_for(node, &w.results, first));
        }
        finish(net, node, &w.results, first, count);
    }
}

static void backward(Network *net, Node *node, int batch) {
    Work w = work_of(net, node);
    const float *kernel = values_of(net, node->step.weight);
    const long size = node->from[0]->size;
    const Due dx = claim(node->from[0]);
    if (w.is_whole && dx.at) turned_up(&w, block_of(&w, kernel, 0, 0));
    for (long first = 0; first < batch; first += w.group) {
        const long count = least(w.group, batch - first);
        const float *d = gradient_of_sums(net, node, &w.results, first, count);
        if (dx.at && !dx.add) memset(dx.at + first * size, 0, 4 * count * size);
        for (long tile = 0; tile < count * w.each; tile += w.at_once) {
            const long tiles = least(w.at_once, count * w.each - tile);
            const int is_later = first || tile;
            w.in.first = w.out.first = tile, w.in.count = w.out.count = tiles;
            w.method->images_up(&w.in, node->from[0]->result + first * size, w.tiles);
            w.method->sums_up(&w.out, d, w.products);
            EACH_BLOCK(w) {
                const Filters block = block_of(&w, kernel, c, n);
                if (!w.is_whole && dx.at) turned_up(&w, block);
                for (long q = 0; q < w.elements; q++) {
                    multiply(&(Product){block.rows, padded(block.columns), tiles, ELEMENT(w.tiles) + c, {1, 0}, {w.tiles.row, 0},
                                        ELEMENT(w.products) + n, w.products.row, 0, ELEMENT(w.change), {w.change.row, 0}, 0, w.is_whole && is_later});
                    if (dx.at)
                        multiply(&(Product){tiles, padded(block.rows), block.columns, ELEMENT(w.products) + n, {w.products.row, 0}, {1, 0},
                                            ELEMENT(w.turned), w.turned.row, 0, ELEMENT(w.tiles_due) + c, {w.tiles_due.row, 0}, 0, n > 0});
                }
                if (!w.is_whole) w.method->filters_down(w.change, block_of(&w, w.kernel_change, c, n), is_later);
            }
            if (dx.at) w.method->images_down(&w.in, w.tiles_due, dx.at + first * size);
        }
    }
    if (w.is_whole) w.method->filters_down(w.change, block_of(&w, w.kernel_change, 0, 0), 0);
    commit(net, node->step.weight, 0, net->about.weights[node->step.weight].size, w.kernel_change);
    commit_bias(net, node, &w.results);
}

const Operator winograd_operator = {lay, forward, backward, 0};
