"""Find a model's first and last layers, and the fixed scaling around them, in its `task.json`.

The spec's *plan* lists the model's operators as steps. A step's `sources` are the results that it reads: 0 is the
model's input, and n is the result of the n-th step. Steps before the first trained layer often only select, scale or
shift the input. Their combined effect is called a *scaling*, and `trace_inputs` computes it.

A *warm start* carries the weights of an old version over to a new model, which may have other inputs or outputs. The
modules next to this one use these layers to adapt the weights. Every result of a plan has the shape [height, width,
channels], so a vector is [1, 1, n].
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import PlanStep, TaskSpec

LINEAR: Final = ("dense", "pointwise", "convolution")
#: Operators that change no number at inference.
NEUTRAL: Final = ("flatten", "reshape", "dropout")
#: A scaling is an array [height, width, channels, 3]. Its last axis describes one number of a step's result:
#: that number is the input at position PLACE, times SCALE, plus OFFSET.
PLACE, SCALE, OFFSET = range(3)

Weights = dict[str, Array]
Shapes = dict[str, tuple[int, ...]]
#: Replaces some of the carried weights. Its second argument has the new model's initial weights.
Change = Callable[[Weights, Mapping[str, Array]], None]


class CannotCarry(Exception):
    """The weights of a version cannot be carried over. The message has the cause and the remedy."""

    def __init__(self, cause: str, remedy: str) -> None:
        super().__init__(f"{cause}: {remedy}, or leave out base_version to train from the start")


@dataclass(frozen=True)
class Layer:
    """The names of a linear layer's weights."""

    kernel: str
    bias: str | None = None


def get_layer(spec: TaskSpec, step: PlanStep) -> Layer:
    """Return the layer of one of a plan's `LINEAR` steps."""
    # `step.weights` has the positions of the kernel and of any bias among the task's weights.
    return Layer(*(spec.weights[at].name for at in step.weights))


def make_scaling(shape: Sequence[int], scale: Array | float = 1.0, offset: Array | float = 0.0) -> Array:
    """Return the scaling of an example of this `shape` whose numbers keep their places.

    `scale` and `offset` are single numbers, or have one entry for each number of the flattened example.
    """
    # The shape gets leading axes of 1, up to three axes.
    image = (1, 1, 1, *shape)[-3:]
    return np.stack(np.broadcast_arrays(np.arange(np.prod(shape)), scale, offset), -1).reshape(-1, *image[1:], 3)


def trace_inputs(spec: TaskSpec, start: Array) -> list[tuple[PlanStep, Array]]:
    """Return the first steps that do more than scale or rearrange the input, each with the scaling that it reads.

    `start` is the scaling of the plan's input.
    """
    scalings = {0: start}
    first = list[tuple[PlanStep, Array]]()
    for number, step in enumerate(spec.plan, 1):
        read = [scalings[source] for source in step.sources if source in scalings]
        if read and (result := _pass_through(spec, step, read)) is not None:
            scalings[number] = result
        else:
            first += [(step, scaling) for scaling in read]
    return first


def trace_outputs(spec: TaskSpec) -> tuple[PlanStep, Array, Array]:
    """Return the last step of a plan that does more than scale, and the factors and offsets that follow it."""
    step = spec.plan[-1]
    scale = np.ones(1)
    offset = np.zeros(1)
    # Walk back through the steps that only scale. The source 0 is the model's input, where the walk has to end.
    while (step_scaling := _read_scaling(spec, step)) is not None and step.sources[0]:
        step_scale, step_offset = step_scaling
        # Factors of different lengths cannot be combined, unless they are single numbers.
        if len({scale.size, offset.size, step_scale.size, step_offset.size} - {1}) > 1:
            break
        # This step comes before those seen so far, so their scale applies to its offset.
        offset = offset + scale * step_offset.ravel()
        scale = scale * step_scale.ravel()
        step = spec.plan[step.sources[0] - 1]
    return step, scale, offset


def find_axes(old: TaskSpec, new: TaskSpec, sizes: tuple[int, int], keras_axis: int) -> list[tuple[str, int]]:
    """Return each weight and axis that has these two `sizes` in the two models.

    `sizes` has the old size and the new one. In a Keras model, only `keras_axis` counts: -2 for a kernel's inputs, or
    -1 for its outputs. A user's own trainer may lay out its weights in any way, so all of their axes count.
    """
    shapes = {tensor.name: tensor.shape for tensor in new.weights}
    return [
        (tensor.name, axis)
        for tensor in old.weights
        for axis, extents in enumerate(zip(tensor.shape, shapes.get(tensor.name, ()), strict=False))
        if extents == sizes and (new.trainer is not None or axis == keras_axis % len(tensor.shape))
    ]


def resize(shapes: Shapes, name: str, axis: int, size: int) -> None:
    """Set the size of one axis of a weight in `shapes`, the shapes that the weights will have after their changes."""
    shape = [*shapes[name]]
    shape[axis] = size
    shapes[name] = tuple(shape)


def _pass_through(spec: TaskSpec, step: PlanStep, read: Sequence[Array]) -> Array | None:
    """Return the scaling that a step makes of those that it reads, or None if it computes something else."""
    # A concatenation joins the channels. It is a scaling only if all of its sources are.
    if step.operator == "concatenate" and len(read) == len(step.sources):
        return np.concatenate(read, 2)
    # A crop that reaches beyond its source is filled with zeros, which come from no input, so it is not a scaling.
    if step.operator == "crop" and step.shape is not None and min(step.start) >= 0:
        part = read[0][tuple(slice(at, at + size) for at, size in zip(step.start, step.shape, strict=True))]
        return part if part.shape[:-1] == step.shape else None
    if step.operator in ("flatten", "reshape"):
        return read[0].reshape(*(step.shape or (1, 1, -1)), 3)
    if (step_scaling := _read_scaling(spec, step)) is None:
        return None
    step_scale, step_offset = step_scaling
    place, scale, offset = np.moveaxis(read[0], -1, 0)
    return np.stack([place, scale * step_scale, offset * step_scale + step_offset], -1)


def _read_scaling(spec: TaskSpec, step: PlanStep) -> tuple[Array, Array] | None:
    """Return the constant factor and offset that a step applies to its first source, if it does nothing else."""
    if step.relu or step.activation:
        return None
    # A neutral step has the defaults, a scale of 1 and an offset of 0.
    if step.operator in ("rescaling", *NEUTRAL):
        return np.array(step.scale), np.array(step.offset)
    if step.operator not in ("add", "multiply") or len(step.sources) != 2 or not step.sources[1]:
        return None
    if (other := spec.plan[step.sources[1] - 1]).operator != "constant":
        return None
    # A constant has all of its values, or a single one that stands for all.
    values = np.reshape(other.values, other.shape if other.shape and len(other.values) > 1 else -1)
    return (np.ones(1), values) if step.operator == "add" else (values, np.zeros(1))
