"""A lowered model: the chains of blocks for its rows of layers, its loss, and the backward pass through all of them.

`walk.lower` makes one from a Keras model, and `exporting` traces its methods into a program's signatures.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import reduce
from operator import add

import tensorflow as tf

from edgetrain.tasks.compiler.lowering.blocks import ImageShape
from edgetrain.tasks.compiler.lowering.chain import Chain
from edgetrain.tasks.compiler.lowering.losses import Loss
from edgetrain.tasks.compiler.lowering.ops import Tensor
from edgetrain.tasks.compiler.lowering.rows import INPUT


@dataclass
class Part:
    """One lowered row of layers: `chain` is applied to the sum of the outputs of its `sources`.

    A source is the number of an earlier part, or `INPUT`.
    """

    sources: tuple[int, ...]
    chain: Chain


@dataclass
class LoweredNetwork:
    """Parts for a fixed batch size, each after its sources; the input is [batch, ...], in its original layout.

    The parts store intermediate results of a pass: create a new network for each traced function.
    """

    parts: list[Part]
    loss: Loss
    #: The shape of the output, unless it is a vector.
    image: ImageShape | None = None

    @property
    def weight_names(self) -> list[str]:
        """Return the model's trainable weights, in order."""
        return [name for part in self.parts for name in part.chain.weight_names]

    def forward(self, x: Tensor, weights: Sequence[Tensor]) -> Tensor:
        """Return the model's output for x [batch, ...], the same as Keras's."""
        answer = self._forward(x, weights)
        image = self.image
        if image is None:
            return answer
        by_place = tf.reshape(answer, [image.height, image.width, image.batch, image.channels])
        return tf.transpose(by_place, [2, 0, 1, 3])

    def _forward(self, x: Tensor, weights: Sequence[Tensor]) -> Tensor:
        """Return the last block's activation."""
        activations: list[Tensor] = []
        for part, part_weights in zip(self.parts, self._split_weights(weights), strict=True):
            inputs = [x if source == INPUT else activations[source] for source in part.sources]
            activations.append(part.chain.forward(reduce(add, inputs), part_weights))
        return activations[-1]

    def backward(self, d: Tensor, weights: Sequence[Tensor]) -> list[Tensor]:
        """Return the gradients of all weights, given that of the last block's output."""
        learns: list[bool] = []  # whether there is a weight in a part or before it
        for part in self.parts:
            learns.append(bool(part.chain.weight_names) or any(s != INPUT and learns[s] for s in part.sources))
        output_gradients: dict[int, Tensor] = {len(self.parts) - 1: d}
        gradients: list[list[Tensor]] = []
        part_weights = self._split_weights(weights)
        for number in reversed(range(len(self.parts))):
            if not learns[number]:
                continue
            part = self.parts[number]
            learning_sources = [source for source in part.sources if source != INPUT and learns[source]]
            input_gradient, part_gradients = part.chain.backward(
                output_gradients.pop(number), part_weights[number], need_input=bool(learning_sources)
            )
            gradients.insert(0, part_gradients)
            for source in learning_sources:
                # A part whose output is used several times gets the sum of the gradients.
                output_gradients[source] = (
                    output_gradients[source] + input_gradient if source in output_gradients else input_gradient
                )
        return [gradient for group in gradients for gradient in group]

    def loss_and_gradients(
        self, x: Tensor, y: Tensor, mask: Tensor, learning_rate: Tensor, weights: Sequence[Tensor]
    ) -> tuple[Tensor, list[Tensor]]:
        """Return the masked mean of the loss, and learning_rate * its gradient for each weight."""
        loss, d = self.loss(self._forward(x, weights), y, mask, learning_rate)
        return loss, self.backward(d, weights)

    def _split_weights(self, weights: Sequence[Tensor]) -> list[list[Tensor]]:
        """Return the weights of each part."""
        by_part = []
        position = 0
        for part in self.parts:
            count = len(part.chain.weight_names)
            by_part.append(list(weights[position : position + count]))
            position += count
        return by_part
