"""Add the steps for the functions of `keras.ops` and `keras.activations` to a plan for the engine in C.

`OPERATIONS` has a function for each, which `walk` calls in place of the operation; the layers' functions use them too.
The engine has few operators, so most are expressed by others: a sum is a mean times a count, and a slice is a crop. A
*batch* is a tensor that depends on the examples, unlike a weight or a constant.

A *plan* is the list of the engine's steps for a model. `Builder.add` appends a step and returns its symbolic result,
and `NoPlan` means that the engine cannot express the model. `shape_of` gives the shape of one example, without the
batch's axis. The engine sees each example as an *image* of three axes. A *mask* is a batch with only 0 and 1, which is
how the engine holds booleans; `nonzero` makes one.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial, reduce
from math import prod
from typing import Any, Final

import numpy as np
from keras import KerasTensor, Variable

from edgetrain.contracts import PlannedOperator
from edgetrain.contracts.plans import MAX_SOURCES
from edgetrain.models.runtime.native.shapes import RANK_OF_IMAGE, image_of
from edgetrain.tasks.compiler.planning.builder import Builder, NoPlan, Tensor, is_batch, shape_of
from edgetrain.tasks.compiler.planning.masks import nonzero

#: The name of an activation in Keras and in plans -> that of its operation.
CURVES: Final = {
    **{name: name.title() for name in ("sigmoid", "tanh", "silu", "selu", "softplus", "softsign", "mish")},
    "hard_sigmoid": "HardSigmoid",
    "hard_silu": "HardSilu",
}


def activated(plan: Builder, x: Tensor, function: Callable[[Tensor], Tensor] | None) -> Tensor:
    """Apply a layer's activation. Keras's own cannot all be called with symbolic tensors."""
    name = getattr(function, "__name__", "")
    if name in CURVES and function.__module__.startswith("keras."):
        return plan.add("activation", [x], activation=name)
    return x if function is None else function(x)


def combined(plan: Builder, operator: PlannedOperator, operands: Sequence[Any]) -> Tensor:
    """Add or multiply batches, weights and constants, which are repeated as in NumPy."""
    if (
        operator == "add"
        and len(operands) <= MAX_SOURCES
        and all(map(is_batch, operands))
        and len({x.shape for x in operands}) == 1
    ):
        return plan.add("add", operands)
    return reduce(partial(_pair, plan, operator), operands)


def _pair(plan: Builder, operator: PlannedOperator, first: Any, second: Any) -> Tensor:
    """Add or multiply two operands, of which at least one is a batch."""
    # The larger batch comes first, and the other operand is broadcast to it.
    first, second = sorted((first, second), key=lambda x: prod(shape_of(x)) if is_batch(x) else 0, reverse=True)
    shape = shape_of(first)
    if not isinstance(second, KerasTensor | Variable) and np.ndim(second) == 0:
        scale, offset = (1.0, float(second)) if operator == "add" else (float(second), 0.0)
        return plan.add("rescaling", [first], scale=scale, offset=offset)
    second_shape = tuple(second.shape if hasattr(second, "shape") else np.shape(second))
    # As in NumPy, missing leading axes have length 1. A weight or a constant must not extend along the batch.
    batch, *example_shape = (1,) * (1 + len(shape) - len(second_shape)) + second_shape
    if batch != (None if is_batch(second) else 1) or len(example_shape) != len(shape):
        raise NoPlan(f"it joins the shapes {list(first.shape)} and {list(second_shape)}")
    # `repeated` turns a weight or a constant into a batch of equal examples, and only reshapes a tensor.
    return plan.add(operator, [first, plan.repeated(second, tuple(example_shape))])


def _subtract(plan: Builder, _: Any, x1: Any, x2: Any) -> Tensor:
    # `_pair` can negate only a batch, so a weight is subtracted as -(-x1 + x2).
    if isinstance(x2, Variable) or (isinstance(x2, KerasTensor) and not is_batch(x2)):
        return _pair(plan, "multiply", _pair(plan, "add", _pair(plan, "multiply", x1, -1), x2), -1)
    return _pair(plan, "add", x1, _pair(plan, "multiply", x2, -1) if is_batch(x2) else -np.asarray(x2, np.float32))


def _divide(plan: Builder, _: Any, x1: Any, x2: Any) -> Tensor:
    if isinstance(x2, KerasTensor):
        return _pair(plan, "multiply", x1, plan.add("activation", [x2], activation="reciprocal"))
    return _pair(plan, "multiply", x1, 1 / np.asarray(x2, np.float64))


def _axes(x: Tensor, axis: int | Sequence[int] | None) -> list[int]:
    """Return axes of a batch as axes of an example."""
    # The batch's axis becomes -1, and is refused. So is None, which means all axes, including the batch's.
    axes = sorted(one % (1 + len(shape_of(x))) - 1 for one in ([0] if axis is None else np.ravel(axis).tolist()))
    if axes[0] < 0:
        raise NoPlan("it works along the batch's axis")
    return axes


def concatenated(plan: Builder, parts: Sequence[Tensor], axis: int) -> Tensor:
    """Join batches along any axis of their examples."""
    (example_axis,) = _axes(parts[0], axis)
    shape = shape_of(parts[0])
    rows = list(parts)
    if example_axis != len(shape) - 1:  # the engine joins only along the last axis
        rows = [plan.reshaped(x, (prod(shape[:example_axis]), -1)) for x in parts]
    while len(rows) > 1:
        rows[:MAX_SOURCES] = [plan.add("concatenate", rows[:MAX_SOURCES])]
    return plan.reshaped(rows[0], (*shape[:example_axis], -1, *shape[example_axis + 1 :]))


def reduced(plan: Builder, operator: PlannedOperator, x: Tensor, axis: Any, *, keepdims: bool) -> Tensor:
    """Take the mean or the maximum along neighbouring axes."""
    axes = _axes(x, axis)
    shape = shape_of(x)
    first = axes[0]
    end = axes[-1] + 1
    if len(axes) != end - first:
        raise NoPlan("its axes are not neighbours")
    # Reducing all axes but the channels is a pool over the whole image. Otherwise the example becomes an image [before,
    # reduced, after], which is pooled along its width.
    if first == 0 and end == len(shape) - 1 < RANK_OF_IMAGE:
        pooled = plan.add(operator, [x], size=image_of(shape)[:2])
    else:
        rows = plan.reshaped(x, (prod(shape[:first]), prod(shape[first:end]), -1))
        pooled = plan.add(operator, [rows], size=(1, prod(shape[first:end])))
    return plan.reshaped(pooled, (*shape[:first], *[1] * (len(axes) * keepdims), *shape[end:]))


def _sum(plan: Builder, operation: Any, x: Tensor) -> Tensor:
    mean = reduced(plan, "average_pooling", x, operation.axis, keepdims=operation.keepdims)
    return _pair(plan, "multiply", mean, prod(shape_of(x)) // prod(shape_of(mean)))


def bordered(plan: Builder, x: Tensor, borders: Sequence[Sequence[int]]) -> Tensor:
    """Add zeros before and after the first axes of an example, or remove numbers where a border is negative."""
    shape = shape_of(x)
    # The borders are extended to the engine's three axes. A crop reads zeros outside its source, so it also pads.
    whole = [*[(0, 0)] * (RANK_OF_IMAGE - len(shape)), *borders, *[(0, 0)] * (len(shape) - len(borders))]
    if not any(map(any, whole)):
        return x
    result = tuple(extent + sum(border) for extent, border in zip(image_of(shape), whole, strict=True))
    return plan.add("crop", [x], start=tuple(-before for before, _ in whole), shape=result)


def _get_item(plan: Builder, _: Any, x: Tensor, key: Any) -> Tensor:
    """Plan `x[key]`, for whole numbers, slices without a step, an ellipsis and new axes."""
    shape = shape_of(x)
    keys = list(key) if isinstance(key, tuple) else [key]
    if not all(index is None or index is ... or isinstance(index, int | slice) for index in keys):
        raise NoPlan("its index is computed")
    ellipsis_at = keys.index(...) if ... in keys else len(keys)
    indexed_axes = sum(index is not None and index is not ... for index in keys)
    # The ellipsis, or else the end, is filled with whole slices, so each axis has a key. `keys[0]` is the batch's.
    keys[ellipsis_at : ellipsis_at + 1] = [slice(None)] * (1 + len(shape) - indexed_axes)
    ranges = [
        range(extent)[index]
        for extent, index in zip(shape, (index for index in keys[1:] if index is not None), strict=False)
    ]
    spans = [range(index, index + 1) if isinstance(index, int) else index for index in ranges]
    if keys[0] != slice(None) or any(span.step != 1 for span in spans):
        raise NoPlan("it takes a part of the batch, or a slice with a step")
    cut = bordered(plan, x, [(-span.start, span.stop - extent) for span, extent in zip(spans, shape, strict=True)])
    # The crop keeps all axes. NumPy works out the final shape, with dropped and new axes, on an array without memory.
    return plan.reshaped(cut, np.broadcast_to(0, shape)[tuple(keys[1:])].shape)


def _reshape(plan: Builder, operation: Any, x: Tensor) -> Tensor:
    batch, *shape = operation.newshape
    if batch not in (-1, None) or not is_batch(x):
        raise NoPlan("it changes the batch's axis")
    return plan.reshaped(x, shape)


def _expand(plan: Builder, operation: Any, x: Tensor) -> Tensor:
    # The batch's unknown length is written as 0, which shows whether that axis is still the first afterwards.
    shape = np.expand_dims(np.broadcast_to(0, [extent or 0 for extent in x.shape]), operation.axis).shape
    if is_batch(x) and shape[0]:
        raise NoPlan("it changes the batch's axis")
    return plan.reshaped(x, shape[is_batch(x) :], as_batch=is_batch(x))


def _squeeze(plan: Builder, operation: Any, x: Tensor) -> Tensor:
    return plan.reshaped(x, np.squeeze(np.broadcast_to(0, shape_of(x)), tuple(_axes(x, operation.axis))).shape)


def _not_equal(plan: Builder, _: Any, x1: Tensor, x2: Any) -> Tensor:
    return nonzero(plan, x1 if isinstance(x2, int) and x2 == 0 else _subtract(plan, None, x1, x2))


def _any(plan: Builder, operation: Any, x: Tensor) -> Tensor:
    return nonzero(plan, reduced(plan, "max_pooling", nonzero(plan, x), operation.axis, keepdims=operation.keepdims))


def _cast(plan: Builder, operation: Any, x: Tensor) -> Tensor:
    # The engine has only floats, so a cast adds no step. That is right for float32, and for a mask in any type.
    if operation.dtype != "float32" and not plan.is_mask(x):
        raise NoPlan(f"it converts numbers to {operation.dtype}")
    return x


def _relu(plan: Builder, operation: Any, x: Tensor) -> Tensor:
    if getattr(operation, "threshold", 0):
        raise NoPlan("its ReLU has a threshold")
    return plan.add(
        "relu", [x], leak=getattr(operation, "negative_slope", 0.0), cap=getattr(operation, "max_value", None)
    )


def _elu(plan: Builder, operation: Any, x: Tensor) -> Tensor:
    if operation.alpha != 1:
        raise NoPlan(f"its ELU has alpha={operation.alpha}: expected 1")
    return _curve("elu", plan, operation, x)


def _curve(name: str, plan: Builder, _: Any, x: Tensor) -> Tensor:
    return plan.add("activation", [x], activation=name)


#: The name of an operation's class -> a function of the plan, the operation and its arguments.
OPERATIONS: Final[Mapping[str, Callable[..., Tensor]]] = {
    "Add": lambda plan, _, x1, x2: _pair(plan, "add", x1, x2),
    "Multiply": lambda plan, _, x1, x2: _pair(plan, "multiply", x1, x2),
    "Negative": lambda plan, _, x: _pair(plan, "multiply", x, -1),
    "Subtract": _subtract,
    "Divide": _divide,
    "TrueDivide": _divide,
    "Concatenate": lambda plan, operation, xs: concatenated(plan, xs, operation.axis),
    "Mean": lambda plan, operation, x: reduced(plan, "average_pooling", x, operation.axis, keepdims=operation.keepdims),
    "Sum": _sum,
    "GetItem": _get_item,
    "Reshape": _reshape,
    "ExpandDims": _expand,
    "Squeeze": _squeeze,
    "Cast": _cast,
    "NotEqual": _not_equal,
    "Any": _any,
    "LogicalOr": lambda plan, _, x1, x2: nonzero(plan, _pair(plan, "add", nonzero(plan, x1), nonzero(plan, x2))),
    **dict.fromkeys(("ReLU", "Relu", "LeakyRelu"), _relu),
    "Relu6": lambda plan, _, x: plan.add("relu", [x], cap=6.0),
    "Elu": _elu,
    "Gelu": lambda plan, operation, x: _curve("gelu_tanh" if operation.approximate else "gelu", plan, operation, x),
    **{operation: partial(_curve, name) for name, operation in CURVES.items()},
}
