"""Blocks: pieces of a model with a forward and a backward pass."""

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
        return [self.height, self.width * self.batch, self.channels]


class Block(Protocol):
    """One step of a chain. `weights` are this block's own, kernel and bias."""

    @property
    def weight_names(self) -> tuple[str, ...]:
        """Return the names of this block's weights, `layer/kernel` and `layer/bias`."""
        ...

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:
        """Return the activation, and store what `backward` needs."""
        ...

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Return the gradients of the input (None unless `need_input`) and of the weights,
        given that of the activation.
        """
        ...


@dataclass
class RowsBlock:
    """Converts the input into rows: [batch, height, width, channels] -> [height, width * batch, channels].
    Its gradient is not needed.
    """

    shape: ImageShape
    weight_names: tuple[str, ...] = ()

    def forward(self, x: Tensor, weights: list[Tensor]) -> Tensor:  # noqa: ARG002
        """See `Block`."""
        return tf.reshape(tf.transpose(x, [1, 2, 0, 3]), self.shape.rows)

    def backward(self, d: Tensor, weights: list[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:  # noqa: ARG002
        """See `Block`."""
        return None, []
