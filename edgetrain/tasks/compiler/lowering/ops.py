"""The few operators that all blocks are built from.

Each is written in the form for which the converter emits something that XNNPACK, LiteRT's fast backend, supports. The
obvious form often gives an operator that runs ten times slower.

A *block* is one layer's forward and backward pass, written in TensorFlow's operators (see this package's
`__init__.py`). The *converter* turns them into a `.tflite` file, whose operators are written in capitals here. It also
rewrites the graph, and *fuses* an activation into the operator before it. Many detours below only steer these rewrites.
All shapes are fixed when the program is built.
"""

from collections.abc import Sequence
from typing import Any

import tensorflow as tf

Tensor = Any

#: Filters before a max-pool are scaled by this power of two (exactly),
#: so that exp(z - max) is 1 at the maximum and 0 elsewhere: a mask computed by two cheap operators.
#: This is valid for |z| below 2^67; values closer than 2^-53 count as ties.
SCALE = 2.0**60
#: The most parts that XNNPACK concatenates at once.
CONCATENATED_AT_ONCE = 5
RANK_OF_MATRIX = 2


def matmul(a: Tensor, b: Tensor, *, adjoint_a: bool = False, adjoint_b: bool = False) -> Tensor:
    """Return the matrix product of a and b as a BATCH_MATMUL. `adjoint_a` and `adjoint_b` transpose an operand.

    `tf.matmul` in two dimensions with a transposed operand would become FULLY_CONNECTED, which XNNPACK does not support
    with computed weights. The same would happen if b has a single row or column, so that product is computed in rank 3.
    """
    if len(b.shape) == RANK_OF_MATRIX and 1 in b.shape and not adjoint_b:
        if not adjoint_a:
            return matmul_apart(a, b)
        product = matmul(tf.reshape(a, [1, *a.shape]), tf.reshape(b, [1, *b.shape]), adjoint_a=True)
        return tf.reshape(product, product.shape[1:])
    return tf.raw_ops.BatchMatMulV2(x=a, y=b, adj_x=adjoint_a, adj_y=adjoint_b)


def matmul_apart(a: Tensor, b: Tensor) -> Tensor:
    """Return the product of a [..., k] and b [k, n], both in rank 3.

    If b is a transposed matrix, or a was reshaped from [1, m, k], the converter would emit FULLY_CONNECTED for a plain
    `matmul`. The reshapes may copy their operands, so do not use this for large ones if a plain product works.
    """
    product = matmul(tf.reshape(a, [1, -1, a.shape[-1]]), tf.reshape(b, [1, *b.shape]))
    return tf.reshape(product, [*a.shape[:-1], b.shape[-1]])


def matmul_transposed(a: Tensor, b: Tensor) -> Tensor:
    """Return the product of a [..., k] and the transpose of b [n, k].

    It is computed in rank 3, so that the converter emits BATCH_MATMUL.
    """
    product = matmul(tf.reshape(a, [1, -1, a.shape[-1]]), tf.reshape(b, [1, *b.shape]), adjoint_b=True)
    return tf.reshape(product, [*a.shape[:-1], b.shape[0]])


def relu(t: Tensor, *, of_sum: bool) -> Tensor:
    """Return max(t, 0). `of_sum` says that t is the result of an addition, into which the converter fuses the relu.

    The converter would also fuse it into BATCH_MATMUL, which does not support it, so the relu would be lost.
    Therefore a product is doubled before and halved after, which is exact.
    """
    return tf.nn.relu(t) if of_sum else tf.nn.relu(t * 2.0) * 0.5


def positive(a: Tensor) -> Tensor:
    """Return 1 where a > 0, else 0, without a comparison. `a` must not be negative.

    It is scaled up and clamped, and the clamp is fused into the product. This is valid for a above 2^-120; a product
    that overflows is clamped as well.
    """
    # The lower bound is never reached. It is -1 because LiteRT has a fusable activation for exactly the range -1 to 1.
    return tf.minimum(tf.maximum(a * SCALE**2, -1.0), 1.0)


def concat(parts: Sequence[Tensor], axis: int = -1) -> Tensor:
    """Concatenate on an axis, at most five tensors at a time."""
    joined = list(parts)
    while len(joined) > 1:
        groups = [joined[i : i + CONCATENATED_AT_ONCE] for i in range(0, len(joined), CONCATENATED_AT_ONCE)]
        joined = [tf.concat(group, axis) if len(group) > 1 else group[0] for group in groups]
    return joined[0]


def window(t: Tensor, axis: int, begin: int, length: int, channels: tuple[int, int] | None = None) -> Tensor:
    """Return `length` positions of `t` along `axis`, from `begin` on. Positions outside `t` are zero.

    If `channels` is given as (first, count), only these channels are returned.
    """
    extent = t.shape[axis]
    # A window that lies wholly outside `t` is moved to its edge, where the slice is empty instead of negative.
    begin = min(max(begin, -length), extent)
    low = max(begin, 0)
    high = min(begin + length, extent)
    starts = [0] * len(t.shape)
    sizes = list(t.shape)
    starts[axis] = low
    sizes[axis] = high - low
    if channels is not None:
        starts[-1], sizes[-1] = channels
    part = t if sizes == list(t.shape) else tf.slice(t, starts, sizes)  # one copy, whatever is cut
    before = low - begin
    after = begin + length - high
    if not (before or after):
        return part
    pads = [[0, 0] for _ in t.shape]
    pads[axis] = [before, after]
    return tf.pad(part, pads)


def shift_concat(t: Tensor, axis: int, begins: Sequence[int], length: int) -> Tensor:
    """Return the windows of `t` along `axis` that start at `begins`, concatenated on the last axis, the channels.

    The result has `length` positions on `axis`, and `len(begins)` times the channels. A convolution uses this to put a
    pixel's neighbours along one axis next to each other, so that a matrix product can apply the kernel.
    """
    # `low` and `high` enclose all the windows and the tensor itself.
    low = min(*begins, 0)
    high = max(max(begins) + length, t.shape[axis])
    padded = window(t, axis, low, high - low)  # padded once, then only sliced
    return concat([window(padded, axis, begin - low, length) for begin in begins])


def shift_sum(t: Tensor, axis: int, begins: Sequence[int], length: int, channels: int) -> Tensor:
    """Return the sum of the groups of `t`'s channels, with group i taken from the window that starts at `begins[i]`.

    `t` has `len(begins)` groups of `channels` each. A convolution uses this after its matrix product, to add up what
    the kernel's rows or columns contribute to each pixel.
    """
    order = sorted(range(len(begins)), key=lambda i: abs(begins[i]))  # an unpadded window first
    total = None
    for i in order:
        group = window(t, axis, begins[i], length, (i * channels, channels))
        total = group if total is None else total + group
    return total
