"""Find out about a task from its Keras model: the shapes of examples and outputs.

Importing this module imports TensorFlow.
"""

from collections.abc import Sequence
from itertools import chain
from math import prod
from typing import Any

import keras

from edgetrain.errors import TaskInvalid
from edgetrain.tasks.base import ModelShapes
from edgetrain.tasks.keras_internals import declared_outputs, layers_within
from edgetrain.tasks.models import find_final_activation, get_named_inputs, split_into_inputs


def functional(model: Any, example: tuple[int, ...] | None) -> Any:
    """Return a model with known inputs: the model itself, or one that calls it on examples of this shape.

    Raises:
        TaskInvalid: it is not a Keras model, or the shape is unknown.
    """
    if not isinstance(model, keras.Model):
        raise TaskInvalid(f"the model is {type(model).__name__}: expected a Keras model")
    if model.layers and getattr(model, "inputs", None):
        return _fix_open_dimensions(model, example)
    if example is None or not model.layers:
        raise TaskInvalid(
            "the model does not define the shape of an example: expected `keras.layers.Input(shape)` as its first layer"
        )
    if isinstance(model, keras.Sequential):
        model.build((None, *example))
        return model
    inputs = keras.Input(example)
    return keras.Model(inputs, model(inputs))


def _fix_open_dimensions(model: Any, example: tuple[int, ...] | None) -> Any:
    """Return the model itself, or if its input has open dimensions, one that calls it with the shape `example`."""
    inputs = get_named_inputs(model)
    shapes = {name: tuple(tensor.shape[1:]) for name, tensor in inputs.items()}
    name = next((name for name, shape in shapes.items() if None in shape), None)
    if name is None:
        return model
    if example is None or len(inputs) > 1:
        raise TaskInvalid(
            f"the model's input {name} has the shape {shapes[name]}, and clients train on examples of one size: "
            "expected that size in place of None"
        )
    if len(example) != len(shapes[name]) or any(
        declared not in (None, actual) for declared, actual in zip(shapes[name], example, strict=True)
    ):
        raise TaskInvalid(
            f"the model's input has the shape {shapes[name]}, and an example {example}: expected the same"
        )
    fixed = keras.Input(example)
    wrapped = keras.Model(fixed, model(split_into_inputs(model, fixed)))
    if len(wrapped.outputs) > 1:
        wrapped.output_names = model.output_names  # `compile` knows the outputs by these
    return wrapped


def shapes_of(model: Any) -> ModelShapes:
    """Return the shapes of a functional model.

    Raises:
        TaskInvalid: its inputs or outputs have unknown shapes.
    """
    inputs = get_named_inputs(model)
    example = _join_input_shapes([tuple(tensor.shape[1:]) for tensor in inputs.values()])
    answers = [tuple(output.shape[1:]) for output in model.outputs]
    if not example or () in answers or None in (*example, *chain(*answers)):
        made = " and ".join(map(str, answers))
        raise TaskInvalid(f"the model's output for an example {example} is {made}: expected known dimensions")
    names = name_numbers(name_outputs(model), answers) if len(answers) > 1 else ()
    # Several outputs count as one row with all their numbers.
    answer = (len(names),) if names else answers[0]
    named = tuple(inputs) if len(inputs) > 1 else ()
    # `named` has the inputs' names and `names` one for each output number; each is empty unless there are several
    # inputs or outputs.
    return ModelShapes(example, answer, find_final_activation(model), named, names, *_count_parameters(model))


def name_outputs(model: Any) -> tuple[str, ...]:
    """Return the names of a functional model's outputs.

    Keras names an output after its layer, so outputs of one layer or nested model have the same name. In that case
    they get the keys of the dict in which the model returns them, or else are numbered.
    """
    names = tuple(getattr(model, "output_names", None) or ("output",))
    if len({*names}) == len(names):
        return names
    structure = declared_outputs(model)
    if isinstance(structure, dict) and len(structure) == len(names):
        # Keras flattens a dict in the order of its sorted keys.
        return tuple(sorted(structure))
    return tuple(f"output_{number}" for number in range(1, len(names) + 1))


def name_numbers(outputs: Sequence[str], answers: Sequence[tuple[int, ...]]) -> tuple[str, ...]:
    """Name each number of several outputs: after its output, with its position if the output has more than one."""
    sizes = dict(zip(outputs, map(prod, answers), strict=True))
    return tuple(name if size == 1 else f"{name}_{place}" for name, size in sizes.items() for place in range(size))


def _join_input_shapes(inputs: Sequence[tuple[int, ...]]) -> tuple[int, ...]:
    """Return an example's shape: its last axis is the concatenation of all inputs."""
    if len(inputs) == 1:
        return inputs[0]
    if len({shape[:-1] for shape in inputs}) > 1 or () in inputs or any(None in shape for shape in inputs):
        raise TaskInvalid(
            f"the model has inputs of the shapes {', '.join(str(list(shape)) for shape in inputs)}: "
            "expected parts of an example's last axis, which differ in that axis only"
        )
    return (*inputs[0][:-1], sum(shape[-1] for shape in inputs))


def _count_parameters(model: Any) -> tuple[int, int]:
    """Return how many values a model has in trained layers, and how many are frozen.

    The first number includes statistics such as moving means. The weights under LoRA's adapters count as frozen.
    """
    fixed = {
        id(variable)
        for layer in layers_within(model)
        for variable in layer.variables
        if not layer.trainable or (getattr(layer, "lora_enabled", False) and not variable.trainable)
    }
    sizes = {id(variable): prod(variable.shape) for variable in model.variables if variable.dtype.startswith("float")}
    frozen = sum(size for key, size in sizes.items() if key in fixed)
    return sum(sizes.values()) - frozen, frozen
