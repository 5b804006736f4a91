/*
 * A dense layer's gradient for one example is the outer product of its input and its sums' gradient.
 * DP-SGD keeps only those two.
 */
#ifndef EDGETRAIN_DENSE
#define EDGETRAIN_DENSE

#include "linkage.h"
#include "network.h"

typedef struct { float *x, *d; } Factors;       /* [batch][inputs] and [batch][units] */

/* Return 1 if a private pass stores the node's `Factors` instead of its gradients. */
int is_factored(const Network *net, const Node *node) LINKED(is_factored);
Factors factors_of(const Network *net, const Node *node) LINKED(factors_of);

#endif
