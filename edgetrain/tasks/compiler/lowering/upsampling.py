"""Nearest-neighbour upsampling: each pixel becomes a window of equal ones, whose gradients are added.

This is one *block* of a training program: a layer with a hand-written forward and backward pass. Blocks store a batch
of B images of H x W pixels and C channels as [H, W * B, C], in which the B examples of each pixel are adjacent.
"""

from dataclasses import dataclass

import numpy as np
import tensorflow as tf

from edgetrain.tasks.compiler.lowering.blocks import ImageShape
from edgetrain.tasks.compiler.lowering.ops import Tensor


@dataclass
class UpsampleBlock:
    """Enlarges [H, W * B, C] to [fh * H, fw * W * B, C].

    `shape` has the input's H, W, C and B. `height` and `width` are the factors fh and fw. The block has no weights:
    `weight_names` and the unused arguments exist for the protocol `Block`.
    """

    shape: ImageShape
    height: int
    width: int
    weight_names: tuple[str, ...] = ()

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:  # noqa: ARG002
        """Return the enlarged images. A product with ones repeats each pixel along two new axes."""
        s = self.shape
        ones = tf.constant(np.ones((1, self.height, 1, self.width, 1), np.float32))
        spread = tf.reshape(x, [s.height, 1, s.width, 1, s.batch * s.channels]) * ones
        return tf.reshape(spread, [s.height * self.height, s.width * self.width * s.batch, s.channels])

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:  # noqa: ARG002
        """Return the input's gradient [H, W * B, C], and an empty list for the gradients of weights.

        `d` is the output's gradient, which is summed over each pixel's window.
        """
        s = self.shape
        windows = tf.reshape(d, [s.height, self.height, s.width, self.width, s.batch * s.channels])
        return tf.reshape(tf.reduce_sum(windows, [1, 3]), s.rows), []
