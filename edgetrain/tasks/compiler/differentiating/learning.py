"""Compute the loss of a traced model's output and its derivative, for any loss."""

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.compiler.losses import KerasLoss
from edgetrain.tasks.compiler.lowering.blocks import ImageShape, RowsBlock
from edgetrain.tasks.compiler.lowering.losses import FAST_LOSSES, TARGETS, CentreLoss


def loss_and_derivative(
    name: str, keras_loss: KerasLoss, answer: Tensor, y: Tensor, mask: Tensor, learning_rate: Tensor
) -> tuple[Tensor, Tensor, Tensor]:
    """Return the output in rows, the masked mean of the loss, and learning_rate * its derivative with respect to these rows."""
    if name in TARGETS:
        batch, height, width, channels = answer.shape
        image = ImageShape(height, width, channels, batch)
        rows = RowsBlock(image).forward(answer, [])
        return rows, *CentreLoss(image, name)(rows, y, mask, learning_rate)
    batch = answer.shape[0]
    if name == "softmax_cross_entropy":
        rows = tf.reshape(answer, [-1, answer.shape[-1]])
        steps = rows.shape[0] // batch
        if steps > 1:
            mask = tf.reshape(tf.reshape(mask, [batch, 1]) * tf.ones([1, steps]), [-1])
        return rows, *FAST_LOSSES[name](rows, tf.reshape(y, [-1]), mask, learning_rate)
    if name in FAST_LOSSES:
        rows = tf.reshape(answer, [batch, -1])
        return rows, *FAST_LOSSES[name](rows, y, mask, learning_rate)
    loss = mean_of(keras_loss, y, answer, mask)
    (derivative,) = tf.gradients(loss, answer)
    return answer, loss, derivative * learning_rate


def mean_of(measure: KerasLoss, labels: Tensor, answer: Tensor, mask: Tensor) -> Tensor:
    """Return the masked mean of a value for each example."""
    values = measure(_filled(labels, mask), _filled(answer, mask))
    return tf.reduce_sum(values * mask) / tf.maximum(tf.reduce_sum(mask), 1.0)


def _filled(rows: Tensor, mask: Tensor) -> Tensor:
    """Replace padding by the first example: the loss of zeros may be NaN, and NaN would pass the mask."""
    own = tf.reshape(mask, [mask.shape[0], *[1] * (len(rows.shape) - 1)])
    return rows * own + rows[:1] * (1.0 - own)
