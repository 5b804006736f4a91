"""Copy a Keras model without saving it, so that it may have layers and functions of the user's own.

Importing this module imports TensorFlow.
"""

from typing import Any
from unittest.mock import patch

import keras
from keras import Sequential, layers

from edgetrain.tasks.keras_internals import Functional, compiled_with, layers_within, measured_with, set_only_trainable
from edgetrain.tasks.pretrained.table import MARK, has_backbone_after_0_5


def copy_of(model: Any, example: tuple[int, ...]) -> Any:
    """Return a new model with the same layers and weights, compiled alike. `example` is the shape of its input."""
    with keras.saving.custom_object_scope(own_classes(model)):
        copy = _copied(model)
    if not copy.built or len(copy.weights) < len(model.weights):
        copy(keras.Input(example))
    if model.compiled and type(model).compile is keras.Model.compile:
        optimizer, measured = model.optimizer, measured_with(model)
        copy.compile(
            optimizer and type(optimizer).from_config(optimizer.get_config()), *compiled_with(model), *measured
        )
    return with_weights(copy, model)


def with_weights(model: Any, source: Any) -> Any:
    """Give a model the weights of another, and return it. Layers such as Normalization keep values that they compute from theirs."""
    model.set_weights(source.get_weights())
    for layer, other in zip(layers_within(model), layers_within(source), strict=True):
        set_only_trainable(layer, other.trainable)
        if hasattr(other, MARK):
            setattr(layer, MARK, getattr(other, MARK))
        if hasattr(other, "licence") and has_backbone_after_0_5(other):
            layer.licence = other.licence
        if hasattr(layer, "finalize_state"):
            layer.finalize_state()
    for variable, other in zip(model.weights, source.weights, strict=True):
        variable.trainable = other.trainable
    return model


def own_classes(model: Any) -> dict[str, type]:
    """Return the classes of a model's layers that are not Keras's, by name."""
    return {kind.__name__: kind for kind in map(type, layers_within(model)) if not kind.__module__.startswith("keras.")}


def _copied(layer: Any) -> Any:
    """Return a new layer with the same settings. A user's layer without state is shared."""
    if not isinstance(layer, keras.Layer):  # an operation, such as the comparison that makes a mask
        return type(layer).from_config(layer.get_config())
    if isinstance(layer, keras.Model) and type(layer).call in (Sequential.call, Functional.call):
        with patch.object(layer, "compiled", False):  # Keras would serialise the losses and metrics
            return keras.models.clone_model(layer, clone_function=_copied)
    if (
        not layer.variables
        and len(layers_within(layer)) == 1
        and (isinstance(layer, layers.Lambda) or own_classes(layer))
    ):
        return layer
    config = layer.get_config()
    live = {name: getattr(layer, name, None) for name, value in config.items() if isinstance(value, str | dict)}
    return type(layer).from_config(
        config | {name: value for name, value in live.items() if callable(value) and not isinstance(value, keras.Layer)}
    )
