"""Batch normalisation in deep networks, with few operators.

Keras's own call and its gradient take more than a hundred operators for each layer, which account for most of a deep
network's build time. Here a trace has one operator for a layer and one for its gradient (`fused`), which `Normalizing`
then writes out as about thirty. A name such as `of_scale` means the gradient with respect to the scale.

S. Ioffe, C. Szegedy: "Batch Normalization: Accelerating Deep Network Training by Reducing Internal Covariate Shift"
(2015), section 3.
"""

from collections.abc import Callable, Mapping, Sequence
from math import prod
from typing import Any, Final

import tensorflow as tf
from keras import layers

from edgetrain.tasks.compiler.differentiating.copying import Operation, Replacement, Tensor, again
from edgetrain.tasks.keras_internals import layers_within

#: Models with fewer layers build quickly with Keras's operators.
#: They keep those, and so the hashes by which sites have approved them.
DEEP: Final = 16
#: The axes of [batch, height, width, channels] over which statistics are taken.
PIXELS: Final = (0, 1, 2)
#: Is in the names of the operators of `fused`, which tells them from those of a user's own layer.
NAME: Final = "batch-statistics"


def is_deep(model: Any) -> bool:
    """Return whether a model has at least `DEEP` batch normalisations that learn, and so gets fewer operators."""
    return bool(fused_layers(model))


def fused_layers(model: Any) -> list[Any]:
    """Return the layers of a model for which `fused` is used."""
    # The layers inside recurrent layers are left to Keras, as are subclasses and layers with renormalisation.
    in_cells = {
        id(inner) for layer in layers_within(model) if isinstance(layer, layers.RNN) for inner in layers_within(layer)
    }
    usual = [
        layer
        for layer in layers_within(model)
        if type(layer) is layers.BatchNormalization
        and layer.trainable
        and not getattr(layer, "renorm", False)
        and id(layer) not in in_cells
    ]
    return usual if len(usual) >= DEEP else []


def fused(layer: Any, call: Callable[..., Tensor]) -> Callable[..., Tensor]:
    """Return a replacement for a batch normalisation's `call`, which needs a single operator in training.

    The replacement falls back to the original `call` if there is a mask, or if the layer's axis is not the last.
    """

    def called(inputs: Tensor, training: bool | None = None, mask: Tensor | None = None) -> Tensor:
        if mask is not None or layer.axis not in (-1, len(inputs.shape) - 1):
            return call(inputs, training=training, mask=mask)
        if not training:
            return _with_moving_statistics(layer, inputs)
        batch, *inner, channels = inputs.shape
        is_image = len(inputs.shape) == len(PIXELS) + 1
        # This operator is never run: `Normalizing` replaces it. It needs four axes, and in training an empty mean and
        # variance.
        answer, _, _, mean, variance, _ = tf.raw_ops.FusedBatchNormV3(
            x=inputs if is_image else tf.reshape(inputs, [batch, prod(inner), 1, channels]),
            scale=layer.gamma.value if layer.scale else tf.ones([channels]),
            offset=layer.beta.value if layer.center else tf.zeros([channels]),
            mean=(nothing := tf.constant([])),
            variance=nothing,
            epsilon=layer.epsilon,
            name=NAME,
        )
        for moving, statistic in ((layer.moving_mean, mean), (layer.moving_variance, variance)):
            moving.assign(moving.value * layer.momentum + statistic * (1.0 - layer.momentum))
        return answer if is_image else tf.reshape(answer, inputs.shape)

    return called


def _with_moving_statistics(layer: Any, inputs: Tensor) -> Tensor:
    """Return a layer's result in inference. Keras computes the same, but first reshapes each of the four weights."""
    scale = layer.gamma.value if layer.scale else None
    offset = layer.beta.value if layer.center else None
    mean = layer.moving_mean.value
    variance = layer.moving_variance.value
    return tf.nn.batch_normalization(inputs, mean, variance, offset, scale, layer.epsilon)


class Normalizing:
    """Writes out the operators of `fused` for a batch in which `examples` is 1 for an example and 0 for padding.

    Padding is normalised, too, but does not count for the statistics. Without `examples` there is none.
    """

    def __init__(self, examples: Tensor | None = None) -> None:
        self._examples = examples
        self._shares = dict[int, Tensor]()

    @property
    def replacements(self) -> Mapping[str, Replacement]:
        """Return the replacements of TensorFlow's operator and of its gradient."""
        return {"FusedBatchNormV3": _if_ours(self._forward), "FusedBatchNormGradV3": _if_ours(self._backward)}

    def _forward(self, operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
        """Return the result, the statistics twice as TensorFlow does, and the centred input for `_backward`."""
        x, scale, offset, *_ = inputs
        shares = self._shares_for(x)
        mean = tf.reduce_sum(x * shares, PIXELS)
        centred = x - mean
        variance = tf.reduce_sum(tf.square(centred) * shares, PIXELS)
        gain = scale * tf.math.rsqrt(variance + operation.get_attr("epsilon"))
        return [centred * gain + offset, mean, variance, mean, variance, centred]

    def _backward(self, operation: Operation, inputs: Sequence[Tensor]) -> Sequence[Tensor]:
        """Return the gradients of the input, the scale and the offset. TensorFlow's two further results are empty."""
        # TensorFlow passes the last three results of `_forward` on to the gradient, which is how `centred` gets here.
        # `d` is the gradient with respect to the result. Like `x` it is [batch, height, width, channels].
        d, x, scale, _, variance, centred = inputs
        inverse = tf.math.rsqrt(variance + operation.get_attr("epsilon"))
        of_offset = tf.reduce_sum(d, PIXELS)
        of_scale = tf.reduce_sum(d * centred, PIXELS) * inverse
        shares = self._shares_for(x)
        nothing = tf.constant([])
        # With n = centred * inverse, this is scale * inverse * (d - n * mean(d * n)): the direct path, less that
        # through the variance. Subtracting its own mean then adds the path through the mean.
        of_centred = (d - centred * (of_scale * inverse) * shares) * (scale * inverse)
        of_mean = tf.reduce_sum(of_centred, PIXELS)  # summed anew, so that the rounding of the mean cancels
        return [of_centred - of_mean * shares, of_scale, of_offset, nothing, nothing]

    def _shares_for(self, x: Tensor) -> Tensor:
        """Return [batch, 1, 1, 1]: the weight that a pixel of each example has in a mean.

        Without padding all weights are equal, and the result is a single number.
        """
        pixels = prod(x.shape[1:-1])
        if self._examples is None:
            return 1 / (x.shape[0] * pixels)
        if pixels not in self._shares:
            count = tf.maximum(tf.reduce_sum(self._examples), 1.0) * pixels
            self._shares[pixels] = tf.reshape(self._examples / count, [-1, 1, 1, 1])
        return self._shares[pixels]


def _if_ours(replacement: Replacement) -> Replacement:
    """Restrict a replacement to the operators of `fused`. Any other is copied unchanged, by `again`."""
    return lambda operation, inputs: (replacement if NAME in operation.name else again)(operation, inputs)
