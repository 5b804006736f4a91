"""Pooling operators that LiteRT lacks, and the gradients of all pooling operators.

`copying.py` copies a TensorFlow graph, and calls the functions in `REPLACEMENTS` in place of the operators of these
names. Each gets the original `operation` and its inputs in the new graph, and returns its outputs. Tensors are [batch,
*spatial axes, channels], and `d` is the gradient of the loss by the pooling's output.

`Windows.seen` returns one tensor for each element of the window, with that element's input at all positions. Each has
the shape of the pooling's output. `Windows.returned` is its transpose: it adds such tensors back to the positions from
which they were read.
"""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor
from edgetrain.tasks.compiler.differentiating.windows import Windows
from edgetrain.tasks.compiler.lowering.ops import SCALE

#: The lowest finite float32. A max pooling pads with it, so that the padding is never larger than a real input.
MIN_FLOAT: Final = float(np.finfo(np.float32).min)


def _max_pool(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    (x,) = inputs
    first, *others = _windows(operation, x.shape).seen(x, MIN_FLOAT)
    for other in others:
        first = tf.maximum(first, other)
    return [first]


def _max_pool_gradient(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Assign a window's gradient to the first of its largest numbers, as TensorFlow does."""
    # `x` is the pooling's input, and `largest` its output.
    x, largest, d = inputs
    windows = _windows(operation, x.shape)
    parts = list[Tensor]()
    # Once an element has taken a window's gradient, nothing is left for later equal ones. `SCALE` is so large that any
    # real difference from the maximum makes the relu 0.
    unassigned = d
    for seen in windows.seen(x, MIN_FLOAT):
        part = unassigned * tf.nn.relu(1.0 - (largest - seen) * SCALE)  # 1 where they are equal, else 0
        unassigned = unassigned - part
        parts.append(part)
    return [windows.returned(parts)]


def _average_pool(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    (x,) = inputs
    windows = _windows(operation, x.shape)
    # As in TensorFlow, padding does not count for the mean.
    return [tf.add_n(windows.seen(x)) / _count_inside(windows)]


def _average_pool_gradient(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    # The first input is only the shape of the pooling's input, which this operator's output has, too.
    _, d = inputs
    windows = _windows(operation, operation.outputs[0].shape)
    return [windows.returned([d / _count_inside(windows)] * len(windows.offsets))]


def _count_inside(windows: Windows) -> Tensor:
    """Return how many elements of the window are inside the tensor at each position."""
    return tf.add_n(windows.seen(tf.ones([1, *windows.source, 1])))


def _windows(operation: Operation, shape: Sequence[int]) -> Windows:
    """Return the operator's windows on a tensor of this shape. `[1:-1]` leaves out the batch and the channels."""
    return Windows.of(operation, shape[1:-1], operation.get_attr("ksize")[1:-1])


REPLACEMENTS: Final[Mapping[str, Replacement]] = {
    "MaxPool3D": _max_pool,
    "AvgPool3D": _average_pool,
    **dict.fromkeys(("MaxPoolGrad", "MaxPool3DGrad"), _max_pool_gradient),
    **dict.fromkeys(("AvgPoolGrad", "AvgPool3DGrad"), _average_pool_gradient),
}
