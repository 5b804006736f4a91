"""Decide whether a version's successor keeps the thresholds that an operator has chosen (ADR 53).

A classifier's decision thresholds usually come from its task. If an operator replaces them, the version's lineage (the
record of its origin) has those in use as `thresholds`, and the task's as `task_thresholds`. So the second one
marks an operator's choice. A successor keeps that choice while the task's classes and thresholds stay the same.

This module does not import NumPy.

Thresholds have two forms here. A spec has a sequence with one number for each class. The lineage has the result of
`name_thresholds`: a dict by class name, scaled to add up to 1, which is empty if the most likely class is predicted.
"""

from typing import NamedTuple

from edgetrain.contracts import Lineage, Manifest, TaskSpec
from edgetrain.contracts.probabilities import name_thresholds, normalize_thresholds
from edgetrain.contracts.tasks import Thresholds


class KeptThresholds(NamedTuple):
    """The thresholds that take the place of the task's, if any, and the sentences that tell the operator."""

    thresholds: Thresholds | None = None
    notes: tuple[str, ...] = ()


def choose_predecessor(base: Manifest | None, live: Manifest | None) -> Manifest | None:
    """Return the version whose thresholds a training may keep.

    That is the `live` version if an operator has chosen its thresholds, and otherwise the training's `base`. If both
    have an operator's thresholds, the newer version shows the later choice.
    """
    if live is None or not live.lineage.has_chosen_thresholds:
        return base
    if base is not None and base.lineage.has_chosen_thresholds and base.version > live.version:
        return base
    return live


def keep_thresholds(base: Manifest, own: TaskSpec, spec: TaskSpec) -> KeptThresholds:
    """Return the thresholds that a new version takes over from its predecessor, and notes for the operator.

    Args:
        base: the predecessor's manifest.
        own: the predecessor's spec.
        spec: the spec of the task as it is trained now.
    """
    task_thresholds = name_thresholds(spec.labels, spec.thresholds)
    # No operator has chosen, so nothing is kept. A note is needed only if the predecessor had the same classes, and
    # thresholds that differ from the task's present ones.
    if not base.lineage.has_chosen_thresholds:
        if own.labels != spec.labels or name_thresholds(own.labels, own.thresholds) in ({}, task_thresholds):
            return KeptThresholds()
        return _drop_thresholds(base, "thresholds")
    if spec.kind != own.kind or own.labels != spec.labels:
        return _drop_thresholds(base, "classes")
    if base.lineage.task_thresholds != task_thresholds:
        return _drop_thresholds(base, "thresholds")
    note = (
        f"The new version keeps the thresholds that an operator has chosen for version {base.version}, "
        "in place of the task's."
    )
    # If the operator has chosen the most likely class, `own.thresholds` is None. It becomes equal thresholds here,
    # because None in the result would mean that the task's apply.
    return KeptThresholds(normalize_thresholds(own.thresholds, len(own.labels)), (note,))


def _drop_thresholds(base: Manifest, changed: str) -> KeptThresholds:
    """Return the result that keeps no thresholds, with a note that names what has `changed` in the task."""
    note = (
        f"The task's {changed} have changed, so the new version gets the task's thresholds, "
        f"and not those of version {base.version}. "
        "`edgetrain models choose-thresholds` gives it others."
    )
    return KeptThresholds(notes=(note,))


def set_thresholds(spec: TaskSpec, thresholds: Thresholds | None) -> TaskSpec:
    """Return a version's spec with the `thresholds` that replace the task's, if any.

    Thresholds that are all equal choose the most likely class. They are stored as None, so that the version requires
    nothing of a device that it does not need.
    """
    if thresholds is None:
        return spec
    return spec.with_thresholds(thresholds if len(set(thresholds)) > 1 else None)


def record_thresholds(lineage: Lineage, spec: TaskSpec, thresholds: Thresholds | None) -> Lineage:
    """Return a lineage with the `thresholds` that replace those of `spec`, or else with those of `spec`."""
    of_task = name_thresholds(spec.labels, spec.thresholds)
    in_use = of_task if thresholds is None else name_thresholds(spec.labels, thresholds)
    return lineage.model_copy(update={"thresholds": in_use, "task_thresholds": None if in_use == of_task else of_task})
