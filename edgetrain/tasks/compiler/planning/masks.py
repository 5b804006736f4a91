"""Pass Keras's masks of padding from layer to layer while a plan for the engine in C is made.

Keras does this in `Layer.__call__`, which `walk` replaces. In a plan, a mask is an ordinary result with the numbers 0
and 1. It has a 1 for each step of a sequence that is not padding.

A *plan* is the list of a model's operators, which a `Builder` collects. Its results are Keras's symbolic tensors, to
which Keras attaches their masks (`get_keras_mask`).
"""

from functools import reduce
from inspect import BoundArguments
from typing import Any

from keras import KerasTensor, tree

from edgetrain.tasks.compiler.planning.builder import Builder, NoPlan, Tensor, is_batch, shape_of
from edgetrain.tasks.keras_internals import get_keras_mask


def fill_in_masks(call: BoundArguments) -> Any:
    """Set a call's missing arguments for masks to those of its tensors.

    `call` has the arguments of a layer's `call`, and is changed in place. Return the mask that the layer's result may
    inherit: the argument `mask`, or else that of the first argument. It is nested as that argument is, and has None for
    a tensor without a mask.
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
    """Return the mask of the numbers that are not 0. A tensor that is a mask already needs no new operator."""
    return x if plan.is_mask(x) else plan.add("activation", [x], activation="nonzero")


def all_of(plan: Builder, masks: list[Tensor | None], steps: int) -> Tensor:
    """Return the mask [batch, steps] of a sequence's steps that none of the `masks` excludes. None excludes nothing.

    Raises:
        NoPlan: a mask has another shape.
    """
    present = [mask for mask in masks if mask is not None]
    if any(not is_batch(mask) or shape_of(mask) != (steps,) for mask in present):
        raise NoPlan("its mask is not one number for each step of an example")
    # The product of masks is their logical "and". Without any, the result is a constant of ones.
    return reduce(lambda a, b: plan.add("multiply", [a, b]), present) if present else plan.repeated(1, (steps,))
