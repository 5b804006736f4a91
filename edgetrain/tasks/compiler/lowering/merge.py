"""Join rows of layers: add them, or concatenate their channels."""

from dataclasses import dataclass
from typing import Protocol

import tensorflow as tf

from edgetrain.tasks.compiler.lowering.ops import Tensor, concat


class Meeting(Protocol):
    """Joins several activations that may differ only in their channels."""

    def forward(self, activations: list[Tensor]) -> Tensor:
        """Return the joined activation."""
        ...

    def backward(self, d: Tensor) -> list[Tensor]:
        """Return the gradient of each activation, given that of the joined one."""
        ...


@dataclass
class SumMeeting:
    """a + b + ..."""

    count: int

    def forward(self, activations: list[Tensor]) -> Tensor:
        """See `Meeting`."""
        total = activations[0]
        for activation in activations[1:]:
            total = total + activation
        return total

    def backward(self, d: Tensor) -> list[Tensor]:
        """See `Meeting`."""
        return [d] * self.count


@dataclass
class ConcatMeeting:
    """Concatenates on the last axis; `widths` are the lengths there."""

    widths: tuple[int, ...]

    def forward(self, activations: list[Tensor]) -> Tensor:
        """See `Meeting`."""
        return concat(activations)

    def backward(self, d: Tensor) -> list[Tensor]:
        """See `Meeting`."""
        starts = [sum(self.widths[:i]) for i in range(len(self.widths))]
        shape = list(d.shape)
        return [
            tf.slice(d, [0] * (len(shape) - 1) + [start], [*shape[:-1], width])
            for start, width in zip(starts, self.widths, strict=True)
        ]
