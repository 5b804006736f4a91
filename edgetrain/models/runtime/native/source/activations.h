/* A step's activation, applied in place while its result is in the cache. */
#ifndef EDGETRAIN_ACTIVATIONS
#define EDGETRAIN_ACTIVATIONS

#include "functions.h"
#include "linkage.h"
#include "network.h"
#include "vectors.h"

/* Return 1 if the activation's derivative does not follow from its result, so that `activate` stores it in `slopes`. */
static inline int is_curved(const Step *s) { return s->activation > RELU; }

/* Return the gradient before a ReLU with the result y, given the one after it. */
INLINE vf before_ramp(vf due, vf y, float leak, float cap) { return pick(y > ZERO, kept(y < cap, due), due * leak); }

/* Write the activation of x to `count` numbers of the node's result, from `begin` on. x may be those numbers. */
void activate(const Network *net, const Node *node, const float *x, long begin, long count) LINKED(activate);
/* Multiply the same numbers of the node's gradient by the activation's derivative. */
void deactivate(const Node *node, long begin, long count) LINKED(deactivate);

#endif
