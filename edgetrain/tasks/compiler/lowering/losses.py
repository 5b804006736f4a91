"""Losses of a batch with their gradients, with which the backward pass begins.

The learning rate is multiplied into the output's gradient, which takes fewer products than one for each weight.
A batch whose mask is all zero has loss 0 and gradient 0.

These losses are for *lowered* models, whose backward pass is written by hand, with operators that XNNPACK, LiteRT's
fast back end, supports. It has no comparisons, so signs and steps are computed by scaling and clipping: `positive`
gives 1 for a number above 0, and 0 for 0. In the functions for single numbers, `z` is the model's output, `y` the
label, and the result is the loss and its derivative by `z`.

A detector's output is a *map*: for each cell of a grid, a logit for each class and four numbers for a box. It is stored
as *rows*, [height, width * batch, channels]. Its labels are *objects* [batch, most, 6], with room for `most` objects in
an image. Each has its class (-1 for none), xmin, ymin, xmax, ymax, and 1 for a crowd.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final, Protocol

import tensorflow as tf

from edgetrain.tasks.compiler.lowering import centres, regions, soft_regions
from edgetrain.tasks.compiler.lowering.blocks import ImageShape
from edgetrain.tasks.compiler.lowering.centres import BOX_NUMBERS, losses_and_gradient
from edgetrain.tasks.compiler.lowering.ops import SCALE, Tensor, positive


class Loss(Protocol):
    """A loss over batches."""

    def __call__(self, answer: Tensor, y: Tensor, mask: Tensor, learning_rate: Tensor) -> tuple[Tensor, Tensor]:
        """Return the masked mean of the loss, and `learning_rate` times its gradient with respect to `answer`.

        `answer` is the last block's output, and `mask` is 1 for an example and 0 for padding.
        """
        ...


def softmax_cross_entropy(answer: Tensor, y: Tensor, mask: Tensor, learning_rate: Tensor) -> tuple[Tensor, Tensor]:
    """Return the loss for logits [batch, classes] and class numbers [batch]."""
    batch, classes = answer.shape
    z = answer - tf.reduce_max(answer, 1, keepdims=True)
    e = tf.exp(z)
    total = tf.reduce_sum(e, 1, keepdims=True)
    m = tf.reshape(mask, [batch, 1])
    numbers = tf.constant([[float(c) for c in range(classes)]])
    # This is a one-hot encoding without a comparison, which XNNPACK lacks.
    hot = m * tf.nn.relu(1.0 - tf.abs(tf.reshape(y, [batch, 1]) - numbers))
    share = 1.0 / tf.maximum(tf.reduce_sum(mask), 1.0)
    loss = tf.reduce_sum(hot * (tf.math.log(total) - z)) * share
    # The gradient is softmax - one-hot. Both include the mask, so padding gets none.
    return loss, (e * (m / total) - hot) * (learning_rate * share)


class NumberLoss:
    """A loss that is the mean over the numbers of an output [batch, numbers].

    `parts` gets the output and the labels, and returns the loss of each number and its derivative.
    """

    def __init__(self, parts: Callable[[Tensor, Tensor], tuple[Tensor, Tensor]]) -> None:
        self._parts = parts

    def __call__(self, answer: Tensor, y: Tensor, mask: Tensor, learning_rate: Tensor) -> tuple[Tensor, Tensor]:
        """Return the mean over all numbers of the unpadded examples, and `learning_rate` times its gradient."""
        batch, count = answer.shape
        losses, derivatives = self._parts(answer, tf.reshape(y, [batch, count]))
        share = 1.0 / (count * tf.maximum(tf.reduce_sum(mask), 1.0))
        m = tf.reshape(mask, [batch, 1])
        return tf.reduce_sum(losses * m) * share, derivatives * (m * (learning_rate * share))


def _binary_crossentropy(z: Tensor, y: Tensor) -> tuple[Tensor, Tensor]:
    """Return the loss for logits, and labels that are 0 or 1."""
    return tf.nn.relu(z) - z * y + tf.math.log(1.0 + tf.exp(-tf.abs(z))), tf.sigmoid(z) - y


def _squared_error(z: Tensor, y: Tensor) -> tuple[Tensor, Tensor]:
    error = z - y
    return error * error, 2.0 * error


def _absolute_error(z: Tensor, y: Tensor) -> tuple[Tensor, Tensor]:
    error = z - y
    # `SCALE` is so large that clipping gives the error's sign.
    return tf.abs(error), _clipped(error * SCALE)


def _huber(z: Tensor, y: Tensor) -> tuple[Tensor, Tensor]:
    """Return Keras's Huber loss, which is quadratic up to an error of 1."""
    error = z - y
    near = tf.minimum(tf.abs(error), 1.0)
    return near * (tf.abs(error) - 0.5 * near), _clipped(error)


