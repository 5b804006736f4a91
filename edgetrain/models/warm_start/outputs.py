"""Adapt a model's last layer to other classes, and to another scale of the numbers that it predicts.

Each class's column of the kernel, and its bias, move to that class's new position (ADR 65). The layer is found in the
spec's plan of operators, which also shows any fixed scaling after it. Without a plan it is found by the weights'
shapes.

This is part of a *warm start*, which *carries* the weights of an old version over to the task's new model. `carry.py`
calls `plan_outputs` with only the two specs (`task.json`), and applies the returned `Change` to the weights later.

A *scaling* is a pair (scale, offset) after the last layer, so that the model's output is `layer * scale + offset`. Each
has one number, or one for each output. Pairs such as `sizes`, `scalings` and `layers` have the old model first.
"""

from collections.abc import Mapping
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.contracts import TaskSpec
from edgetrain.inputs.tables.matching import NameMatch
from edgetrain.limits import NEVER_LOGIT
from edgetrain.models.detection.centres import BOX_NUMBERS
from edgetrain.models.warm_start.layers import (
    LINEAR,
    CannotCarry,
    Change,
    Layer,
    Shapes,
    Weights,
    find_axes,
    get_layer,
    resize,
    trace_outputs,
)

#: The logits of two classes, as multiples of a single logit.
OF_SINGLE_LOGIT: Final = (-0.5, 0.5)


def plan_outputs(
    old: TaskSpec, new: TaskSpec, classes: NameMatch, shapes: Shapes, *, only_old: bool = False
) -> Change | None:
    """Return the change of the last layer, or None if it needs none.

    Args:
        old: the spec of the version.
        new: the spec of the task's current model.
        classes: matches their labels by name.
        shapes: the shapes of the version's weights. They are updated to those after the change.
        only_old: whether the changed model must never predict a new class.

    Raises:
        CannotCarry: the last layer cannot be identified, or cannot compensate for a changed scaling.
    """
    sizes = _count_outputs(old), _count_outputs(new)
    is_same = classes.is_same and sizes[0] == sizes[1]
    scalings = [(np.ones(1), np.zeros(1))] * 2
    # `layers` will have the names of the last layer's weights, and `axis` is the kernel's axis of outputs.
    layers = None
    axis = -1
    if old.plan and new.plan:
        # For each model: (the last step that does more than scale, the scale after it, the offset after it).
        traced = trace_outputs(old), trace_outputs(new)
        steps = [one[0] for one in traced]
        scalings = [one[1:] for one in traced]
        is_rescaled = not all(map(np.array_equal, *scalings, strict=True))
        is_same &= not is_rescaled
        # The plan identifies the last layer only if it is linear in both models, and its scaling can be undone.
        if all(
            step.operator in LINEAR
            and spec.weights[step.weights[0]].shape[-1] == size
            and {scale.size, offset.size} <= {1, size}
            and scale.all()
            for spec, (step, scale, offset), size in zip((old, new), traced, sizes, strict=True)
        ):
            layers = get_layer(old, steps[0]), get_layer(new, steps[1])
        # Only a linear layer with a bias and no activation can compensate for a scaling. Otherwise the outputs can
        # still be rearranged if the scaling is unchanged and the same for all of them, so that it can be ignored.
        is_uniform = all(values.size == 1 for scaling in scalings for values in scaling)
        if layers is None or layers[0].bias is None or any(step.relu or step.activation for step in steps):
            if is_rescaled or not (is_same or is_uniform):
                raise CannotCarry(
                    "the scale of the outputs has changed, and the last layer is not linear with a bias",
                    "restore the scaling after that layer",
                )
            scalings = [(np.ones(1), np.zeros(1))] * 2
    if is_same:
        return None
    if layers is None:
        found, axis = _find_by_shape(old, new, sizes, shapes)
        layers = found, found
    layer, new_layer = layers
    (scale, offset), (new_scale, new_offset) = scalings
    resize(shapes, layer.kernel, axis, sizes[1])
    if layer.bias is not None:
        resize(shapes, layer.bias, 0, sizes[1])

    def change(weights: Weights, fresh: Mapping[str, Array]) -> None:
        """Replace the last layer in `weights`. `fresh` has the new model's initial weights."""
        # Fold the old scaling into the weights, move the outputs, and take the new scaling out again.
        kernel = move_outputs(np.moveaxis(weights[layer.kernel], axis, -1) * scale, np.zeros(sizes[1]), classes, new)
        weights[layer.kernel] = np.moveaxis(kernel / new_scale, -1, axis)
        if layer.bias is not None and new_layer.bias is not None:
            initial = fresh[new_layer.bias] * new_scale + new_offset
            bias = move_outputs(weights[layer.bias] * scale + offset, initial, classes, new)
            # `NEVER_LOGIT` is so negative that the added classes are never predicted.
            if only_old:
                bias[[classes.new.index(name) for name in classes.added]] += NEVER_LOGIT
            weights[layer.bias] = (bias - new_offset) / new_scale

    return change


