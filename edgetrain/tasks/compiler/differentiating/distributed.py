"""Run a `TimeDistributed` layer on all steps at once, by treating the steps as examples.

Keras would call the inner layer once for each step, and the trace would grow with the length of the sequence.

The *trace* is the TensorFlow graph from which a training program is made. While it is recorded, `for_programs` in
`settings.py` replaces the `call` of each layer that `is_by_example` accepts by the result of `at_once`. It does so only
in models with a recurrent layer.
"""

from collections.abc import Callable
from typing import Any, Final

import tensorflow as tf
from keras import Sequential, layers

from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.keras_internals import layers_within, package_of

#: Layers whose result for an example does not depend on the rest of the batch. `PACKAGES` are the packages in
#: `keras.src.layers` that have only such layers. BatchNormalization is in neither.
BY_EXAMPLE: Final = (Sequential, layers.InputLayer, layers.Dense, layers.Activation, layers.ReLU, layers.Embedding)
PACKAGES: Final = ("convolutional", "pooling", "reshaping", "rnn")


def is_by_example(layer: Any) -> bool:
    """Return whether a layer is a `TimeDistributed` whose result for an example does not depend on the batch.

    An activity regularizer rules a layer out too, because its penalty is computed from the whole batch.
    """
    return type(layer) is layers.TimeDistributed and all(
        (type(inner) in BY_EXAMPLE or package_of(inner) in PACKAGES or _is_plain_dropout(inner))
        and getattr(inner, "activity_regularizer", None) is None
        for inner in layers_within(layer.layer)
    )


def at_once(call: Callable[..., Tensor]) -> Callable[..., Tensor]:
    """Return a replacement for such a layer's `call`, which calls the original once, with sequences of length 1."""

    def called(inputs: Tensor, training: bool | None = None, mask: Tensor | None = None) -> Tensor:
        # [batch, steps, ...] becomes [batch * steps, 1, ...]: many sequences of a single step.
        steps, masks = (None if one is None else tf.reshape(one, [-1, 1, *one.shape[2:]]) for one in (inputs, mask))
        outputs = call(steps, training=training, mask=masks)
        # [batch * steps, 1, ...] becomes [batch, steps, ...] again.
        return tf.reshape(outputs, [*inputs.shape[:2], *outputs.shape[2:]])

    return called


def _is_plain_dropout(layer: Any) -> bool:
    # A `noise_shape` may share one draw between examples, which would then be shared between steps too.
    return type(layer) is layers.Dropout and layer.noise_shape is None
