"""Copy a Keras model without saving it, so that it may have layers and functions of the user's own.

Importing this module imports TensorFlow.

A layer's *config* is the dictionary of `get_config`, from which Keras creates a new layer with the same arguments. It
is used if possible. Otherwise the layer's attributes are copied one by one. A *setting* is what a layer or `compile`
takes as an argument, such as an optimizer, a loss or a regularizer.
"""

from collections.abc import Callable
from functools import cache
from typing import Any
from unittest.mock import patch

import keras
from keras import Sequential, layers, tree

from edgetrain.tasks.keras_internals import (
    Functional,
    compiled_with,
    copy_automatic_config,
    layers_within,
    measured_with,
    set_only_trainable,
    wrapped_arguments,
    wrapped_function,
)
from edgetrain.tasks.pretrained.table import MARK


def copy_of(model: Any, example: tuple[int, ...]) -> Any:
    """Return a new model with the same layers and weights, compiled alike.

    They share no layer, variable, metric or optimizer, but may share functions. `example` is the shape of one input.
    """
    with keras.saving.custom_object_scope(own_classes(model)):
        copy = _copied(model)
    # A layer that was made from its config creates its variables only when it is first called.
    if not copy.built or len(copy.weights) < len(model.weights):
        copy(keras.Input(example))
    _compile_alike(copy, model)
    return with_weights(copy, model)


def build_unshared(build: Callable[[], Any], example: tuple[int, ...]) -> Any:
    """Call a user's function that builds a model, and return a model that shares nothing with the user's objects.

    The function may take layers, metrics or an optimizer from outside, which training would change. Building twice
    shows whether it does so with layers.
    """
    model = build()
    if {*map(id, layers_within(model))} & {*map(id, layers_within(build()))}:
        return copy_of(model, example)
    # The model is compiled again with copies, in case its optimizer or metrics are the user's own objects.
    _compile_alike(model, model)
    return model


def _compile_alike(model: Any, source: Any) -> None:
    """Compile a model with copies of what `source` is compiled with, if anything."""
    # A class with its own `compile` may take other arguments. Keras's takes these in this order: optimizer, loss, loss
    # weights, metrics, weighted metrics.
    if source.compiled and type(source).compile is keras.Model.compile:
        # `compiled_with` returns the loss and its weights, and `measured_with` the two arguments for metrics.
        arguments = (source.optimizer, *compiled_with(source), *measured_with(source))
        model.compile(*(tree.map_structure(_copy_setting, argument) for argument in arguments))


def _copy_setting(setting: Any) -> Any:
    """Return a new optimizer, loss, metric, regularizer or the like, in its first state.

    Names, numbers and functions stay.
    """
    if isinstance(setting, keras.Metric):
        return _copy_metric(setting)
    if isinstance(setting, keras.Optimizer | keras.random.SeedGenerator):
        return type(setting).from_config(setting.get_config())
    stateless = (keras.Loss, keras.Regularizer, keras.Initializer, keras.constraints.Constraint)
    return _copy_object(setting) if isinstance(setting, stateless) else setting


def _copy_metric(metric: Any) -> Any:
    """Return a metric with the same settings and variables of its own.

    Its config may lack the user's functions and arguments.
    """
    if type(metric) is keras.metrics.MeanMetricWrapper:
        return type(metric)(wrapped_function(metric), metric.name, metric.dtype, **wrapped_arguments(metric))
    # Only the base class's `__init__` runs, because the subclass's arguments are unknown. The attributes that it has
    # set are Keras's bookkeeping, and are not copied.
    duplicate = object.__new__(type(metric))
    keras.Metric.__init__(duplicate, metric.dtype, metric.name)
    _copy_attributes(metric, duplicate, skipped=set(vars(duplicate)))
    duplicate.reset_state()
    return duplicate


def _copy_object(original: Any) -> Any:
    """Return an object with the same attributes. `copy.copy` would save and load some of Keras's."""
    duplicate = object.__new__(type(original))
    vars(duplicate).update(vars(original))
    return duplicate


def with_weights(model: Any, source: Any) -> Any:
    """Give a model the weights of another, and return it.

    It also gets the other's `trainable` flags, and the marks of pretrained backbones. Both must have the same layers.
    """
    model.set_weights(source.get_weights())
    for layer, other in zip(layers_within(model), layers_within(source), strict=True):
        set_only_trainable(layer, other.trainable)
        # The mark identifies the layers of a pretrained backbone, and a config does not have it.
        if hasattr(other, MARK):
            setattr(layer, MARK, getattr(other, MARK))
        if hasattr(other, "licence"):
            layer.licence = other.licence
        # Layers such as Normalization cache values that they compute from their weights. This computes them again.
        if hasattr(layer, "finalize_state"):
            layer.finalize_state()
    for variable, other in zip(model.weights, source.weights, strict=True):
        variable.trainable = other.trainable
    return model


