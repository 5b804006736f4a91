"""Exclude a batch's padding from the losses that layers add with `add_loss`.

A program's batch has a fixed size, so a shorter one is padded, and a user's layer knows nothing of the mask. So the
padding is filled with copies of the first example, and the layer is called twice. Let L be its loss for this batch, F
its loss for a batch of only such copies, and s the share of real examples. If the loss is a sum, that of the real
examples is L - (1 - s) F. If it is a mean, this is also divided by s.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any, Final
from unittest.mock import patch

import numpy as np
import tensorflow as tf
from keras import Layer, StatelessScope, tree

from edgetrain.tasks.compiler.differentiating.copying import Tensor
from edgetrain.tasks.compiler.differentiating.noise import constant_noise

#: A sum over twice the examples is twice as large, and a mean is equal. This is between them.
BETWEEN: Final = 1.5
SEED: Final = 23


def filled(x: Tensor, examples: Tensor) -> Tensor:
    """Replace padding by the first example: for zeros some layers return NaN.

    `examples` [batch] is 1 for an example and 0 for padding.
    """
    return tf.where(tf.reshape(examples > 0, [-1] + [1] * (len(x.shape) - 1)), x, x[:1])


def summing(model: Any, own_layers: Sequence[Any]) -> dict[int, list[bool]]:
    """Find out which of the losses that these layers add are sums over the examples, and not means.

    `own_layers` are the layers whose `call` a user wrote. The model is called on a batch, and on the same batch twice
    over. The result has a flag for each loss, by the `id` of each layer that adds any.
    """
    if not own_layers:
        return {}
    x = np.random.default_rng(SEED).random((2, *model.inputs[0].shape[1:]), np.float32)
    # This runs eagerly even during a trace, because the losses' values are needed.
    with tf.init_scope():
        once, twice = (_added(model, own_layers, np.concatenate([x] * times)) for times in (1, 2))
    return {
        key: [abs(doubled) > BETWEEN * abs(single) for single, doubled in zip(values, twice[key], strict=True)]
        for key, values in once.items()
        if values
    }


def of_examples(layer: Any, sums: Sequence[bool], examples: Tensor) -> Callable[..., Any]:
    """Return a replacement of the layer's `call` whose added losses are those of the examples alone."""
    call = layer.call

    # In each float tensor with a batch axis, this replaces the rows whose flag is 0 by the first example.
    def changed(arguments: Any, flags: Tensor) -> Any:
        def one(value: Any) -> Any:
            is_batch = tf.is_tensor(value) and value.dtype.is_floating and value.shape[:1] == examples.shape
            return filled(value, flags) if is_batch else value

        return tree.map_structure(one, arguments)

    def replacement(*args: Any, **kwargs: Any) -> Any:
        with _collected(layer) as whole:
            answer = call(*changed(args, examples), **kwargs)
        # With all flags 0, the batch has only copies: this call gives F. Inner layers must not add their losses a
        # second time, so `add_loss` does nothing for them.
        with _collected(layer) as copies, patch.object(Layer, "add_loss", lambda *_: None):
            call(*changed(args, tf.zeros_like(examples)), **kwargs)
        share = tf.maximum(tf.reduce_sum(examples), 1.0) / examples.shape[0]
        for loss, of_copies, is_sum in zip(whole, copies, sums, strict=True):
            layer.add_loss((loss - (1 - share) * of_copies) / (1.0 if is_sum else share))
        return answer

    return replacement


def _added(model: Any, own_layers: Sequence[Any], x: Any) -> dict[int, list[float]]:
    """Return the losses that each layer adds in its first call."""
    added: dict[int, list[float]] = {}

    def recording(layer: Any, call: Callable[..., Any]) -> Callable[..., Any]:
        def replacement(*args: Any, **kwargs: Any) -> Any:
            with _collected(layer) as losses:
                answer = call(*args, **kwargs)
            added.setdefault(id(layer), [*map(float, losses)])
            return answer

        return replacement

    # Constant noise makes the calls comparable despite random layers, and the stateless scope keeps them from changing
    # the model's variables.
    with ExitStack() as stack, constant_noise(), StatelessScope():
        for layer in own_layers:
            stack.enter_context(patch.object(layer, "call", recording(layer, layer.call)))
        model(x, training=True)
    return added


@contextmanager
def _collected(layer: Any) -> Iterator[list[Tensor]]:
    """Collect the losses that a layer adds, instead of adding them."""
    losses: list[Tensor] = []
    with patch.object(layer, "add_loss", lambda loss: losses.append(tf.reduce_sum(loss))):
        yield losses
