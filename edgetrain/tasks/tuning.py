"""Train a model's frozen layers together with the others. Importing this module imports TensorFlow."""

from collections.abc import Collection
from typing import Any

import keras
import numpy as np

from edgetrain.tasks.keras_internals import layers_within


def unfreeze(model: Any) -> list[Any]:
    """Let all layers learn except frozen batch normalisation, whose statistics need large batches.

    Return the variables that were frozen.
    """
    learned = {id(variable) for variable in model.trainable_variables}
    members = layers_within(model)
    fixed = [layer for layer in members if isinstance(layer, keras.layers.BatchNormalization) and not layer.trainable]
    for layer in members:  # a model does not pass the setting on to the models inside it
        layer.trainable = True
    for layer in fixed:
        layer.trainable = False
    return [variable for variable in model.trainable_variables if id(variable) not in learned]


def round_to_half(variables: Collection[Any]) -> None:
    """Round variables to float16, so that a LiteRT file can store them in that type (`compiler.half_precision`).

    The variables are changed in place, and keep the type float32.
    """
    for variable in variables:
        variable.assign(variable.numpy().astype(np.float16).astype(np.float32))
