"""A chain: the blocks of Keras layers that run one after the other, without branches.

To *lower* a model is to rewrite it as the TensorFlow operations of a training program, with a backward pass that is
written by hand. A *block* is the lowered form of one layer, or of a few that are computed together. Its *activation* is
its output.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from edgetrain.tasks.compiler.lowering.blocks import Block
from edgetrain.tasks.compiler.lowering.ops import Tensor


@dataclass
class Chain:
    """The lowered form of a sequence of layers.

    Each block keeps from `forward` what its `backward` needs, so `backward` has to follow the `forward` of the same
    batch. Both take the `weights` of all blocks as one list, in the order of `weight_names`. The weights' gradients
    have the same order.
    """

    blocks: list[Block]

    @property
    def weight_names(self) -> list[str]:
        """Return the names of all blocks' trainable weights, in order."""
        return [name for block in self.blocks for name in block.weight_names]

    def forward(self, x: Tensor, weights: Sequence[Tensor]) -> Tensor:
        """Return the last block's activation."""
        a = x
        for block, block_weights in self._with_weights(weights):
            a = block.forward(a, block_weights)
        return a

    def backward(self, d: Tensor, weights: Sequence[Tensor], *, need_input: bool) -> tuple[Tensor | None, list[Tensor]]:
        """Return the gradients of x and of all weights, given `d`, the gradient of the last activation.

        Without `need_input`, the first is None, and the pass stops at the first block that has weights.
        """
        gradients: list[list[Tensor]] = []
        pairs = list(self._with_weights(weights))
        for position, (block, block_weights) in reversed(list(enumerate(pairs))):
            is_input_needed = need_input or any(earlier.weight_names for earlier, _ in pairs[:position])
            d, block_gradients = block.backward(d, block_weights, need_input=is_input_needed)
            gradients.insert(0, block_gradients)
            if not is_input_needed:
                break
        return (d if need_input else None), [gradient for group in gradients for gradient in group]

    def _with_weights(self, weights: Sequence[Tensor]) -> list[tuple[Block, list[Tensor]]]:
        """Return each block with its part of the chain's `weights`."""
        pairs = []
        position = 0
        for block in self.blocks:
            count = len(block.weight_names)
            pairs.append((block, list(weights[position : position + count])))
            position += count
        return pairs
