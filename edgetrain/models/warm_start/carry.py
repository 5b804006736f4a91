"""Plan how the weights of a version become the first weights of a task's current model (ADR 65).

Since that version, the task may have gained or lost classes and columns, or got other scales or a larger network.
Classes and inputs are matched by name. The weights are then rewritten so that the new model answers as the old one did
on what remains: `inputs.py` adapts the first layer, `outputs.py` the last, `growing.py` those between, and `trees.py` a
forest.

Planning needs no trained weights, and `Carry.apply` then changes them. Runs (`server/state/base_weights.py`)
and training jobs (`training_jobs/learner.py`) both use this.

`old` and `new` are the `task.json` of the version and of the current model. `classes` (a `NameMatch`) says where each
old class is among the new ones. `inputs` (an `InputMatch`) has a formula for each old input, whose `factors` multiply
new inputs; it is None unless both models have named columns. *Statistics* are weights that a model updates itself, such
as the moving means of a normalisation. A *trainer* is a task's own training code.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.contracts import TaskSpec
from edgetrain.inputs.declarations import compare_encodings, find_settings
from edgetrain.inputs.tables.matching import InputMatch, NameMatch, match_classes, match_inputs
from edgetrain.models.warm_start.frozen import Front
from edgetrain.models.warm_start.growing import plan_growth
from edgetrain.models.warm_start.inputs import plan_inputs
from edgetrain.models.warm_start.layers import CannotCarry, Change, Shapes, Weights
from edgetrain.models.warm_start.outputs import plan_outputs
from edgetrain.models.warm_start.trees import plan_trees


@dataclass(frozen=True)
class Carry:
    """The `changes` that a version's weights need, and `notes` about them for the user.

    Both are empty if the weights fit as they are.
    """

    changes: tuple[Change, ...] = ()
    notes: tuple[str, ...] = ()

    def apply(self, base: Mapping[str, Array], fresh: Mapping[str, Array]) -> Weights:
        """Return the new model's weights, given those of the version (`base`) and the model's initial ones (`fresh`).

        Each change replaces some entries of the dict in place. The result has exactly the names and types of `fresh`,
        whose values fill in for missing weights.
        """
        weights = dict(base)
        for change in self.changes:
            change(weights, fresh)
        return {name: np.asarray(weights.get(name, initial), initial.dtype) for name, initial in fresh.items()}


def plan_carry(
    old: TaskSpec,
    new: TaskSpec,
    fronts: tuple[Front, Front] | None = None,
    optional: Collection[str] = (),
    *,
    only_old: bool = False,
) -> Carry:
    """Plan the weights with which the new model answers as the old one did, for the classes and inputs that remain.

    Args:
        old: the spec of the version.
        new: the spec of the task's current model.
        fronts: functions that run the frozen layers of the old and of the new model, if both have some.
        optional: names of weights that the old model may lack. It may always lack statistics.
        only_old: whether the weights are for measuring the old model. They then never predict a new class.

    Raises:
        CannotCarry: the message has the cause and the remedy.
    """
    classes = match_classes(old, new)
    inputs = match_inputs(old, new)
    _check_input_kind(old, new)
    _check_related(old, new, classes, inputs)
    # A standalone model is a forest of boosted trees, which has no layers.
    if old.is_standalone or new.is_standalone:
        change = plan_trees(old, new, classes, inputs, only_old=only_old)
        return Carry() if change is None else Carry((change,), tuple(_describe(new, classes, inputs, [])))
    # `shapes` describes the weights that the version has, and `wanted` those that it has to provide.
    shapes = {tensor.name: tensor.shape for tensor in old.weights}
    # The weights that the version lacks and need not have. They keep the new model's initial values.
    may_lack = {*optional, *new.statistics} - shapes.keys()
    wanted = {tensor.name: tensor.shape for tensor in new.weights if tensor.name not in may_lack}
    # `model` is the name of the task's model. Another model must at least have weights with the same names.
    if old.model != new.model and shapes.keys() != wanted.keys():
        raise _refuse_other_model(old, new, shapes, wanted)
    # Both calls update `shapes` to what the weights will have after their change. Each returns None if its layer needs
    # no change.
    first_layer = plan_inputs(old, new, inputs, fronts, shapes)
    last_layer = plan_outputs(old, new, classes, shapes, only_old=only_old)
    # Any remaining difference must be one that a larger network explains.
    growth = None
    if shapes != wanted and (growth := plan_growth(old, new, shapes)) is None:
        raise _refuse_other_model(old, new, shapes, wanted)
    changes = tuple(change for change in (first_layer, last_layer, growth) if change is not None)
    if not changes and old.weights == new.weights:
        return Carry()
    # Phrases for the notes, about weights that start from their initial values.
    fresh: list[str] = []
    if growth is not None:
        fresh.append("the further units of the larger network")
    if may_lack - {*optional}:
        fresh.append("the statistics of its normalisation")
    return Carry(changes, tuple(_describe(new, classes, inputs, fresh)))


def _check_input_kind(old: TaskSpec, new: TaskSpec) -> None:
    """Refuse a version whose declared input means something else, even if it has the same shape."""
    before = find_settings(old)
    after = find_settings(new)
    if before is None or after is None:
        return
    meanings = ({"kind": one.kind, **one.describe_meaning()} for one in (before, after))
    if (differing := compare_encodings(*meanings)) is not None:
        raise CannotCarry(
            f"its input has {differing[0]}, and the task now has {differing[1]}", "restore its input_kind"
        )


def _check_related(old: TaskSpec, new: TaskSpec, classes: NameMatch, inputs: InputMatch | None) -> None:
    """Refuse a version of which nothing remains, or whose trainer had other frozen weights."""
    if (old.trainer and old.trainer.frozen) != (new.trainer and new.trainer.frozen):
        raise CannotCarry(
            "it was trained with other frozen weights than the task has now",
            "restore these, download its state_dict and let initial_weights return that",
        )
    # `kind` is the kind of task, such as classification or regression.
    if old.kind != new.kind and not classes.is_same:
        raise CannotCarry(f"it is for {old.kind}, and the task is now for {new.kind}", "choose another version")
    if not (classes.is_same or classes.pairs):
        raise CannotCarry(
            f"the task has none of its labels ({listed(old.labels) or 'they have no names'})", "restore their names"
        )
    # An old input without `factors` follows from no new input, so it was removed.
    if inputs is not None and not any(one.factors for one in inputs.inputs):
        raise CannotCarry(f"the task has none of its inputs ({listed(inputs.old.names)})", "restore their names")


def _refuse_other_model(old: TaskSpec, new: TaskSpec, shapes: Shapes, wanted: Shapes) -> CannotCarry:
    """Return the error for weights that do not fit the new model. It names the first tensor that differs."""
    name = next(name for name in wanted | shapes if shapes.get(name) != wanted.get(name))
    old_shape, new_shape = (list(one[name]) if name in one else "missing" for one in (shapes, wanted))
    remedy = "restore its layers" if old.model == new.model else f"return to model {old.model}"
    # The task now has frozen weights (`constants`), and the version has more trained ones: it may have trained the
    # backbone, too.
    if new.constants and shapes.keys() > wanted.keys():
        remedy = "if its backbone was tuned, train with tune_backbone again"
    elif old.x != new.x and match_inputs(old, new) is None:
        remedy = f"inputs without names cannot be matched, so restore the input shape {list(old.x.shape)}"
    return CannotCarry(
        f"its weights belong to another model ({name} is {old_shape} there, and {new_shape} now)", remedy
    )


def _describe(new: TaskSpec, classes: NameMatch, inputs: InputMatch | None, fresh: list[str]) -> Iterator[str]:
    """Yield the notes for the user: what is carried over, what starts fresh, and what is dropped.

    `fresh` names what starts fresh apart from new classes and inputs.
    """
    word, words = ("class", "classes") if new.kind in ("classification", "detection") else ("label", "labels")
    kept: list[str] = []
    if len(classes.old) > 1:
        kept.append(f"{len(classes.pairs)} of its {len(classes.old)} {words}")
    added, removed = ([f"{word} {name}" for name in names] for names in (classes.added, classes.removed))
    if inputs is not None:
        kept.append(f"{sum(bool(one.factors) for one in inputs.inputs)} of its {inputs.old.width} inputs")
        added = [*added, *inputs.added]
        removed = [*removed, *inputs.removed]
    yield f"Carried over from the base version, in the task's order and scales: {' and '.join(kept) or 'all weights'}."
    if added or fresh:
        yield f"Starting fresh: {listed([*added, *fresh])}."
    if removed:
        yield f"Dropped: {listed(removed)}."
