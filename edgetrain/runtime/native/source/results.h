/* What follows the sums of a convolution or a dense layer, while a group of examples is in the cache: max-pooling, the activation, and a
   batch normalisation's statistics. Pooling comes first, because a ReLU does not change which element is the highest. */
#ifndef EDGETRAIN_RESULTS
#define EDGETRAIN_RESULTS

#include "channels.h"
#include "linkage.h"
#include "network.h"
#include "room.h"

typedef struct {
    float *unpooled, *chosen;                   /* 0 without pooling */
    Sums bias_change;
} Results;

Results results_in(const Network *net, const Node *node, long group, Room *own, Room *scratch) LINKED(results_in);
/* Return where the sums of the examples from `first` on belong, bias included. */
static inline float *sums_for(const Node *node, const Results *r, long first) { return r->unpooled ? r->unpooled : node->result + first * node->size; }
/* Convert those sums into the node's results. */
void finish(const Network *net, const Node *node, const Results *r, long first, long count) LINKED(finish);
/* Return the gradient of those sums, and add it to the bias's. Call it for all examples in order, then `commit_bias`. */
const float *gradient_of_sums(const Network *net, const Node *node, const Results *r, long first, long count) LINKED(gradient_of_sums);
void commit_bias(const Network *net, const Node *node, const Results *r) LINKED(commit_bias);

#endif
