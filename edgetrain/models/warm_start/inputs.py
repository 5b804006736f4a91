"""Adapt a model's first layer to other inputs, and to other scales of them. A new input starts without effect.

The weights of a version expect its own columns, in their order, and standardised by its own means and deviations. If
the first trained layer is linear, its kernel and bias can make up for changes of all these (ADR 65).

A *scaling* (`layers.py`) says for each number that this layer reads which input it comes from, with which factor and
offset. It is an array [height, width, channels, 3], whose last axis is indexed by `PLACE`, `SCALE` and `OFFSET`.

An `InputMatch` says how each old input follows from the new ones: it is an `offset` plus the new inputs at the keys of
`factors`, each times its factor. A removed input has no factors, and its mean as the offset.

A spec's *plan* lists the model's operators as steps. Without one, the weights' shapes have to identify the layer, and
inputs can only be added, removed or reordered. `spec.x` is the model's input, `spec.features` the output of its frozen
first layers, and `spec.seen` whichever of these the trainable part gets.

The functions that plan do not touch any weights. They return a `Change`: a function that later replaces them in place,
and whose second argument has the new model's initial weights.
"""

from collections.abc import Mapping
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.contracts import PlanStep, TaskSpec
from edgetrain.inputs.tables.columns import Number
from edgetrain.inputs.tables.matching import InputMatch, OldInput
from edgetrain.models.warm_start.frozen import Front, compare_features, measure_normalization
from edgetrain.models.warm_start.layers import (
    LINEAR,
    OFFSET,
    PLACE,
    SCALE,
    CannotCarry,
    Change,
    Layer,
    Shapes,
    Weights,
    find_axes,
    get_layer,
    make_scaling,
    resize,
    trace_inputs,
)

#: The remedy in most of this module's errors.
RESTORE: Final = "restore its columns and their scales, which are in its task.json"
#: A shift of a standardised input up to this is rounding.
NO_SHIFT: Final = 1e-5


def plan_inputs(
    old: TaskSpec, new: TaskSpec, match: InputMatch | None, fronts: tuple[Front, Front] | None, shapes: Shapes
) -> Change | None:
    """Return the change of the first layer, if it needs one, and record its new `shapes`.

    Args:
        old: The spec of the version.
        new: The spec of the task's current model.
        match: How their inputs correspond, or None if these have no names.
        fronts: Functions that run the frozen layers of the old and of the new model, if they can be run.
        shapes: The shape of each old weight. It is updated to the shapes after the change.

    Raises:
        CannotCarry: that layer, or the scaling before it, is not known.
    """
    # These scalings change nothing: each number keeps its place, with the factor 1 and the offset 0.
    starts = make_scaling(old.seen.shape), make_scaling(new.seen.shape)
    # With frozen layers there are three cases. If they only normalise, they count as part of the scaling. If they
    # cannot be run or compared, they are taken to be unchanged. Otherwise their features are compared, and these take
    # the place of the inputs, so that `match` no longer applies.
    if old.features or new.features:
        if fronts is not None:
            old_scaling, new_scaling = map(measure_normalization, (old, new), fronts, strict=True)
            if old_scaling is not None and new_scaling is not None:
                return _plan_first_layer(old, new, match, (old_scaling, new_scaling), shapes)
        if match is not None and not match.keeps_places:
            raise CannotCarry("the columns have changed, and frozen layers read them", RESTORE)
        if fronts is None or (old.x, old.features) != (new.x, new.features):
            _check_column_scales(match)
            return None
        match = None
        starts = (compare_features(new, *fronts), starts[1])
    return _plan_first_layer(old, new, match, starts, shapes)


