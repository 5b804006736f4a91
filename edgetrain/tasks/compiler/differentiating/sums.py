"""Sums of tensors with a number of axes that LiteRT's fast kernels or its converter do not support."""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor, again

MAX_AXES: Final = 6
SEQUENCE_AXES: Final = 3


def _sum(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Drop axes of length 1, which the gradient of a repetition has in large numbers."""
    x, axes = inputs
    if len(x.shape) <= MAX_AXES:
        return again(operation, inputs)
    summed = {int(axis) % len(x.shape) for axis in np.ravel(tf.get_static_value(axes))}
    kept = [axis for axis, extent in enumerate(x.shape) if extent > 1]
    smaller = tf.reshape(x, [x.shape[axis] for axis in kept])
    total = tf.reduce_sum(smaller, [place for place, axis in enumerate(kept) if axis in summed])
    return [tf.reshape(total, operation.outputs[0].shape)]


def _add_bias(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Replace a bias along the steps of a sequence. Keras makes one of any sum of two tensors of the shape [1, steps, 1]."""
    x, bias = inputs
    if len(x.shape) != SEQUENCE_AXES or operation.get_attr("data_format") != b"NCHW":
        return again(operation, inputs)
    return [x + tf.reshape(bias, [-1, 1])]


REPLACEMENTS: Final[Mapping[str, Replacement]] = {"Sum": _sum, "BiasAdd": _add_bias}
