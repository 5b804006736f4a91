"""Run a `TimeDistributed` layer on all steps at once, by treating the steps as examples.

Keras would call the inner layer once for each step, and the trace would grow with the length of the sequence.
"""

from collections.abc import Callable
from typing import Any, Final

import tensorflow as tf
from keras import Sequential, layers

from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.keras_internals import layers_within, package_of

#: Layers that treat each example by itself, and packages of Keras that have only such layers.
BY_EXAMPLE: Final = (Sequential, layers.InputLayer, layers.Dense, layers.Activation, layers.ReLU, layers.Embedding)
PACKAGES: Final = ("convolutional", "pooling", "reshaping", "rnn")


def is_by_example(layer: Any) -> bool:
    """Return whether a layer is a `TimeDistributed` whose result for an example does not depend on the batch."""
    return type(layer) is layers.TimeDistributed and all(
        (type(inner) in BY_EXAMPLE or package_of(inner) in PACKAGES or _is_plain_dropout(inner))
        and getattr(inner, "activity_regularizer", None) is None
        for inner in layers_within(layer.layer)
    )


def at_once(call: Callable[..., Tensor]) -> Callable[..., Tensor]:
    """Return a replacement of such a layer's `call`, which passes it a single step."""

    def called(inputs: Tensor, training: bool | None = None, mask: Tensor | None = None) -> Tensor:
        # [batch, steps, ...] becomes [batch * steps, 1, ...]: many sequences of a single step.
        steps, masks = (None if one is None else tf.reshape(one, [-1, 1, *one.shape[2:]]) for one in (inputs, mask))
        outputs = call(steps, training=training, mask=masks)
        return tf.reshape(outputs, [*inputs.shape[:2], *outputs.shape[2:]])

    return called


def _is_plain_dropout(layer: Any) -> bool:
    # A `noise_shape` may share one draw between examples, which would then be shared between steps too.
    return type(layer) is layers.Dropout and layer.noise_shape is None