def _plan_first_layer(
    old: TaskSpec, new: TaskSpec, match: InputMatch | None, starts: tuple[Array, Array], shapes: Shapes
) -> Change | None:
    """Do the same as `plan_inputs`, given the scalings that the two models' trainable parts get."""
    # Inputs without names cannot be matched. `plan_carry` refuses the weights if their shapes then differ.
    if match is None and old.seen.shape != new.seen.shape:
        return None
    # For each model, the steps that first compute with the inputs, each with its scaling. Without a plan, none.
    before, after = map(trace_inputs, (old, new), starts, strict=True)
    if not before or not after:
        _check_column_scales(match)
        if not _keeps_scales(match, *starts):
            raise CannotCarry("its frozen layers have other scales, and its next layer is not known", "restore them")
        return None if match is None or match.keeps_places else _plan_by_shape(old, new, match, shapes)
    old_step, old_scaling = before[0]
    new_step, new_scaling = after[0]
    is_single = len(before) == len(after) == 1 and old_step.operator == new_step.operator
    # One dense layer can make up for any change of columns. Other linear layers can make up only for new scales, and a
    # batch normalisation only for a new order.
    if is_single and old_step.operator == "dense" and match is not None:
        return _plan_dense(
            get_layer(old, old_step), match, old_scaling.reshape(-1, 3), new_scaling.reshape(-1, 3), shapes
        )
    if match is None or match.keeps_places:
        # Both models read the same scalings. Their bytes serve as keys, because arrays cannot be in a set.
        if {one.tobytes() for _, one in before} == {one.tobytes() for _, one in after}:
            return None
        if (
            is_single
            and old_step.operator in LINEAR
            and np.array_equal(old_scaling[..., PLACE], new_scaling[..., PLACE])
        ):
            return _plan_rescaling(get_layer(old, old_step), old_step, old_scaling, new_scaling)
    elif is_single and old_step.operator == "batch_normalization" and _keeps_scales(match, old_scaling, new_scaling):
        return _plan_by_shape(old, new, match, shapes)
    first = listed([old_step.operator for old_step, _ in after])
    raise CannotCarry(
        f"the inputs or their scales have changed, and the model reads them with {first} instead of one Dense layer",
        "restore the layers before that" if match is None else RESTORE,
    )


def _plan_dense(layer: Layer, match: InputMatch, old: Array, new: Array, shapes: Shapes) -> Change | None:
    """Plan a dense layer that read the scaling `old` [rows, 3], and now reads `new`.

    Each number that the old layer read is a linear function of those that the new layer reads. Its row of the kernel is
    therefore added to their rows, with these factors, and the constant goes into the bias.
    """
    # Nothing has changed: the scalings are equal, and each old input is the new one at the same position.
    if np.array_equal(old, new) and match.inputs == tuple(OldInput({at: 1.0}) for at in range(match.new.width)):
        return None
    # The row of the new kernel that reads each new input.
    rows = {int(place): row for row, place in enumerate(new[:, PLACE]) if new[row, SCALE]}
    # The column of each old input. A column has an input for each scale, and one more if it marks gaps.
    columns = [column for column in match.old.columns for _ in range(len(column.scales) + column.gaps)]
    terms = list[tuple[int, int, float]]()  # the old row, the new row, and the factor
    shifts = np.zeros(len(old))
    for row, (place, scale, offset) in enumerate(old):
        old_input = match.inputs[int(place)]
        column = columns[int(place)]
        if not old_input.factors and isinstance(column, Number) and column.mean is None:
            continue  # only the model knows the mean of this removed column, which it scales to 0
        if not old_input.factors.keys() <= rows.keys():
            raise CannotCarry(f"the model no longer reads column {column.name}", "remove that column from the task")
        row_terms = [(row, rows[at], scale * factor / new[rows[at], SCALE]) for at, factor in old_input.factors.items()]
        shifts[row] = (
            scale * old_input.offset + offset - sum(factor * new[new_row, OFFSET] for _, new_row, factor in row_terms)
        )
        terms += row_terms
    _check_shifts(layer, shifts)
    resize(shapes, layer.kernel, 0, len(new))

    def change(weights: Weights, _: Mapping[str, Array]) -> None:
        kernel = weights[layer.kernel].astype(np.float64)
        weights[layer.kernel] = np.zeros((len(new), kernel.shape[1]))
        for row, new_row, factor in terms:
            weights[layer.kernel][new_row] += factor * kernel[row]
        if layer.bias is not None:
            weights[layer.bias] = weights[layer.bias] + (shifts[:, None] * kernel).sum(0)

    return change


