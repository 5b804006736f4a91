"""The first blocks of Whisper-tiny's encoder as a Keras model. Importing this module imports TensorFlow.

A. Radford and others: "Robust Speech Recognition via Large-Scale Weak Supervision" (ICML 2023).

The original pads every sound to 30 seconds. Here its table of positions is cut to the sound's length instead.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np
from keras import Input, Model, layers, ops

from edgetrain.common.array_types import Float32
from edgetrain.tasks.pretrained.table import WHISPER
from edgetrain.tasks.sound import log_mel

# The number of blocks that are kept. The width, the heads and `EPSILON` must be those of the published model.
BLOCKS = 2
WIDTH = 384
HEADS = 6
EPSILON: Final = 1e-5
Weights = Mapping[str, Float32]


def build_network(samples: int, highest_hz: float) -> Any:
    """Return a frozen network from sound [samples] to features [WIDTH], for `edgetrain.tasks.backbones.whisper`.

    Frequencies above `highest_hz` are left out.

    Raises:
        PackageMissing: the weights are not available, or have other bytes than the published ones.
    """
    weights = {name.removeprefix("model.encoder."): values for name, values in WHISPER.read_tensors().items()}
    sound = Input((samples,))
    x = log_mel(samples, highest_hz=highest_hz)(sound)
    # The spectrogram is [n, frames, 80]. The two convolutions make it [n, steps, WIDTH], with half as many steps.
    for name, stride in (("conv1", 1), ("conv2", 2)):
        x = layers.ZeroPadding1D(name=f"{name}_padding")(x)
        x = _apply_layer(
            x, weights, name, layers.Conv1D, filters=WIDTH, kernel_size=3, strides=stride, activation="gelu"
        )
    x = x + weights["embed_positions.weight"][None, : x.shape[1]]
    for block in (f"layers.{number}" for number in range(BLOCKS)):
        x = x + _attend(_normalise(x, weights, f"{block}.self_attn_layer_norm"), weights, f"{block}.self_attn")
        inner = _project(_normalise(x, weights, f"{block}.final_layer_norm"), weights, f"{block}.fc1", "gelu")
        x = x + _project(inner, weights, f"{block}.fc2")
    features = layers.GlobalAveragePooling1D(name="features")(_normalise(x, weights, "layer_norm"))
    model = Model(sound, features, name="backbone")
    model.trainable = False
    # This attaches the weights' licence notice, and the backbone's name by which a build recognises its layers.
    WHISPER.mark(model)
    return model


def _attend(x: Any, weights: Weights, name: str) -> Any:
    """Apply self-attention. It is made of Dense layers, whose kernels a model's file stores as float16."""
    steps = x.shape[1]
    size = WIDTH // HEADS
    # `query` and `value` are [n, HEADS, steps, size], and `key` is [n, HEADS, size, steps], ready for the product.
    query, key, value = (
        ops.transpose(ops.reshape(_project(x, weights, f"{name}.{part}_proj"), (-1, steps, HEADS, size)), axes)
        for part, axes in (("q", (0, 2, 1, 3)), ("k", (0, 2, 3, 1)), ("v", (0, 2, 1, 3)))
    )
    mixed = ops.matmul(ops.softmax(ops.matmul(query, key) * size**-0.5), value)
    return _project(ops.reshape(ops.transpose(mixed, (0, 2, 1, 3)), (-1, steps, WIDTH)), weights, f"{name}.out_proj")


def _project(x: Any, weights: Weights, name: str, activation: str | None = None) -> Any:
    units = len(weights[f"{name}.weight"])
    has_bias = f"{name}.bias" in weights
    return _apply_layer(x, weights, name, layers.Dense, units=units, activation=activation, use_bias=has_bias)


def _normalise(x: Any, weights: Weights, name: str) -> Any:
    return _apply_layer(x, weights, name, layers.LayerNormalization, epsilon=EPSILON)


def _apply_layer(x: Any, weights: Weights, name: str, kind: Any, **options: Any) -> Any:
    """Call a new layer with the published weights of this name, rounded to float16.

    `kind` is the layer's class. The weights are transposed, because PyTorch has their axes in the reverse order of
    Keras's. They are rounded so that a model's file can store them as float16 without a further loss.
    """
    layer = kind(name=name.replace(".", "_"), **options)
    # The call creates the layer's variables, so it has to come before `set_weights`.
    answer = layer(x)
    layer.set_weights(
        [weights[key].T.astype(np.float16) for key in (f"{name}.weight", f"{name}.bias") if key in weights]
    )
    return answer
