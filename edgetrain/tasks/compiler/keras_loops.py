"""Let Keras run its recurrent layers as traced loops while the rest of a model runs eagerly.

A build calls the model eagerly several times, for instance to check the program. Each time step of a recurrent layer
then takes milliseconds, which adds up for long sequences. A *trace* is the graph that `tf.function` records from one
call, and runs the whole loop without Python. `preparing.py` and `reference.py` enter `KerasLoops.traced` around their
calls of the model.

Inside a Keras `StatelessScope`, variables may have substitute values, and assignments go to the scope instead of the
variables. Here one also shows whether a traced call has side effects.

Importing this module imports TensorFlow.
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import wraps
from typing import Any, Final
from unittest.mock import patch

import tensorflow as tf
from keras import StatelessScope, layers, tree

from edgetrain.tasks.keras_internals import get_stateless_scope, layers_within
from edgetrain.tasks.tensorflow_internals import without_call_stacks

Tensor = Any
#: Up to this many time steps, running a sequence eagerly takes less time than making a trace.
FEW_STEPS: Final = 8


class KerasLoops:
    """The recurrent layers of a model. Each is traced once for all sizes of batches."""

    def __init__(self, model: Any) -> None:
        self._calls = [(layer, _looping(layer)) for layer in layers_within(model) if isinstance(layer, layers.RNN)]

    @contextmanager
    def traced(self) -> Iterator[None]:
        """Make eager calls of the layers run their traces during the block."""
        with ExitStack() as stack:
            for layer, call in self._calls:
                # An entry in the instance's dictionary hides the class's method, and is removed after the block.
                stack.enter_context(patch.dict(vars(layer), call=call))
            yield


def _looping(layer: Any) -> Callable[..., Any]:
    """Return a replacement of a layer's `call` that runs a trace if the sequences are long."""
    call = layer.call
    # One trace for each form of the arguments; None if the call cannot be traced.
    traces = dict[str, Any]()

    @wraps(call)
    def replacement(*args: Any, **kwargs: Any) -> Any:
        tensors = [value for value in tree.flatten((args, kwargs)) if tf.is_tensor(value)]
        # The first tensor has the sequences. Others may be a mask or an initial state.
        if not (tensors and _is_long(tensors[0]) and _may_be_traced(layer)):
            return call(*args, **kwargs)
        described = tree.map_structure(_for_any_batch, (args, kwargs))
        # The build's checks run inside `constant_noise`, which makes functions run eagerly and random numbers constant.
        # A trace that is made there in training mode contains these constants, so it is kept apart from other traces.
        has_constant_noise = bool(kwargs.get("training")) and tf.config.functions_run_eagerly()
        key = repr((described, has_constant_noise))
        if key not in traces:
            traces[key] = _trace(layer, call, described)
        return call(*args, **kwargs) if traces[key] is None else traces[key](*tensors)

    return replacement


def _trace(layer: Any, call: Callable[..., Any], described: Any) -> Any:
    """Trace a layer's `call` as a function of the tensors among its arguments, which `described` has as `TensorSpec`s.

    Return None if the layer only runs eagerly, adds losses or changes variables.
    """
    scope = StatelessScope(collect_losses=True)
    values = tree.flatten(described)

    def function(*tensors: Tensor) -> Any:
        # Put the tensors back in the places of their specs, and restore the nesting of the arguments.
        left = iter(tensors)
        arguments = [next(left) if isinstance(value, tf.TensorSpec) else value for value in values]
        args, kwargs = tree.pack_sequence_as(described, arguments)
        with scope:
            return call(*args, **kwargs)

    with ExitStack() as stack, without_call_stacks():
        # A cell may store tensors of the trace in its attributes, so all attributes are restored afterwards.
        for member in layers_within(layer):
            stack.enter_context(patch.dict(vars(member)))
        try:
            wanted = [value for value in values if isinstance(value, tf.TensorSpec)]
            trace = tf.function(function, autograph=False).get_concrete_function(*wanted)
        except TypeError, ValueError, NotImplementedError, AttributeError:  # the eager call raises a real error again
            return None
    # The scope has a value for each variable that the call has assigned. Only floats count: a random generator's state,
    # which is whole numbers, may change.
    numbers = [variable for variable in layer.variables if variable.dtype.startswith("float")]
    return None if scope.losses or any(scope.get_current_value(one) is not None for one in numbers) else trace


def _is_long(sequences: Tensor) -> bool:
    """Return whether this is an eager call on sequences [batch, steps, ...] with more than `FEW_STEPS` steps."""
    return bool(tf.executing_eagerly() and sequences.shape.rank > 1 and sequences.shape[1] > FEW_STEPS)


def _may_be_traced(layer: Any) -> bool:
    """Return whether a layer has a loop (is not unrolled), has all its variables already, and uses their own values.

    A trace reads the variables themselves, and so would ignore the substitute values of a surrounding scope.
    """
    scope = get_stateless_scope()
    has_others = scope is not None and any(scope.get_current_value(weight) is not None for weight in layer.weights)
    return not (layer.unroll or has_others) and all(member.built for member in layers_within(layer))


def _for_any_batch(value: Any) -> Any:
    """Replace a tensor by its spec with an open batch size. Other values stay as they are."""
    return tf.TensorSpec([None, *value.shape[1:]], value.dtype) if tf.is_tensor(value) else value
