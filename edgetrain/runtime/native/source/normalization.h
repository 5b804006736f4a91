/* The parts of a batch normalisation that the step before it does, for examples that it has in the cache. */
#ifndef EDGETRAIN_NORMALIZATION
#define EDGETRAIN_NORMALIZATION

#include "linkage.h"
#include "network.h"

/* Add examples of the node's source to the batch's statistics. The first example begins new ones. */
void gather_statistics(const Network *net, const Node *node, long first, long count) LINKED(gather_statistics);
/* Convert examples of the node's gradient into its source's, in place. */
void propagate_normalized(const Network *net, const Node *node, long first, long count) LINKED(propagate_normalized);

#endif
