"""The interface of blocks, which are the pieces of a lowered model, and the layout in which they store images.

A block stands for one Keras layer, or for a few that are computed together. It has a forward pass, and a backward pass
that is written by hand.

To *lower* a model is to rewrite it, with its gradients, in operators that LiteRT runs fast (see the package's
docstring). `walk.py` chooses the blocks for a model's layers, and a `Chain` runs them one after the other. The blocks'
methods run while the training program is traced, so they build a graph, and compute nothing. A block's *activation* is
its output.

Images are stored in the *layout of rows*, [height, width * batch, channels]. A vertical shift is then a slice of axis
0, and a horizontal one a slice of axis 1 by `batch`, which lets a convolution be written as matrix products.
"""

from dataclasses import dataclass
from typing import Protocol

import tensorflow as tf

from edgetrain.tasks.compiler.lowering.ops import Tensor


@dataclass(frozen=True)
class ImageShape:
    """Height, width and channels of an activation; `batch` examples are stored as [height, width * batch, channels]."""

    height: int
    width: int
    channels: int
    batch: int

    @property
    def rows(self) -> list[int]:
        """Return the shape in which a batch of such images is stored."""
        return [self.height, self.width * self.batch, self.channels]


class Block(Protocol):
    """One step of a chain.

    `weights` has the block's own weights in the order of `weight_names`, and `backward` returns their gradients in the
    same order. Call `forward` before `backward`.
    """

    @property
    def weight_names(self) -> tuple[str, ...]:
        """Return the names of this block's weights, `layer/kernel` and `layer/bias`."""
        ...

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:
        """Return the activation, and store what `backward` needs."""
        ...

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Return the gradients of the input and of the weights, given `d`.

        `d` is the gradient of the loss with respect to the activation.
        The input's gradient may be None unless `need_input` is set.
        """
        ...


@dataclass
class RowsBlock:
    """Converts the model's input from [batch, height, width, channels] to [height, width * batch, channels].

    The input needs no gradient.
    """

    shape: ImageShape
    weight_names: tuple[str, ...] = ()

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:  # noqa: ARG002
        """Return the input in the layout of rows, in which the examples of one pixel are next to each other."""
        return tf.reshape(tf.transpose(x, [1, 2, 0, 3]), self.shape.rows)

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:  # noqa: ARG002
        """Return no gradients: the input needs none, and the block has no weights."""
        return None, []
