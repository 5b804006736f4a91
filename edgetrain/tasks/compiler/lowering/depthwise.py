"""Depthwise convolution with stride 1: each channel is convolved separately, tap by tap."""

from dataclasses import dataclass, field

import tensorflow as tf

from edgetrain.tasks.compiler.lowering.convolution import Kernel
from edgetrain.tasks.compiler.lowering.ops import Tensor, concat, positive, relu, window


@dataclass
class DepthwiseBlock:
    """out = sum over the kernel's positions (i, j) of x, shifted by them, times k[i, j]; k [kh, kw, channels, 1]."""

    weight_names: tuple[str, ...]
    kernel: Kernel
    relu: bool
    saved: dict[str, Tensor] = field(default_factory=dict)

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:
        """See `Block`."""
        k, total = self.kernel, None
        for i, j in self._places():
            part = self._shifted(x, i - k.top, j - k.left) * self._tap(weights[0], i, j)
            total = part if total is None else total + part
        if len(weights) > 1:
            total = total + weights[1]
        a = relu(total, of_sum=len(self._places()) > 1 or len(weights) > 1) if self.relu else total
        self.saved = {"x": x, "a": a}
        return a

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Return the gradients: dk[i, j] = sum of d times x, shifted; dx = sum of d, shifted back, times k[i, j]."""
        k, source = self.kernel, self.kernel.source
        if self.relu:
            d = d * positive(self.saved["a"])
        taps = [
            tf.reduce_sum(d * self._shifted(self.saved["x"], i - k.top, j - k.left), [0, 1]) for i, j in self._places()
        ]
        rows = [tf.reshape(tap, [1, source.channels]) for tap in taps]
        gradients = [
            tf.reshape(concat(rows, 0), weights[0].shape),
            *([tf.reduce_sum(d, [0, 1])] if len(weights) > 1 else []),
        ]
        if not need_input:
            return None, gradients
        total = None
        for i, j in self._places():
            back = window(
                window(d, 0, k.top - i, source.height), 1, (k.left - j) * source.batch, source.width * source.batch
            )
            part = back * self._tap(weights[0], i, j)
            total = part if total is None else total + part
        return total, gradients

    def _places(self) -> list[tuple[int, int]]:
        return [(i, j) for i in range(self.kernel.height) for j in range(self.kernel.width)]

    def _shifted(self, x: Tensor, down: int, right: int) -> Tensor:
        out = self.kernel.out
        return window(window(x, 0, down, out.height), 1, right * out.batch, out.width * out.batch)

    def _tap(self, kernel: Tensor, i: int, j: int) -> Tensor:
        return tf.reshape(tf.slice(kernel, [i, j, 0, 0], [1, 1, *kernel.shape[2:]]), [1, 1, -1])
