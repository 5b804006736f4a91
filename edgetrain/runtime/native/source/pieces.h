/* How a network's work is divided among threads. Pieces follow from shapes, never from the number of threads, and what they add up is
   added in their order. So no byte of a result depends on the number of threads, or on which of them does a piece. */
#ifndef EDGETRAIN_PIECES
#define EDGETRAIN_PIECES

#include "linkage.h"
#include "network.h"
#include "room.h"
#include "threads.h"

/* Work is counted in multiplications of a matrix product. Reading or writing a number in another loop takes as long as NUMBER of them.
   A piece has at least GRAIN, which is a few microseconds. */
enum { NUMBER = 16, GRAIN = 1 << 17, MOST_PIECES = 12 };

/* What the pieces of a job need: where the sources' gradients go, and anything `more`. Pieces must not call `claim` or `split`. */
typedef struct { Network *net; Node *node; Due dx[MOST_SOURCES]; const void *more; } Pass;
typedef void Part(const Pass *pass, Piece piece);

/* Return the number of pieces for `count` items with `work` in all, if a piece should have at least `smallest` of it. The numbers
   suit two, four and six threads, and give each thread the same examples in all layers. */
static inline long pieces_of(const Network *net, long count, double work, double smallest) {
    const double worth = work * net->about.magnified / (smallest > GRAIN ? smallest : GRAIN);
    const long pieces = least(count, worth >= 36 ? MOST_PIECES : worth >= 16 ? 8 : worth >= 4 ? 4 : worth >= 2 ? 2 : 1);
    return pieces >= 4 ? pieces / 4 * 4 : pieces >= 2 ? 2 : 1;
}
/* The same for a loop over `numbers` numbers of each item. */
static inline long pieces_for(const Network *net, long count, long numbers) { return pieces_of(net, count, (double)NUMBER * count * numbers, 0); }

/* Call `part` for each of `pieces` even pieces of `count` items, on the network's threads. */
void split(const Pass *pass, Part *part, long count, long pieces) LINKED(split);
/* The same for a loop over the node's results, or over its first source if that is larger. */
static inline void split_examples(const Pass *pass, Part *part, int batch) {
    const Node *node = pass->node;
    split(pass, part, batch, pieces_for(pass->net, batch, most(node->size, node->from[0] ? node->from[0]->size : 0)));
}

/* A sum of `size` numbers to which each piece gives a term. A single thread adds each term at once, and needs only two arrays. */
typedef struct { float *at; long size, apart; int is_serial; } Terms;

static inline Terms terms_in(const Network *net, Room *shared, long size, long pieces) {
    const long apart = parts_of(size, SPARE) * SPARE + SPARE, is_serial = net->about.threads == 1;
    return (Terms){floats(shared, (is_serial ? least(pieces, 2) : pieces) * apart), size, apart, is_serial};
}
/* Return where a piece writes its term. Then it calls `close_term`. */
static inline float *term_of(Terms terms, Piece piece) { return terms.at + (terms.is_serial ? piece.index > 0 : piece.index) * terms.apart; }
static inline void close_term(Terms terms, Piece piece) {
    if (terms.is_serial && piece.index) copy(terms.at, terms.at + terms.apart, terms.size, 1);
}
/* Return `count` numbers of the sum, from `begin` on, after all `pieces` are done. Call it once for each number. */
static inline float *added_terms(Terms terms, long pieces, long begin, long count) {
    for (long i = 1; !terms.is_serial && i < pieces; i++) copy(terms.at + begin, terms.at + i * terms.apart + begin, count, 1);
    return terms.at + begin;
}

/* Return a piece of items that are `unit` numbers long, as a piece of `size` numbers. */
static inline Piece in_numbers(Piece piece, long unit, long size) {
    piece.first *= unit, piece.count = least(piece.count * unit, size - piece.first);
    return piece;
}

#endif
