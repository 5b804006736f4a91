/* Run a network's jobs on its threads. */
#include "pieces.h"
#include "network.h"
#include "products.h"
#include "threads.h"
#include "vectors.h"

enum { TALL = 96 }; /* rows of a product for which it pays that each piece copies the panels */

typedef struct { const Pass *pass; Part *part; } Call;

static void call(const void *given, Piece piece) {
    const Call *c = given;
    c->part(c->pass, piece);
}

void split(const Pass *pass, Part *part, long count, long pieces) {
    if (pieces == 1) { part(pass, whole(count)); return; }
    if (pass->node) pass->node->splits++;
    parallel(pass->net->about.threads, count, pieces, call, &(Call){pass, part});
}

static void multiply_rows(const Pass *pass, Piece piece) {
    const Product *p = pass->more;
    multiply_region(p, (Region){piece.first, piece.first + piece.count, 0, p->columns}, p->b, 0);
}

static void multiply_columns(const Pass *pass, Piece piece) {
    const Product *p = pass->more;
    const Piece columns = in_numbers(piece, panel_columns(p), p->columns);
    multiply_region(p, (Region){0, p->rows, columns.first, columns.first + columns.count}, p->b, 0);
}

/* No sum crosses these pieces, so their number may follow that of the threads. */
void multiply_split(const Pass *pass, const Product *p) {
    const long threads = pass->net->about.threads,
               worth = pieces_of(pass->net, MOST_PIECES, (double)p->rows * p->columns * p->depth, 0);
    if (threads == 1 || worth == 1) { multiply(p); return; }
    const Pass inner = {.net = pass->net, .node = pass->node, .more = p};
    const long panels = parts_of(p->columns, panel_columns(p)), few = least(threads, worth),
               many = least(2 * threads, worth);
    if (p->rows >= 2 * TALL * many) split(&inner, multiply_rows, p->rows, many);
    else if (p->rows >= TALL * few || (panels < 4 * few && panels % few))
        split(&inner, multiply_rows, p->rows, least(few, p->rows));
    else split(&inner, multiply_columns, panels, panels < 2 * many ? few : many);
}

/* Stretches begin at cache lines of their weight. */
int next_stretch(const Network *net, Piece piece, Stretch *s) {
    const Weight *weights = net->about.weights;
    while (s->weight + 1 < net->about.weight_count) {
        if (s->weight++ >= 0) s->before += weights[s->weight - 1].size;
        const long from = most(0, piece.first - s->before), to = most(0, piece.first + piece.count - s->before);
        s->begin = parts_of(from, SPARE) * SPARE,
        s->count = least(parts_of(to, SPARE) * SPARE, weights[s->weight].size) - s->begin;
        if (s->count > 0) return 1;
    }
    return 0;
}

long split_weights(const Pass *pass, Part *part) {
    long size = 0;
    for (int i = 0; i < pass->net->about.weight_count; i++) size += pass->net->about.weights[i].size;
    const long pieces = pieces_for(pass->net, size, 1);
    split(pass, part, size, pieces);
    return pieces;
}
