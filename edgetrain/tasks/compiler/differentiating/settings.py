"""Change a Keras model's layers for as long as it is traced for a program.

A program's batch has a fixed size, and a shorter one is padded. Layers that look at the whole batch, such as batch
normalisation and activity regularizers, must not see this padding. Recurrent layers and the batch normalisations of
deep networks also get forms that trace faster.

A *scan* runs a recurrent layer's cell over a sequence, but traces the cell only once. *Added losses* are those that a
layer adds with `add_loss`.
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, Final

import tensorflow as tf
from keras import layers, regularizers

from edgetrain.tasks.compiler.differentiating.added_losses import of_examples, summing
from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.compiler.differentiating.distributed import at_once, is_by_example
from edgetrain.tasks.compiler.differentiating.normalizing import fused, fused_layers
from edgetrain.tasks.compiler.differentiating.recurrent import is_recurrent, scanning
from edgetrain.tasks.compiler.differentiating.refusals import REFUSED, SCOPE, unusable
from edgetrain.tasks.keras_internals import layers_within
from edgetrain.tasks.pretrained.table import MARK

#: Regularizers that sum over all numbers, so that padding can be excluded.
SUMS: Final = (regularizers.L1, regularizers.L2, regularizers.L1L2)


@contextmanager
def for_programs(model: Any, examples: Tensor | None = None) -> Iterator[None]:
    """Make scans of recurrent layers, and exclude padding from batch statistics and added losses.

    `examples` [batch] is 1 for an example and 0 for padding.
    """
    # By the `id` of each user's layer that adds losses: for each loss, whether it is a sum over the batch and not a
    # mean.
    sums = {} if examples is None else summing(model, own_layers(model))
    with ExitStack() as stack:
        for layer in layers_within(model):
            if id(layer) in sums:
                stack.enter_context(_set(layer, "call", of_examples(layer, sums[id(layer)], examples)))
            if isinstance(layer, layers.RNN):
                stack.enter_context(_set(layer, "inner_loop", scanning(layer)))
                stack.enter_context(_set(layer, "unroll", True))  # which also keeps Keras from using cuDNN
            # A `TimeDistributed` layer runs on all steps at once. Only recurrent models get this, because sites approve
            # a program by its hash, and the programs of other models must keep theirs.
            if is_by_example(layer) and is_recurrent(model):
                stack.enter_context(_set(layer, "call", at_once(layer.call)))
            if isinstance(layer, layers.BatchNormalization) and examples is not None:
                stack.enter_context(_set(layer, "call", _masked(layer.call, examples)))
            if getattr(layer, "activity_regularizer", None) is not None and examples is not None:
                penalty = _of_examples(layer.activity_regularizer, examples)
                stack.enter_context(_set(layer, "activity_regularizer", penalty))
        # `fused` wraps the masked call, which it uses only as a fallback. Otherwise `Normalizing` excludes the padding.
        for layer in fused_layers(model):
            stack.enter_context(_set(layer, "call", fused(layer, layer.call)))
        # `refusals` finds the layer of an unsupported operator by this scope in the operator's name.
        for place, layer in enumerate(model.layers):
            stack.enter_context(_set(layer, "call", _scoped(layer.call, f"{SCOPE}{place}")))
        yield


def check_layers(model: Any) -> None:
    """Check that no layer needs work outside a step's gradient, or another number format.

    Raises:
        LayerNotSupported: one does; the message names it.
    """
    for layer in layers_within(model):
        kind = type(layer)
        if kind.__module__.startswith("keras.") and kind.__name__ in REFUSED:
            raise unusable(layer, REFUSED[kind.__name__])
        penalty = getattr(layer, "activity_regularizer", None)
        if penalty is not None and type(penalty) not in SUMS:
            raise unusable(layer, f"activity_regularizer {type(penalty).__name__}: expected L1, L2 or L1L2")
        # A backbone may keep frozen weights in int8.
        if layer.dtype_policy.name != "float32" and (layer.trainable or not hasattr(layer, MARK)):
            raise unusable(layer, f"dtype {layer.dtype_policy.name}: expected float32")


def own_layers(model: Any) -> list[Any]:
    """Return the layers and models within a model whose `call` a user wrote."""
    return [
        layer for layer in layers_within(model) if not type(layer).call.__module__.startswith(("keras.", "edgetrain."))
    ]


def _scoped(call: Callable[..., Any], scope: str) -> Callable[..., Any]:
    """Name the scope of a layer's operators after the layer, because TensorFlow numbers scopes in its own way."""

    def scoped(*args: Any, **kwargs: Any) -> Any:
        with tf.name_scope(scope):
            return call(*args, **kwargs)

    return scoped


def _masked(call: Callable[..., Tensor], examples: Tensor) -> Callable[..., Tensor]:
    """Pass a layer a mask of examples, combined with the model's own mask of steps."""

    def masked(inputs: Tensor, training: bool | None = None, mask: Tensor | None = None) -> Tensor:
        # The mask has the shape of the inputs without their last axis, the features.
        batch, *others = inputs.shape[:-1]
        is_example = tf.reshape(tf.cast(examples, tf.bool), [batch] + [1] * len(others))
        is_example = tf.broadcast_to(is_example, [batch, *others])
        return call(inputs, training=training, mask=is_example if mask is None else tf.logical_and(is_example, mask))

    return masked


def _of_examples(penalty: Callable[[Tensor], Tensor], examples: Tensor) -> Callable[[Tensor], Tensor]:
    """Exclude padding from a sum that Keras divides by the batch's size."""

    def masked(activity: Tensor) -> Tensor:
        is_example = tf.repeat(examples, activity.shape[0] // examples.shape[0])  # steps may have become examples
        shaped = tf.reshape(is_example, [-1] + [1] * (len(activity.shape) - 1))
        # The factor turns Keras's division by the batch's size into one by the number of real examples.
        return penalty(activity * shaped) * examples.shape[0] / tf.maximum(tf.reduce_sum(examples), 1.0)

    return masked


@contextmanager
def _set(layer: Any, name: str, value: Any) -> Iterator[None]:
    """Set a layer's attribute during the block. The function itself is the sentinel for a missing attribute."""
    before = vars(layer).get(name, _set)
    setattr(layer, name, value)
    try:
        yield
    finally:
        if before is _set:
            delattr(layer, name)
        else:
            setattr(layer, name, before)