def _plan_rescaling(layer: Layer, step: PlanStep, old: Array, new: Array) -> Change:
    """Plan a linear layer whose inputs keep their places, and have the scaling `new` instead of `old`."""
    # A dense kernel has a row for each number, and a convolution's for each channel. All positions share the latter, so
    # they must have the same scale and offset.
    rows = old[..., SCALE].size if step.operator == "dense" else old.shape[2]
    old = old.reshape(-1, rows, 3)
    new = new.reshape(-1, rows, 3)
    if not (new[..., SCALE].all() and all(np.allclose(one[..., SCALE:], one[0, :, SCALE:]) for one in (old, new))):
        raise CannotCarry(f"{layer.kernel} cannot make up for the new scales of its inputs", "restore the scales")
    # For each row of the kernel, the old number is `factors` times the new one, plus `shifts`.
    factors = old[0, :, SCALE] / new[0, :, SCALE]
    shifts = old[0, :, OFFSET] - factors * new[0, :, OFFSET]
    _check_shifts(layer, shifts, is_padded=step.padding == "same")

    def change(weights: Weights, _: Mapping[str, Array]) -> None:
        kernel = weights[layer.kernel]
        # The kernel is [..., rows, outputs].
        weights[layer.kernel] = factors[:, None] * kernel
        if layer.bias is not None:
            weights[layer.bias] = weights[layer.bias] + (shifts[:, None] * kernel).reshape(-1, kernel.shape[-1]).sum(0)

    return change


def _plan_by_shape(old: TaskSpec, new: TaskSpec, match: InputMatch, shapes: Shapes) -> Change:
    """Move the rows of the first matrix, and of the vectors before it, if no other axis has the size of the inputs."""
    # Each weight and axis that has the number of inputs in both models. In a Keras kernel, the inputs are on axis -2.
    axes = find_axes(old, new, (match.old.width, match.new.width), -2)
    pairs = _pair_inputs(match)
    names = [name for name, _ in axes]
    # They must be the model's first weights: any vectors, such as a normalisation's, and then one matrix.
    if names != [*shapes][: len(names)] or [len(shapes[name]) for name in names] != [*[1] * (len(names) - 1), 2]:
        raise CannotCarry(
            "the columns have changed, and the shapes do not show which weights read them "
            f"({listed(names) or 'none'} may)",
            RESTORE,
        )
    for name, axis in axes:
        resize(shapes, name, axis, match.new.width)

    def change(weights: Weights, fresh: Mapping[str, Array]) -> None:
        for name, axis in axes:
            rows = np.moveaxis(weights[name], axis, 0)
            # A new input gets a vector's initial value, and a row of zeros in the matrix, so it has no effect yet.
            moved = fresh[name].copy() if rows.ndim == 1 else np.zeros((match.new.width, rows.shape[1]))
            moved[[*pairs.values()]] = rows[[*pairs]]
            weights[name] = np.moveaxis(moved, 0, axis)

    return change


def _pair_inputs(match: InputMatch) -> dict[int, int]:
    """Return the new position for the old position of each input that remains."""
    return {at: next(iter(one.factors)) for at, one in enumerate(match.inputs) if one.factors}


def _keeps_scales(match: InputMatch | None, old: Array, new: Array) -> bool:
    """Return whether two scalings have all inputs in their order, and treat those that remain alike."""
    if match is None:
        return np.array_equal(old, new)
    old = old.reshape(-1, 3)
    new = new.reshape(-1, 3)
    pairs = _pair_inputs(match)
    in_order = [old[:, PLACE].tolist(), new[:, PLACE].tolist()] == [
        [*range(match.old.width)],
        [*range(match.new.width)],
    ]
    return in_order and np.array_equal(old[[*pairs], SCALE:], new[[*pairs.values()], SCALE:])


def _check_column_scales(match: InputMatch | None) -> None:
    """Refuse a column with another mean or deviation, for a model that may or may not standardise with them."""
    if match is None:
        return
    old = match.old
    new = match.new
    names = [column.name for column in old.columns for _ in range(len(column.scales) + column.gaps)]
    pairs = _pair_inputs(match).items()
    if changed := [
        names[at] for at, to in pairs if (old.means[at], old.variances[at]) != (new.means[to], new.variances[to])
    ]:
        raise CannotCarry(
            f"the mean or deviation of {listed(changed)} has changed, and it is not known how this model uses them",
            "copy the earlier values from its task.json into the task's `columns`",
        )


def _check_shifts(layer: Layer, shifts: Array, *, is_padded: bool = False) -> None:
    """Refuse shifted inputs that the layer's bias cannot make up for: it has none, or pads its input with zeros."""
    if (layer.bias is None or is_padded) and np.abs(shifts).max() > NO_SHIFT:
        why = "pads them with zeros" if is_padded else "has no bias"
        raise CannotCarry(f"the inputs have other means, and the layer of {layer.kernel} {why}", "restore the means")