def move_outputs(values: Array, initial: Array, classes: NameMatch, new: TaskSpec) -> Array:
    """Rearrange the last axis of a weight for the new labels.

    `initial` has one value for each output of the new model, and a new label gets its value from there. In a classifier
    it gets the mean of the old classes instead. That mean never exceeds the largest of the old logits.
    """
    if classes.is_same and values.shape[-1] == len(initial):
        return values
    # A single logit for two classes is split into two here, and is joined again at the end if the new model has one.
    if values.shape[-1] < len(classes.old):
        values = values * np.array(OF_SINGLE_LOGIT)
    moved = np.empty((*values.shape[:-1], max(len(initial), len(classes.new))))
    moved[...] = values.mean(-1, keepdims=True) if new.kind == "classification" else initial
    # `pairs` maps the old position of each remaining label to its new one.
    moved[..., [*classes.pairs.values()]] = values[..., [*classes.pairs]]
    moved[..., len(classes.new) :] = values[..., len(classes.old) :]  # a detector's box follows its classes
    return np.diff(moved) if len(initial) < len(classes.new) else moved


def _count_outputs(spec: TaskSpec) -> int:
    """Return the size of the last axis of a model's answer.

    That is one number for each label, and four more for a detector's box. Two classes may have a single logit.
    """
    last = spec.weights[-1].shape[-1:] if spec.weights else ()
    if spec.kind == "classification" and len(spec.labels) == len(OF_SINGLE_LOGIT) and last == (1,):
        return 1
    # Without names of labels, it is the last axis of the last weight. `last` has that one number, or none.
    return (len(spec.labels) or sum(last)) + BOX_NUMBERS * (spec.kind == "detection")


def _find_by_shape(old: TaskSpec, new: TaskSpec, sizes: tuple[int, int], shapes: Shapes) -> tuple[Layer, int]:
    """Return the last layer, and its kernel's axis of outputs, as far as the weights' shapes show them.

    A weight belongs to that layer if one of its axes has the old number of outputs in the old model, and the new number
    in the new one (`sizes`).

    Raises:
        CannotCarry: those weights are not exactly the model's last kernel, with or without a bias.
    """
    # Pairs of a weight's name and an axis. Weights with more axes come first, so a kernel precedes its bias.
    axes = sorted(find_axes(old, new, sizes, -1), key=lambda found: -len(shapes[found[0]]))
    names = [name for name, _ in axes]
    # The weights that were found must be one kernel and at most one vector, and the last of the model.
    is_one_layer = [len(shapes[name]) > 1 for name in names] in ([True], [True, False])
    # A detector with its own trainer may arrange classes and boxes in any way along that axis.
    has_own_layout = new.trainer is not None and new.kind == "detection"
    if has_own_layout or not is_one_layer or {*names} != {*[*shapes][-len(names) :]}:
        remedy = f"restore the labels {listed(old.labels)}"
        if new.trainer is not None:
            remedy += ", let initial_weights return its downloaded weights in the new order"
        raise CannotCarry(
            "the labels have changed, and the shapes do not show which weights belong to them "
            f"({listed(names) or 'none'} may)",
            remedy,
        )
    return Layer(*names), axes[0][1]
