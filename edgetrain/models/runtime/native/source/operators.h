/* The operators of a network's steps. */
#ifndef EDGETRAIN_OPERATORS
#define EDGETRAIN_OPERATORS

#include "linkage.h"
#include "network.h"

#define DECLARE(name) extern const Operator name LINKED(name)
DECLARE(convolution_operator);
DECLARE(winograd_operator);
DECLARE(depthwise_operator);
DECLARE(dense_operator);
DECLARE(pooling_operator);
DECLARE(single_operator);
DECLARE(combining_operator);
DECLARE(dropout_operator);
DECLARE(upsampling_operator);
DECLARE(concatenate_operator);
DECLARE(crop_operator);
DECLARE(parameter_operator);
DECLARE(constant_operator);
DECLARE(batch_norm_operator);
DECLARE(group_norm_operator);
DECLARE(layer_norm_operator);
DECLARE(attention_operator);
DECLARE(embedding_operator);
DECLARE(recurrent_operator);
#undef DECLARE

/* Return 1 if `winograd_operator` computes a convolution with less work than `convolution_operator`. */
int is_tiled(const Step *s, int batch) LINKED(is_tiled);

#endif
