"""Pass Keras's masks of padding from layer to layer while a plan for the engine in C is made.

Keras does this in `Layer.__call__`, which `walk` replaces. In a plan, a mask is an ordinary result with the numbers 0
and 1.
"""

from functools import reduce
from inspect import BoundArguments
from typing import Any

from keras import KerasTensor, tree

from edgetrain.tasks.compiler.planning.builder import Builder, NoPlan, Tensor, is_batch, shape_of
from edgetrain.tasks.keras_internals import get_keras_mask


def fill_in_masks(call: BoundArguments) -> Any:
    """Set a call's missing arguments for masks to those of its tensors.

    Return the mask that the layer's result may inherit.
    """
    tensors = {
        name: value
        for name, value in call.arguments.items()
        if any(isinstance(part, KerasTensor) for part in tree.flatten(value))
    }
    for name, value in tensors.items():
        # This is Keras's rule: a single tensor argument fills `mask`, and each of several fills one such as
        # `query_mask`.
        argument = "mask" if len(tensors) == 1 else f"{name}_mask"
        if argument in call.signature.parameters and call.arguments.get(argument) is None:
            call.arguments[argument] = tree.map_structure(get_keras_mask, value)
    mask = call.arguments.get("mask")
    return tree.map_structure(get_keras_mask, call.args[0]) if mask is None else mask


def nonzero(plan: Builder, x: Tensor) -> Tensor:
    """Return the mask of the numbers that are not 0."""
    return x if plan.is_mask(x) else plan.add("activation", [x], activation="nonzero")


def all_of(plan: Builder, masks: list[Tensor | None], steps: int) -> Tensor:
    """Return the mask of the steps that no mask excludes."""
    present = [mask for mask in masks if mask is not None]
    if any(not is_batch(mask) or shape_of(mask) != (steps,) for mask in present):
        raise NoPlan("its mask is not one number for each step of an example")
    return reduce(lambda a, b: plan.add("multiply", [a, b]), present) if present else plan.repeated(1, (steps,))
