/* Max-pooling of one image, for the steps that pool their own results. */
#ifndef EDGETRAIN_POOLING
#define EDGETRAIN_POOLING

#include "linkage.h"
#include "network.h"

/*
 * Write each window's maximum to y, and to `chosen` the bits of its index in the window.
 * Of equal maxima the first is chosen.
 */
void pool_highest(Window window, Shape in, Shape out, const float *x, float *y, float *chosen) LINKED(pool_highest);
/* Give each window's gradient to its chosen element. */
void unpool_highest(Window window, Shape in, Shape out, const float *due, const float *chosen, Due dx)
    LINKED(unpool_highest);

#endif
