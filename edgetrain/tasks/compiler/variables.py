"""The variables of a Keras model that a training program takes as arguments, and their names.

These are the trainable variables, and the *statistics*: variables that a layer updates by itself during training, such
as the moving mean of a batch normalisation. All other variables are constants in the program.

A model that begins with frozen layers may be split, and the program then trains only the rest, its *head*
(`frozen_prefix.py`). Variables are compared by `id`, because `==` compares their values.

Importing this module imports TensorFlow.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Any, Final
from weakref import WeakKeyDictionary

import numpy as np
import numpy.typing as npt
from keras import Layer

from edgetrain.contracts import TensorSpec
from edgetrain.errors import LayerNotSupported
from edgetrain.tasks.compiler.differentiating.settings import for_programs
from edgetrain.tasks.compiler.differentiating.tracing import Traced
from edgetrain.tasks.compiler.lowering import layers_in_order

Variable = Any
#: The attribute that `frozen_prefix.py` sets on a head. It maps each variable's `id` to its name in the whole model, in
#: that model's order, so that splitting a model changes neither.
NAMES: Final = "program_names"
#: Model -> the variables that were candidates for statistics when it was examined, and those that are.
_KNOWN: Final = WeakKeyDictionary[Any, tuple[list[Variable], list[Variable]]]()


def program_variables(model: Any) -> dict[str, Variable]:
    """Return the variables that a program trains, and its statistics, by name and in the program's order.

    A name is `layer/variable`, or the variable's full path if a layer has several variables with the same name.
    """
    ordered = list(_in_order(model))
    names = getattr(model, NAMES, None)
    if names is not None:
        variables = {id(variable): variable for _, _, variable in ordered}
        return {name: variables[key] for key, name in names.items()}
    uses = Counter(short for short, _, _ in ordered)
    return {(short if uses[short] == 1 else path): variable for short, path, variable in ordered}


def is_in_layers_order(model: Any) -> bool:
    """Return whether a program's weights are in the order of this model's layers.

    They may not be if the model is the head of a larger one, whose order they keep.
    """
    layers_order = [id(variable) for _, _, variable in _in_order(model)]
    return layers_order == [id(variable) for variable in program_variables(model).values()]


def program_weights(model: Any) -> dict[str, npt.NDArray[np.float32]]:
    """Return the values of `program_variables`."""
    return {name: np.asarray(variable.numpy(), np.float32) for name, variable in program_variables(model).items()}


def weight_specs(model: Any) -> tuple[TensorSpec, ...]:
    """Return names and shapes of `program_variables`."""
    return tuple(
        TensorSpec(name=name, shape=tuple(variable.shape)) for name, variable in program_variables(model).items()
    )


def statistics_of(model: Any) -> tuple[str, ...]:
    """Return the names of the variables that a model updates by itself during training, such as moving means."""
    changing = {id(variable) for variable in _changing(model)}
    return tuple(name for name, variable in program_variables(model).items() if id(variable) in changing)


def constrained_of(model: Any) -> tuple[str, ...]:
    """Return the names of the variables with constraints, such as a maximum norm."""
    return tuple(name for name, variable in program_variables(model).items() if variable.constraint is not None)


def _in_order(model: Any) -> Iterator[tuple[str, str, Variable]]:
    """Yield (short name, long name, variable) once for each trainable variable and statistic.

    The short name is `layer/variable`. The long one also names the inner layers between the two.
    """
    wanted = {id(variable) for variable in [*model.trainable_variables, *_changing(model)]}
    # The model comes last, for variables that belong to none of its layers.
    for layer in [*_layers(model), model]:
        for variable in layer.variables:
            if id(variable) in wanted:
                wanted.remove(id(variable))
                inside = variable.path.split(f"{layer.name}/", 1)[-1]
                yield f"{layer.name}/{variable.name}", f"{layer.name}/{inside}", variable


def _layers(model: Any) -> list[Any]:
    """Return the layers from input to output if the model's graph is simple enough, otherwise in Keras's order."""
    try:
        return [layer for layer in layers_in_order(model) if isinstance(layer, Layer)]
    except LayerNotSupported:
        return list(model.layers)


def _changing(model: Any) -> list[Variable]:
    """Return the model's statistics. Finding them needs a trace, so the result is cached for each model."""
    # A program's weights are floats. This also rules out integer state, such as the seed of a dropout layer.
    candidates = [variable for variable in model.non_trainable_variables if variable.dtype.startswith("float")]
    known = _KNOWN.get(model)
    # The candidates change if layers are frozen or unfrozen, and the model is then traced again.
    if known is None or [*map(id, known[0])] != [*map(id, candidates)]:
        known = candidates, _changed_by_a_call(model, candidates) if candidates else []
        _KNOWN[model] = known
    return known[1]


def _changed_by_a_call(model: Any, candidates: list[Variable]) -> list[Variable]:
    """Trace one call in training mode, and return the candidates to which it assigns a new value."""
    changed = list[Variable]()

    def call(x: Any) -> list[Any]:
        before = [variable.value for variable in model.non_trainable_variables]
        # `for_programs` makes the layers behave as in a compiled program. `stateless_call` assigns nothing, and returns
        # the variables' values after the call: the same object for each that is unchanged.
        with for_programs(model):
            answer, after = model.stateless_call(model.trainable_variables, before, x, training=True)
        new = {
            id(variable)
            for variable, old, now in zip(model.non_trainable_variables, before, after, strict=True)
            if now is not old
        }
        changed.extend(variable for variable in candidates if id(variable) in new)
        return [answer]

    (example,) = model.inputs
    # The graph is not needed: tracing runs `call`, here for a batch of two, which fills `changed`.
    Traced.of(call, [TensorSpec(name="x", shape=(2, *example.shape[1:]), dtype=example.dtype)])
    return changed
