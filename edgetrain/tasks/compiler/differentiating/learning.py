"""Compute the loss of a traced model's output and its derivative, for any loss.

These functions build part of a TensorFlow graph with fixed shapes, so a short batch is filled with *padding*, which a
*mask* marks. An example has one label, or one for each of its *steps*, such as time steps or pixels.
"""

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.compiler.losses import KerasLoss
from edgetrain.tasks.compiler.lowering.blocks import ImageShape, RowsBlock
from edgetrain.tasks.compiler.lowering.losses import DETECTOR_LOSSES, FAST_LOSSES, CentreLoss


def loss_and_derivative(
    name: str,
    keras_loss: KerasLoss,
    answer: Tensor,
    y: Tensor,
    mask: Tensor,
    learning_rate: Tensor,
    factors: Tensor | None = None,
) -> tuple[Tensor, Tensor, Tensor]:
    """Compute a batch's loss, and its derivative with respect to the model's output.

    The losses in `FAST_LOSSES` and those of detectors have derivatives written by hand. TensorFlow derives the others.

    Args:
        name: The loss's name in `task.json`.
        keras_loss: The same loss as a function.
        answer: The model's output [batch, ...].
        y: The labels.
        mask: 1 for each example of the batch, and 0 for padding.
        learning_rate: The factor by which the derivative is multiplied. The weights' gradients then include it, which
            takes fewer products than multiplying each of them.
        factors: The weights of the labels [batch, *steps], with 0 for padding, if the task is weighted.

    Returns:
        The output reshaped into the rows that the loss takes, the masked mean of the loss, and the derivative with
            respect to these rows. The caller continues the backward pass from the rows.
    """
    # With weights, each label gets a row, and its weight takes the place of the mask. `share` corrects the divisor.
    if factors is not None and name in FAST_LOSSES:
        rows = tf.reshape(answer, [factors.shape.num_elements(), -1])
        weights = tf.reshape(factors, [-1])
        # A fast loss divides by the sum of its mask, which here is that of the weights. Keras divides by the number of
        # labels, which is that of the examples times their steps.
        labels = tf.maximum(tf.reduce_sum(mask), 1.0) * (weights.shape[0] // mask.shape[0])
        share = tf.maximum(tf.reduce_sum(weights), 1.0) / labels
        loss, derivative = FAST_LOSSES[name](rows, y, weights, learning_rate * share)
        return rows, loss * share, derivative
    if name in DETECTOR_LOSSES:
        batch, height, width, channels = answer.shape
        image = ImageShape(height, width, channels, batch)
        # The detectors' losses take the layout [height, width * batch, channels]. The block that converts to it has no
        # weights, hence the empty list.
        rows = RowsBlock(image).forward(answer, [])
        return rows, *CentreLoss(image, name)(rows, y, mask, learning_rate)
    batch = answer.shape[0]
    if name == "softmax_cross_entropy":
        rows = tf.reshape(answer, [-1, answer.shape[-1]])
        # An example may have a class for each step or pixel. Each of these is a row, and gets its example's mask.
        steps = rows.shape[0] // batch
        if steps > 1:
            mask = tf.reshape(tf.reshape(mask, [batch, 1]) * tf.ones([1, steps]), [-1])
        return rows, *FAST_LOSSES[name](rows, tf.reshape(y, [-1]), mask, learning_rate)
    if name in FAST_LOSSES:
        rows = tf.reshape(answer, [batch, -1])
        return rows, *FAST_LOSSES[name](rows, y, mask, learning_rate)
    loss = mean_of(keras_loss, y, answer, mask, factors)
    (derivative,) = tf.gradients(loss, answer)
    return answer, loss, derivative * learning_rate


def mean_of(measure: KerasLoss, labels: Tensor, answer: Tensor, mask: Tensor, factors: Tensor | None = None) -> Tensor:
    """Return the mean of a loss or a metric over a batch's examples, without its padding.

    `factors` [batch, *steps] are the weights of the labels. `measure.each` returns a value for each example, or for
    each step if it gets the shape of the steps.
    """
    values = measure.each(
        _filled(labels, mask), _filled(answer, mask), () if factors is None else tuple(factors.shape[1:])
    )
    if factors is not None:
        values = tf.reduce_mean(tf.reshape(values * factors, [mask.shape[0], -1]), 1)
    return tf.reduce_sum(values * mask) / tf.maximum(tf.reduce_sum(mask), 1.0)


def _filled(rows: Tensor, mask: Tensor) -> Tensor:
    """Replace padding by the first example: the loss of zeros may be NaN, and NaN would pass the mask."""
    is_example = tf.reshape(mask, [mask.shape[0], *[1] * (len(rows.shape) - 1)])
    return rows * is_example + rows[:1] * (1.0 - is_example)
