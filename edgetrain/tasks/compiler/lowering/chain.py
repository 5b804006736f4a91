"""Sequences of blocks."""

from collections.abc import Sequence
from dataclasses import dataclass

from edgetrain.tasks.compiler.lowering.blocks import Block
from edgetrain.tasks.compiler.lowering.ops import Tensor


@dataclass
class Chain:
    """The lowered form of a row of layers. The `blocks` store intermediate results of a pass."""

    blocks: list[Block]

    @property
    def weight_names(self) -> list[str]:
        """Return the row's trainable weights, in order."""
        return [name for block in self.blocks for name in block.weight_names]

    def forward(self, x: Tensor, weights: Sequence[Tensor]) -> Tensor:
        """Return the last block's activation."""
        a = x
        for block, own in self._with_weights(weights):
            a = block.forward(a, own)
        return a

    def backward(self, d: Tensor, weights: Sequence[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Return the gradients of x (None unless `need_input`) and of all weights,
        given that of the last activation.
        """
        gradients: list[list[Tensor]] = []
        pairs = list(self._with_weights(weights))
        for position, (block, own) in reversed(list(enumerate(pairs))):
            needed = need_input or any(earlier.weight_names for earlier, _ in pairs[:position])
            d, mine = block.backward(d, own, need_input=needed)
            gradients.insert(0, mine)
            if not needed:
                break
        return (d if need_input else None), [gradient for group in gradients for gradient in group]

    def _with_weights(self, weights: Sequence[Tensor]) -> list[tuple[Block, list[Tensor]]]:
        pairs = []
        position = 0
        for block in self.blocks:
            count = len(block.weight_names)
            pairs.append((block, list(weights[position : position + count])))
            position += count
        return pairs
