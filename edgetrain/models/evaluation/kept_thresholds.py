"""Decide whether a version's successor keeps the thresholds that an operator has chosen (ADR 53).

This module does not import NumPy.
"""

from typing import Any, NamedTuple

from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.contracts.probabilities import TASK_THRESHOLDS, THRESHOLDS, name_thresholds, normalize_thresholds
from edgetrain.contracts.tasks import Thresholds


class KeptThresholds(NamedTuple):
    """The thresholds that take the place of the task's, if any, and the sentences that tell the operator."""

    thresholds: Thresholds | None = None
    notes: tuple[str, ...] = ()


def choose_predecessor(base: Manifest | None, live: Manifest | None) -> Manifest | None:
    """Return the version whose thresholds a training may keep: the `live` one if an operator has chosen them,
    or else its `base`.

    A base that is newer than the live version, and has an operator's thresholds too, shows the later choice.
    """
    if live is None or TASK_THRESHOLDS not in live.lineage:
        return base
    if base is not None and TASK_THRESHOLDS in base.lineage and base.version > live.version:
        return base
    return live


def keep_thresholds(base: Manifest, own: TaskSpec, spec: TaskSpec) -> KeptThresholds:
    """Return what becomes of the thresholds of version `base`, whose spec is `own`,
    in a new version of the task with this `spec`.
    """
    of_task = name_thresholds(spec.labels, spec.thresholds)
    if TASK_THRESHOLDS not in base.lineage:
        if own.labels != spec.labels or name_thresholds(own.labels, own.thresholds) in ({}, of_task):
            return KeptThresholds()
        return _drop_thresholds(base, "thresholds")
    if spec.kind != own.kind or own.labels != spec.labels:
        return _drop_thresholds(base, "classes")
    if base.lineage[TASK_THRESHOLDS] != of_task:
        return _drop_thresholds(base, "thresholds")
    note = (
        f"The new version keeps the thresholds that an operator has chosen for version {base.version}, "
        "in place of the task's."
    )
    return KeptThresholds(normalize_thresholds(own.thresholds, len(own.labels)), (note,))


def _drop_thresholds(base: Manifest, changed: str) -> KeptThresholds:
    note = (
        f"The task's {changed} have changed, so the new version gets the task's thresholds, "
        f"and not those of version {base.version}. "
        "`edgetrain models choose-thresholds` gives it others."
    )
    return KeptThresholds(notes=(note,))


def set_thresholds(spec: TaskSpec, thresholds: Thresholds | None) -> TaskSpec:
    """Return a version's spec with the `thresholds` that replace the task's, if any.

    Equal ones are left out, for earlier devices.
    """
    if thresholds is None:
        return spec
    return spec.with_thresholds(thresholds if len(set(thresholds)) > 1 else None)


def make_threshold_lineage(spec: TaskSpec, thresholds: Thresholds | None) -> dict[str, Any]:
    """Return the entries of a lineage for a version of the task with this `spec`,
    whose own ones `thresholds` may replace.
    """
    of_task = name_thresholds(spec.labels, spec.thresholds)
    in_use = of_task if thresholds is None else name_thresholds(spec.labels, thresholds)
    entries = {THRESHOLDS: in_use} if in_use else {}
    if in_use != of_task:
        entries[TASK_THRESHOLDS] = of_task
    return entries