def own_classes(model: Any) -> dict[str, type]:
    """Return the classes of a model's layers that are not Keras's, by name."""
    return {kind.__name__: kind for kind in map(type, layers_within(model)) if not kind.__module__.startswith("keras.")}


def _copied(layer: Any) -> Any:
    """Return a new layer with the same settings."""
    if not isinstance(layer, keras.Layer):  # an operation, such as the comparison that makes a mask
        return type(layer).from_config(layer.get_config())
    # Keras can clone a model that is a graph of layers, unless a subclass has its own `call`.
    if isinstance(layer, keras.Model) and type(layer).call in (Sequential.call, Functional.call):
        with patch.object(layer, "compiled", False):  # Keras would serialise the losses and metrics
            return keras.models.clone_model(layer, clone_function=_copied)
    # A `Lambda` or a user's layer may hold functions that a config cannot restore. If it has no variables and no inner
    # layers (`layers_within` includes the layer itself), copying its attributes is enough.
    if (
        not layer.variables
        and len(layers_within(layer)) == 1
        and (isinstance(layer, layers.Lambda) or own_classes(layer))
    ):
        return _copy_without_config(layer)
    try:
        config = layer.get_config()
    except NotImplementedError:  # as for a subclass of `Model` that takes arguments
        return _copy_without_config(layer)
    # A config has only the name or the description of a function or a regularizer, from which Keras cannot restore a
    # user's own. So these are taken from the layer itself.
    attributes = {name: getattr(layer, name, None) for name, value in config.items() if isinstance(value, str | dict)}
    return type(layer).from_config(
        config
        | {
            name: _copy_setting(value)
            for name, value in attributes.items()
            if callable(value) and not isinstance(value, keras.Layer)
        }
    )


def _copy_without_config(layer: Any) -> Any:
    """Return a new layer of the same class with copies of its own attributes. Its `__init__` and `build` do not run."""
    kind: Any = type(layer)
    duplicate = kind.__new__(kind)
    base = keras.Model if isinstance(layer, keras.Model) else keras.Layer
    base.__init__(duplicate, name=layer.name, dtype=layer.dtype_policy, autocast=layer.autocast)
    # What the base class has just set, and the state of an earlier training, are not copied. The lines after this one
    # restore those of the base class's attributes that are settings.
    _copy_attributes(layer, duplicate, skipped={*vars(duplicate), *_list_training_attributes()})
    copy_automatic_config(layer, duplicate)
    duplicate.activity_regularizer = _copy_setting(layer.activity_regularizer)
    duplicate.supports_masking = layer.supports_masking
    duplicate.input_spec = layer.input_spec
    duplicate.built = layer.built
    return duplicate


def _copy_attributes(original: Any, duplicate: Any, skipped: set[str]) -> None:
    """Give `duplicate` copies of the attributes of `original`. What several attributes hold is copied once."""
    twins: dict[int, Any] = {}

    def copy_value(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: copy_value(one) for key, one in value.items()}
        if isinstance(value, list):
            return [*map(copy_value, value)]
        # Subclasses are left as they are, because a named tuple would lose its type.
        if type(value) is tuple:
            return tuple(map(copy_value, value))
        if id(value) not in twins:
            twins[id(value)] = _copy_part(value)
        return twins[id(value)]

    for name, value in vars(original).items():
        if name not in skipped and not name.startswith("_self_"):  # TensorFlow's own records
            setattr(duplicate, name, copy_value(value))


def _copy_part(part: Any) -> Any:
    """Return a copy of a layer, a variable or a setting."""
    if isinstance(part, keras.Layer):
        return _copied(part)
    if not isinstance(part, keras.Variable):
        return _copy_setting(part)
    variable = keras.Variable(part.numpy(), dtype=part.dtype, trainable=part.trainable, name=part.name)
    variable.regularizer = _copy_setting(part.regularizer)
    variable.constraint = _copy_setting(part.constraint)
    return variable


@cache
def _list_training_attributes() -> frozenset[str]:
    """Return the names of the attributes that `compile` and `fit` give a model."""
    # The names are read from an empty, compiled model. Those that only `fit`, `evaluate` and `predict` set are added by
    # hand.
    model = keras.Model(name="probe")
    model.compile(keras.optimizers.SGD(name="probe"), "mse", metrics=["mae"], jit_compile=False)
    return frozenset({*vars(model), "history", "stop_evaluating", "stop_predicting"})
