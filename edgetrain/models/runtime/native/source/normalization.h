/* The parts of a batch normalisation that the step before it does, for examples that it has in the cache. */
#ifndef EDGETRAIN_NORMALIZATION
#define EDGETRAIN_NORMALIZATION

#include "channels.h"
#include "linkage.h"
#include "network.h"
#include "room.h"
#include "threads.h"

/* A thread's sums of x - centre and of its square; backward of g and of g (x - centre). */
typedef struct { Sums first, second; float *centre; } Moments;
Moments moments_in(Room *local, const Node *node) LINKED(moments_in);

/* Add examples of the node's source to the statistics of their piece, which passes them in order. */
void gather_statistics(const Network *net, const Node *node, Moments moments, Piece piece, long first, long count)
    LINKED(gather_statistics);
/* Convert examples of the node's gradient into its source's, in place. */
void propagate_normalized(const Network *net, const Node *node, long first, long count) LINKED(propagate_normalized);

#endif
