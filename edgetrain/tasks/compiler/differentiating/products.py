"""Replace matrix products and convolutions with computed weights, and their gradients, by fast operators.

Weights are *computed* if they are not constants of the program, as is the case for those that are trained. LiteRT's
fast kernels do not support convolutions and fully connected layers with such weights, but are fast at BATCH_MATMUL. So
a convolution becomes one product with the elements of its window (im2col). Layers with constant weights, such as frozen
ones, keep Keras's operators.

`network.py` uses `REPLACEMENTS` while it copies a traced training step (`copying.py`). A replacement gets the original
`operation` and its `inputs` in the new graph, and returns the outputs. `again` copies the operation unchanged.

Channels are the last axis. An *element* is one place within the filters' window, and a *position* is one place of the
window on the input. `Windows.stops` has the number of positions along each axis, and `Windows.seen` returns what each
element reads at all positions. `concat` joins tensors on the last axis. `d` is the gradient of the loss with respect to
an operator's output.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from math import prod
from typing import Final

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor, again
from edgetrain.tasks.compiler.differentiating.windows import Windows
from edgetrain.tasks.compiler.lowering.ops import concat

#: TensorFlow's operators for the gradient of a convolution with respect to its input.
OF_INPUT: Final = ("Conv2DBackpropInput", "Conv3DBackpropInputV2")


def product(a: Tensor, b: Tensor, *, transpose_a: bool = False, transpose_b: bool = False) -> Tensor:
    """Return the product of two matrices; in rank 3, so that the converter emits BATCH_MATMUL."""
    left, right = (tf.reshape(matrix, [1, *matrix.shape]) for matrix in (a, b))
    joined = tf.raw_ops.BatchMatMulV2(x=left, y=right, adj_x=transpose_a, adj_y=transpose_b)
    return tf.reshape(joined, joined.shape[1:])


def is_constant(tensor: Tensor) -> bool:
    """Return whether a tensor's value is known when the graph is built."""
    return tf.get_static_value(tensor) is not None


def _matmul(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Replace MatMul, unless its second factor, the weights of a dense layer, is constant."""
    a, b = inputs
    if is_constant(b):
        return again(operation, inputs)
    transposes = {name: operation.get_attr(name) for name in ("transpose_a", "transpose_b")}
    return [product(a, b, **transposes)]


def _convolution(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Replace Conv2D or Conv3D by one matrix product for each group of channels, unless the filters are constant."""
    x, filters = inputs
    if is_constant(filters):
        return again(operation, inputs)
    windows = Windows.of(operation, x.shape[1:-1], filters.shape[:-2])
    # For each group of channels: windows [batch * positions, elements * channels] times filters [elements * channels,
    # outputs]. `filters` is [*window, channels of a group, outputs of all groups].
    answers = [
        product(rows_of(concat(windows.seen(part))), rows_of(group_filters))
        for part, group_filters in _groups(x, filters, filters.shape[-2])
    ]
    return [tf.reshape(concat(answers), [x.shape[0], *windows.stops, filters.shape[-1]])]


def _gradient_of_filters(operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
    """Replace the gradient of a convolution with respect to its filters. The unused input is the filters' shape."""
    x, _, d = inputs
    shape = operation.outputs[0].shape
    windows = Windows.of(operation, x.shape[1:-1], shape[:-2])
    # For each group: the transposed windows [elements * channels, batch * positions] times `d` as rows.
    gradients = [
        product(rows_of(concat(windows.seen(part))), rows_of(group_d), transpose_a=True)
        for part, group_d in _groups(x, d, shape[-2])
    ]
    return [tf.reshape(concat(gradients), shape)]


def _gradient_of_input(operation: Operation, inputs: Sequence[Tensor], *, pads: bool = False) -> Sequence[Tensor]:
    """Replace the gradient of a convolution with respect to its input. The unused input is that input's shape.

    A stride can leave places of the input that no window reads, and their gradient is zero. These zeros are constants
    in the file, or with `pads` an operator adds them.
    """
    _, filters, d = inputs
    # `size` is the window's shape, and `channels` the number of input channels of one group.
    *size, channels, _ = filters.shape
    shape = operation.outputs[0].shape
    windows = Windows.of(operation, shape[1:-1], size)
    groups = shape[-1] // channels
    gradients = list[Tensor]()
    for group_d, weights in zip(tf.split(d, groups, -1), tf.split(filters, groups, -1), strict=True):
        # This is the gradient of the windows, [batch, *positions, elements * channels]. `returned` adds each element's
        # part to the place of the input from which it was read.
        seen = tf.reshape(
            product(rows_of(group_d), rows_of(weights), transpose_b=True), [*d.shape[:-1], prod(size) * channels]
        )
        gradients.append(windows.returned(tf.split(seen, prod(size), -1), pads=pads))
    return [concat(gradients)]


def rows_of(x: Tensor) -> Tensor:
    """Return a tensor as a matrix, with its last axis as the columns."""
    return tf.reshape(x, [-1, x.shape[-1]])


def _groups(x: Tensor, other: Tensor, channels: int) -> list[tuple[Tensor, Tensor]]:
    """Split `x` into groups of `channels` channels, and pair each with its part of `other`'s last axis.

    In a grouped convolution, each group of input channels has its own output channels. An ordinary convolution has one
    group.
    """
    groups = x.shape[-1] // channels
    if groups == 1:
        return [(x, other)]
    return list(zip(tf.split(x, groups, -1), tf.split(other, groups, -1), strict=True))


#: The type of a TensorFlow operator -> its replacement.
REPLACEMENTS: Final[Mapping[str, Replacement]] = {
    "MatMul": _matmul,
    **dict.fromkeys(("Conv2D", "Conv3D"), _convolution),
    **dict.fromkeys(("Conv2DBackpropFilter", "Conv3DBackpropFilterV2"), _gradient_of_filters),
    **dict.fromkeys(OF_INPUT, _gradient_of_input),
}
#: Deep networks use these instead. Their files would otherwise consist mostly of the zeros between the places that a
#: stride reads.
WITH_PADS: Final[Mapping[str, Replacement]] = dict.fromkeys(OF_INPUT, partial(_gradient_of_input, pads=True))
