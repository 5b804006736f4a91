"""Replace depthwise convolutions whose weights are not constant, and their gradients, by elementwise operators.

Such a convolution is a sum over the elements of its window, each multiplied by a weight. Written out, this takes a few
operators for each element. A deep network needs fewer, so with `by_rows` the elements of a window's row are first put
side by side as channels, and the operators are needed only once for each row. `d` is the gradient with respect to the
convolution's output.

`Windows.seen` returns, for each element of a window, the tensor [batch, height, width, channels] that this element
reads at all output positions. The window is split in two: `row` gathers the elements that become channels, and
`windows` slides over that result. Without `by_rows`, `row` has one element and changes nothing (`is_pointwise`).
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor, again
from edgetrain.tasks.compiler.differentiating.products import is_constant, rows_of
from edgetrain.tasks.compiler.differentiating.windows import Windows
from edgetrain.tasks.compiler.lowering.ops import concat


@dataclass(frozen=True)
class Depthwise:
    """Writes out TensorFlow's operators, `by_rows` or element by element."""

    by_rows: bool = False

    @property
    def replacements(self) -> Mapping[str, Replacement]:
        """Return the replacements of the convolution and of its two gradients."""
        return {
            "DepthwiseConv2dNative": self._forward,
            "DepthwiseConv2dNativeBackpropFilter": self._gradient_of_filters,
            "DepthwiseConv2dNativeBackpropInput": self._gradient_of_input,
        }

    def _forward(self, operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
        x, filters = inputs
        if is_constant(filters):
            # This keeps TensorFlow's own operator.
            return again(operation, inputs)
        row, windows = self._windows(operation, x.shape, filters.shape)
        # The filters are [kh, kw, channels, multiplier]; let C be channels * multiplier. By rows, `seen` has kh tensors
        # [batch, height, width, kw * C]; otherwise kh * kw tensors with C channels. `numbers` has a vector of weights
        # for each.
        seen = windows.seen(concat(row.seen(_spread(x, filters.shape[-1]))))
        numbers = tf.unstack(tf.reshape(filters, [len(seen), -1]))
        total = sum(part * factor for part, factor in zip(seen[1:], numbers[1:], strict=True)) + seen[0] * numbers[0]
        if row.is_pointwise:
            return [total]
        shape = operation.outputs[0].shape
        # The kw elements of a row are still side by side as channels, and are added here.
        return [tf.reshape(tf.reduce_sum(tf.reshape(total, [-1, len(row.offsets), shape[-1]]), 1), shape)]

    def _gradient_of_filters(self, operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
        x, _, d = inputs
        shape = operation.outputs[0].shape
        row, windows = self._windows(operation, x.shape, shape)
        seen = windows.seen(concat(row.seen(_spread(x, shape[-1]))))
        # A weight's gradient is the sum, over examples and positions, of what it has multiplied times `d`. `d` is
        # repeated to match the elements that lie side by side.
        d = concat([d] * len(row.offsets))
        return [tf.reshape(tf.stack([tf.reduce_sum(rows_of(part * d), 0) for part in seen]), shape)]

    def _gradient_of_input(self, operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
        _, filters, d = inputs
        shape = operation.outputs[0].shape
        row, windows = self._windows(operation, shape, filters.shape)
        numbers = tf.unstack(tf.reshape(filters, [len(windows.offsets), -1]))
        d = concat([d] * len(row.offsets))
        # `returned` is the transpose of `seen`, so the steps of `_forward` are undone in reverse order.
        gradient = windows.returned([d * factor for factor in numbers])
        if not row.is_pointwise:
            gradient = row.returned(tf.split(gradient, len(row.offsets), -1))
        if filters.shape[-1] == 1:
            return [gradient]
        # With a multiplier, `_spread` has repeated each channel, so the gradients of its repeats are added.
        return [tf.reduce_sum(tf.reshape(gradient, [*shape, filters.shape[-1]]), -1)]

    def _windows(self, operation: Operation, source: Sequence[int], filters: Sequence[int]) -> tuple[Windows, Windows]:
        """Return the windows whose elements become channels, and the windows on their result."""
        whole = Windows.of(operation, source[1:-1], filters[:-2])
        if not self.by_rows:
            return whole.along(None), whole
        # Axis 1 is the width, and axis 0 the height. `stops` are the extents of the tensor that `row` yields.
        row = whole.along(1)
        return row, replace(whole, source=row.stops).along(0)


def _spread(x: Tensor, times: int) -> Tensor:
    """Repeat each channel."""
    return x if times == 1 else tf.repeat(x, times, -1)
