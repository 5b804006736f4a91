/* The losses of a network. `edgetrain/tasks/compiler/lowering/losses.py` has the same equations for LiteRT. */
#ifndef EDGETRAIN_LOSSES
#define EDGETRAIN_LOSSES

#include "linkage.h"
#include "network.h"

/*
 * Return the mean loss of the last node's results, and write `net->rate` times its gradient to that node.
 * A private pass gets the sum instead, so that no example's gradient depends on the number of the others.
 */
double mean_loss(Network *net, Node *last, int batch) LINKED(mean_loss);

#endif
