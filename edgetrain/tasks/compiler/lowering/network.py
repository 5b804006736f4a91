"""A lowered model: the chains of blocks for its rows of layers, its loss, and the backward pass through all of them.

`walk.lower` makes one from a Keras model, and `exporting` traces its methods into a program's signatures.

To *lower* a model is to rewrite it in operators that LiteRT runs fast, with a backward pass that is written by hand. A
*row* is a sequence of layers without branches (`rows.py`). A *block* is the lowered form of one layer or a few, and a
`Chain` has the blocks of one row. Rows are joined only by addition, as in a residual network. `weights` is always a
flat list in the order of `weight_names`, and `d` is the gradient with respect to an output.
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
    """A model's parts for a fixed batch size, each after its sources. The last part gives the output.

    The input is [batch, ...], as for Keras. The blocks keep the results of a forward pass for the backward pass, so
    create a new network for each traced function.
    """

    parts: list[Part]
    loss: Loss
    #: The shape of the output if it is an image, as a detector's is. None if it is a vector for each example.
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
        # Blocks store images as [height, width * batch, channels]. Keras has [batch, height, width, channels].
        by_place = tf.reshape(answer, [image.height, image.width, image.batch, image.channels])
        return tf.transpose(by_place, [2, 0, 1, 3])

    def _forward(self, x: Tensor, weights: Sequence[Tensor]) -> Tensor:
        """Return the last block's output, in the layout in which blocks store it."""
        activations: list[Tensor] = []
        for part, part_weights in zip(self.parts, self._split_weights(weights), strict=True):
            inputs = [x if source == INPUT else activations[source] for source in part.sources]
            activations.append(part.chain.forward(reduce(add, inputs), part_weights))
        return activations[-1]

    def backward(self, d: Tensor, weights: Sequence[Tensor]) -> list[Tensor]:
        """Return the gradients of all weights, given the gradient `d` of the last block's output.

        A forward pass has to precede it.
        """
        # For each part: whether it, or a part that feeds it, has a weight. The others need no backward pass.
        learns: list[bool] = []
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
        """Return the mean loss, and for each weight its gradient times `learning_rate`.

        `mask` has a number for each example, which is 0 for those that only pad the batch.
        """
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
