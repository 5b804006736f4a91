/*
 * What happens to gradients. A layer hands over each block of a gradient while it is in the cache,
 * after its last use of those weights.
 */
#ifndef EDGETRAIN_UPDATES
#define EDGETRAIN_UPDATES

#include "linkage.h"
#include "network.h"
#include "pieces.h"

static inline int has_penalty(const Weight *weight) { return weight->l1 != 0 || weight->l2 != 0; }

/* Use `count` numbers of a weight's gradient, from `begin` on, as the pass's mode says. `change` may be overwritten. */
void commit(const Network *net, int weight, long begin, long count, float *change) LINKED(commit);
/* The same for a whole gradient, which is the sum of the terms of `pieces` pieces, on the network's threads. */
void commit_terms(const Pass *pass, int weight, Terms terms, long pieces) LINKED(commit_terms);
/* Return where a layer may write a weight's gradient itself; `at` is 0 if it must call `commit`. */
Due destination(const Network *net, int weight) LINKED(destination);
/* Use the amount by which a statistic falls in this pass. */
void commit_statistic(const Network *net, int weight, const float *decrease) LINKED(commit_statistic);
/* Change numbers of a weight by the rule, for a gradient that is not clipped. */
void update(const Rule *rule, const Weight *weight, long begin, long count, const float *gradient) LINKED(update);
/* Change all weights by the rule, for the stored gradients. */
void update_all(Network *net) LINKED(update_all);

#endif
