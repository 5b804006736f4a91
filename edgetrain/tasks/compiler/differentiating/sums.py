"""Sums over tensors with more axes than LiteRT's fast kernels support."""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor, again

MAX_AXES: Final = 6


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


REPLACEMENTS: Final[Mapping[str, Replacement]] = {"Sum": _sum}
