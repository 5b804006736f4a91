"""The only module that uses private names of Keras.

Each function wraps one such use, so that a new version of Keras can break only this file. Importing it imports
TensorFlow.

The compiler (`tasks/compiler/`) uses these to take a user's model apart, and `tasks/compile_settings/` to read what was
passed to its `compile`. The imports in the form `name as name` are re-exported for them.

A *functional* model is a graph of layers, which Keras records by calling them on *symbolic* tensors, placeholders
without values. A layer's *mode* is its argument `training`. A *mask* marks the steps of a sequence that are not
padding, and Keras attaches it to the tensor.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import Any, Final
from unittest.mock import patch

from edgetrain.common.installation import OF_TASKS, check_versions

check_versions(OF_TASKS)  # another version may lack the following names

from keras.src import backend
from keras.src.backend.common.masking import get_keras_mask as get_keras_mask
from keras.src.backend.common.masking import set_keras_mask as set_keras_mask
from keras.src.backend.common.stateless_scope import get_stateless_scope as get_stateless_scope
from keras.src.models.functional import Functional as Functional
from keras.src.models.functional import unpack_singleton as unpack_singleton

Tensor = Any
#: Keras's function that runs a recurrent cell over sequences. It is saved here, because `replaced_rnn` patches it.
RNN: Final = backend.rnn.rnn
#: Private attributes of `MultiHeadAttention`, with their default values for an input [batch, steps, features].
USUAL_ATTENTION: Final = {
    "_use_gate": False,
    "_sliding_window": None,
    "_attention_axes": (1,),
    "_activity_regularizer": None,
}


def layers_within(model: Any) -> list[Any]:
    """Return the model and all layers in it, including those inside other layers and models."""
    return list(model._flatten_layers())


def is_keras_layer(kind: Any) -> bool:
    """Return whether a class has the `call` of one of Keras's own layers."""
    return bool(kind.call.__module__.startswith("keras.src.layers."))


def package_of(layer: Any) -> str | None:
    """Return the package of Keras's layers that has a layer's class, such as `pooling`; None for other classes."""
    module = type(layer).__module__
    # The module is `keras.src.layers.PACKAGE.FILE`.
    return module.split(".")[3] if module.startswith("keras.src.layers.") else None


def declared_inputs(model: Any) -> Any:
    """Return the tensor, list or dict of inputs with which a functional model was made; None for other models."""
    return getattr(model, "_inputs_struct", None)


def declared_outputs(model: Any) -> Any:
    """Return the tensor, list or dict of outputs with which a functional model was made; None for other models."""
    return getattr(model, "_outputs_struct", None)


def graph_of(sequential: Any) -> Any:
    """Return the functional model in a `Sequential`, or None if it has none."""
    return sequential._functional


def run_graph(model: Any, inputs: Sequence[Tensor], replacement: Callable[[Any], Callable[..., Any]]) -> Any:
    """Run a functional model, calling `replacement(operation)` in place of each layer and operation."""
    return model._run_through_graph(inputs, operation_fn=replacement)


def replaced_rnn(replacement: Callable[..., Any]) -> AbstractContextManager[Any]:
    """Return a context in which recurrent layers call `replacement` in place of Keras's function `rnn`.

    `replacement` gets Keras's original function as its first argument, followed by the arguments of the call.
    """
    return patch.object(backend.rnn, "rnn", partial(replacement, RNN))


def source_of(tensor: Tensor) -> tuple[Any, Any]:
    """Return the layer that computes a symbolic tensor, and the record of that call."""
    # A layer may be called several times, and `number` says which call has made the tensor.
    layer, number, _ = tensor._keras_history
    return layer, calls_of(layer)[number]


def calls_of(layer: Any) -> Sequence[Any]:
    """Return the records of a layer's calls with symbolic tensors. Each has `input_tensors`."""
    calls: Sequence[Any] = layer._inbound_nodes
    return calls


def has_own_mode(layer: Any) -> bool:
    """Return whether a functional model calls a layer with a fixed `training`."""
    return any(call.arguments.kwargs.get("training") is not None for call in calls_of(layer))


def built_shape(layer: Any) -> Any:
    """Return the shape of the input for which a `Normalization` was built."""
    return layer._build_input_shape


def pass_on_mask(layer: Any, inputs: Any, results: Any, mask: Any) -> None:
    """Give a layer's results their masks, as a call of the layer does."""
    layer._set_mask_metadata(inputs, results, mask)


def set_only_trainable(layer: Any, trainable: bool) -> None:
    """Set a layer's `trainable`, but not that of its variables and inner layers."""
    # Here and below, writing into `vars` bypasses Keras's `__setattr__`, which tracks what is assigned.
    vars(layer)["_trainable"] = trainable


def copy_automatic_config(layer: Any, twin: Any) -> None:
    """Give a layer's copy the arguments that Keras has recorded for a class without `get_config`, if there are any."""
    vars(twin)["_auto_config"] = getattr(layer, "_auto_config", None)


def logits_of(output: Tensor) -> Tensor | None:
    """Return the input of the softmax or sigmoid that computed a tensor, if Keras has kept it."""
    return getattr(output, "_keras_logits", None)


def loss_object(model: Any) -> Any:
    """Return the object with which a compiled model computes all its losses, or None."""
    return getattr(model, "_compile_loss", None)


def set_loss_object(model: Any, loss: Any) -> None:
    """Replace the object with which a compiled model computes all its losses."""
    vars(model)["_compile_loss"] = loss


def undo_compile(model: Any) -> None:
    """Remove the optimiser, loss object and metrics that `compile` gave a model, so that its files have none."""
    model.compiled = False
    model.optimizer = model.train_function = model._compile_loss = model._compile_metrics = model._loss_tracker = None


def compiled_with(model: Any) -> tuple[Any, Any]:
    """Return the arguments `loss` and `loss_weights` of a model's `compile`."""
    compiled = loss_object(model)
    return (None, None) if compiled is None else (compiled._user_loss, compiled._user_loss_weights)


def measured_with(model: Any) -> tuple[Any, ...]:
    """Return the arguments `metrics` and `weighted_metrics` of a model's `compile`, or () if it had neither."""
    compiled = getattr(model, "_compile_metrics", None)
    return () if compiled is None else (compiled._user_metrics, compiled._user_weighted_metrics)


def wrapped_function(metric: Any) -> Any:
    """Return the function of a `MeanMetricWrapper`."""
    return metric._fn


def wrapped_arguments(wrapper: Any) -> dict[str, Any]:
    """Return the arguments that a loss or a metric passes to its function, if it has one."""
    return dict(getattr(wrapper, "_fn_kwargs", {}))


def takes_logits(metric: Any) -> bool:
    """Return whether a metric such as AUC was made with `from_logits`."""
    return bool(getattr(metric, "_from_logits", False))


def is_minimised(metric: Any) -> bool:
    """Return whether Keras knows that lower values of a metric are better."""
    return getattr(metric, "_direction", None) == "down"


def given_rate(optimizer: Any) -> Any:
    """Return an optimiser's schedule or function for the learning rate, or else its variable."""
    return optimizer._learning_rate


def excludes_from_decay(optimizer: Any) -> bool:
    """Return whether an optimiser's `exclude_from_weight_decay` was called."""
    return hasattr(optimizer, "_exclude_from_weight_decay")


def variable_key(optimizer: Any, variable: Any) -> Any:
    """Return an optimiser's key for a variable. A Keras variable and the TensorFlow variable in it have the same."""
    return optimizer._var_key(variable)