def _hinge(z: Tensor, y: Tensor) -> tuple[Tensor, Tensor]:
    """Return the loss for logits, and labels that are 0 or 1."""
    sign = 2.0 * y - 1.0
    margin = tf.nn.relu(1.0 - sign * z)
    return margin, -sign * positive(margin)


def _squared_hinge(z: Tensor, y: Tensor) -> tuple[Tensor, Tensor]:
    sign = 2.0 * y - 1.0
    margin = tf.nn.relu(1.0 - sign * z)
    return margin * margin, -2.0 * sign * margin


def _clipped(t: Tensor) -> Tensor:
    return tf.minimum(tf.maximum(t, -1.0), 1.0)


#: Losses for outputs [batch, numbers], by their names in `task.json`.
FAST_LOSSES: Final[Mapping[str, Loss]] = {
    "softmax_cross_entropy": softmax_cross_entropy,
    "binary_crossentropy": NumberLoss(_binary_crossentropy),
    "mean_squared_error": NumberLoss(_squared_error),
    "mean_absolute_error": NumberLoss(_absolute_error),
    "huber": NumberLoss(_huber),
    "hinge": NumberLoss(_hinge),
    "squared_hinge": NumberLoss(_squared_hinge),
}

#: For an output [height, width, batch, classes + 4], this returns each image's loss, and the gradient of their sum.
MapLoss = Callable[[Tensor], tuple[Tensor, Tensor]]
#: A detector's loss by name -> a function that returns its `MapLoss`. The arguments are the objects, the map's height
#: and width, and the number of classes.
DETECTOR_LOSSES: Final[Mapping[str, Callable[[Tensor, int, int, int], MapLoss]]] = {
    "centres": lambda *given: partial(losses_and_gradient, targets=centres.targets_of(*given)),
    "regions": lambda *given: partial(losses_and_gradient, targets=regions.targets_of(*given)),
    "soft_regions": lambda *given: partial(soft_regions.losses_and_gradient, regions=soft_regions.regions_of(*given)),
}


class CentreLoss:
    """A detector's loss (`DETECTOR_LOSSES`), for an output in the layout of rows and objects [batch, most, 6]."""

    def __init__(self, shape: ImageShape, name: str) -> None:
        self._shape = shape
        self._loss_for = DETECTOR_LOSSES[name]

    def __call__(self, answer: Tensor, y: Tensor, mask: Tensor, learning_rate: Tensor) -> tuple[Tensor, Tensor]:
        """Return the mean loss of the unpadded images, and `learning_rate` times its gradient, as rows."""
        s = self._shape
        loss = self._loss_for(y, s.height, s.width, s.channels - BOX_NUMBERS)
        losses, gradient = loss(tf.reshape(answer, [s.height, s.width, s.batch, s.channels]))
        share = 1.0 / tf.maximum(tf.reduce_sum(mask), 1.0)
        weight = tf.reshape(mask * (learning_rate * share), [1, 1, s.batch, 1])
        return tf.reduce_sum(losses * mask) * share, tf.reshape(gradient * weight, s.rows)
