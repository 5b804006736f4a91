/*
 * How a network's work is divided among threads.
 * Where a sum crosses pieces, they follow from shapes alone, and their terms are added in their order.
 * So no byte of a result depends on the number of threads, or on which of them does a piece.
 */
#ifndef EDGETRAIN_PIECES
#define EDGETRAIN_PIECES

#include "linkage.h"
#include "network.h"
#include "products.h"
#include "room.h"
#include "threads.h"

/*
 * Work is counted in multiplications of a matrix product.
 * Reading or writing a number in another loop takes as long as NUMBER of them.
 * A piece has at least GRAIN, which is a few microseconds.
 */
enum { NUMBER = 16, GRAIN = 1 << 17, MOST_PIECES = 12 };

/*
 * What the pieces of a job need: where the sources' gradients go, and anything `more`.
 * A piece must not `claim`, nor split its work.
 */
typedef struct { Network *net; Node *node; Due dx[MOST_SOURCES]; const void *more; } Pass;
typedef void Part(const Pass *pass, Piece piece);

static inline Piece whole(long count) { return (Piece){0, 0, count, 0, 1}; }
#define EACH_ITEM(i, piece) for (long i = (piece).first; i < (piece).first + (piece).count; i++)
/* Loop over a piece in about equal groups of at most `limit` items: `count` of them from `first` on. */
#define EACH_GROUP(piece, limit)                                                                           \
    for (long first = (piece).first, end = first + (piece).count, count = even_part((piece).count, limit); \
         count = least(count, end - first), first < end; first += count)

/*
 * Return the number of pieces for `count` items with `work` in all, if a piece should have at least `smallest` of it.
 * The numbers suit two, four and six threads, and give each thread the same examples in all layers.
 */
static inline long pieces_of(const Network *net, long count, double work, double smallest) {
    const double worth = work * net->about.magnified / (smallest > GRAIN ? smallest : GRAIN);
    const long pieces = least(count, worth >= 60 ? MOST_PIECES : worth >= 24 ? 8 : worth >= 4 ? 4 : worth >= 2 ? 2 : 1);
    return pieces >= 4 ? pieces / 4 * 4 : pieces >= 2 ? 2 : 1;
}
/* The same for a loop over `numbers` numbers of each item. */
static inline long pieces_for(const Network *net, long count, long numbers) {
    return pieces_of(net, count, (double)NUMBER * count * numbers, 0);
}

/* Call `part` for each of `pieces` even pieces of `count` items, on the network's threads. */
void split(const Pass *pass, Part *part, long count, long pieces) LINKED(split);
/* The same for a loop over the node's results, or over its first source if that is larger. */
static inline void split_examples(const Pass *pass, Part *part, int batch) {
    const Node *node = pass->node;
    split(pass, part, batch, pieces_for(pass->net, batch, most(node->size, node->from[0] ? node->from[0]->size : 0)));
}

/*
 * Define an operator that has nothing but such a loop in each pass. The sources are claimed from the last to the first,
 * because the first one's gradient may overwrite the node's own.
 */
#define BY_EXAMPLES(name, lay, forward, backward, in_place)                                       \
    static void name##_forward(Network *net, Node *node, int batch) {                             \
        split_examples(&(Pass){.net = net, .node = node}, forward, batch);                        \
    }                                                                                             \
    static void name##_backward(Network *net, Node *node, int batch) {                            \
        Pass pass = {.net = net, .node = node};                                                   \
        for (int k = node->step.source_count - 1; k >= 0; k--) pass.dx[k] = claim(node->from[k]); \
        split_examples(&pass, backward, batch);                                                   \
    }                                                                                             \
    const Operator name = {lay, name##_forward, name##_backward, in_place}

/* Compute a product whose rows do not overlap on the network's threads. Its bytes are those of `multiply`. */
void multiply_split(const Pass *pass, const Product *product) LINKED(multiply_split);

/*
 * A sum of `size` numbers to which each piece gives a term.
 * A single thread adds each term at once, and needs only two arrays.
 */
typedef struct { float *at; long size, apart; int is_serial; } Terms;

static inline Terms terms_in(const Network *net, Room *shared, long size, long pieces) {
    const long apart = parts_of(size, SPARE) * SPARE + SPARE, is_serial = net->about.threads == 1;
    return (Terms){floats(shared, (is_serial ? least(pieces, 2) : pieces) * apart), size, apart, is_serial};
}
/* Return where a piece writes its term. Then it calls `close_term`. */
static inline float *term_of(Terms terms, Piece piece) {
    return terms.at + (terms.is_serial ? piece.index > 0 : piece.index) * terms.apart;
}
static inline void close_term(Terms terms, Piece piece) {
    if (terms.is_serial && piece.index) copy(terms.at, terms.at + terms.apart, terms.size, 1);
}
/* Return `count` numbers of the sum, from `begin` on, after all `pieces` are done. Call it once for each number. */
static inline float *added_terms(Terms terms, long pieces, long begin, long count) {
    for (long i = 1; !terms.is_serial && i < pieces; i++)
        copy(terms.at + begin, terms.at + i * terms.apart + begin, count, 1);
    return terms.at + begin;
}

/* Return a piece of items that are `unit` numbers long, as a piece of `size` numbers. */
static inline Piece in_numbers(Piece piece, long unit, long size) {
    piece.first *= unit, piece.count = least(piece.count * unit, size - piece.first);
    return piece;
}

/* `count` numbers of a weight from `begin` on. `before` is the size of all earlier weights. */
typedef struct { int weight; long begin, count, before; } Stretch;
/* Find the next stretch of a piece whose items are the numbers of all weights. Return 0 if there is none. */
int next_stretch(const Network *net, Piece piece, Stretch *stretch) LINKED(next_stretch);
#define EACH_STRETCH(s, net, piece) for (Stretch s = {.weight = -1}; next_stretch(net, piece, &s);)
/* Call `part` for such pieces, and return their number. */
long split_weights(const Pass *pass, Part *part) LINKED(split_weights);

#endif
