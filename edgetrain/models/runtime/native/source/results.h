/*
 * What follows the sums of a convolution or a dense layer, while a group of examples is in the cache:
 * max-pooling, the activation, and a batch normalisation's statistics.
 * Pooling comes first, because a ReLU does not change which element is the highest.
 */
#ifndef EDGETRAIN_RESULTS
#define EDGETRAIN_RESULTS

#include "channels.h"
#include "linkage.h"
#include "network.h"
#include "normalization.h"
#include "pieces.h"
#include "room.h"

typedef struct {
    float *unpooled, *chosen;                   /* 0 without pooling */
    Moments moments;                            /* of a piece, for the batch normalisation */
    Sums bias_sums;                             /* of a piece */
    Terms bias_change;
} Results;

/* --- for a layer whose pieces are examples. A piece passes its groups in order. ----------------------------------- */

Results results_in(const Network *net, const Node *node, long group, Rooms *rooms) LINKED(results_in);
/* Return where the sums of the examples from `first` on belong, bias included. */
static inline float *sums_for(const Node *node, const Results *r, long first) {
    return r->unpooled ? r->unpooled : node->result + first * node->size;
}
/* Convert those sums into the node's results. */
void finish(const Network *net, const Node *node, const Results *r, Piece piece, long first, long count) LINKED(finish);
/* Return the gradient of those sums, and add it to the bias's. */
const float *gradient_of_sums(const Network *net, const Node *node, const Results *r, Piece piece, long first,
                              long count) LINKED(gradient_of_sums);
/* Use the bias's gradient, after all `pieces` are done. */
void commit_bias(const Pass *pass, const Results *r, long pieces) LINKED(commit_bias);

/*
 * --- for a layer whose pieces are blocks of its weights.
 * It must take these results first, and has the sums of the whole batch. ----
 */

Results batch_results_in(const Network *net, const Node *node, Rooms *rooms) LINKED(batch_results_in);
void finish_batch(const Pass *pass, int batch) LINKED(finish_batch);
/* With `has_bias`, it also uses the bias's gradient. */
const float *gradient_of_batch(const Pass *pass, int batch, int has_bias) LINKED(gradient_of_batch);

#endif
