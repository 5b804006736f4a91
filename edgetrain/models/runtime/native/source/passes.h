/* A forward and a backward pass, for the functions that Python calls. */
#ifndef EDGETRAIN_PASSES
#define EDGETRAIN_PASSES

#include "linkage.h"
#include "network.h"

/*
 * Return the mean loss of `batch` examples from `net->first` on.
 * Use `net->rate` times its gradients as `net->mode` says.
 */
double learn(Network *net, int batch) LINKED(learn);

#endif
