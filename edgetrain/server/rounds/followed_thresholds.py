"""Let a classifier's run follow the decision thresholds that an operator chooses after its start (ADR 53).

A run's record has the thresholds of its start. EvaluateModel looks at the live version again before it measures a
round's model, and the round's record has any `ThresholdChange`. Sites and devices then measure that model with the same
thresholds, and PublishModel publishes it with them.

This module does not import NumPy.
"""

import math
from datetime import datetime
from typing import Final

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, Manifest, RunRecord, TaskSpec
from edgetrain.contracts.probabilities import normalize_thresholds
from edgetrain.contracts.round_metrics import ThresholdChange
from edgetrain.contracts.tasks import Thresholds
from edgetrain.federated.protocol.features import THRESHOLDS
from edgetrain.models.evaluation.kept_thresholds import choose_predecessor, keep_thresholds
from edgetrain.server.rounds.shared import RoundStores, read_spec
from edgetrain.server.state.live_version import find_live_manifest
from edgetrain.server.state.version_interfaces import read_version_spec
from edgetrain.storage.base import ObjectStore, find_record

#: Thresholds that differ by less than this share are the same, rounded differently.
TOLERANCE: Final = 1e-4


def find_threshold_change(stores: RoundStores, run: RunRecord, number: int) -> ThresholdChange | None:
    """Return the thresholds for the model of round `number`, or None if the run has always had those of its start."""
    if stores.is_simulated:
        return None
    earlier = read_threshold_change(stores.runs, run, number - 1)
    chosen = find_new_thresholds(stores, apply_threshold_change(run, earlier))
    return earlier if chosen is None else ThresholdChange(thresholds=chosen, round=number)


def read_threshold_change(runs: ObjectStore, run: RunRecord, number: int) -> ThresholdChange | None:
    """Return the change with which the model of round `number` was measured, if there is one."""
    if number < 1 or run.input.is_evaluation:
        return None
    evaluated = find_record(runs, keys.evaluated_round(run.run_id, number), EvaluatedRound)
    return None if evaluated is None else evaluated.threshold_change


def apply_threshold_change(run: RunRecord, change: ThresholdChange | None) -> RunRecord:
    """Return the run's record as if it had started with the thresholds of `change`."""
    if change is None:
        return run
    # A client that ignores thresholds answers the most likely class, which only equal thresholds do.
    is_needed = len(set(change.thresholds)) > 1
    others = tuple(name for name in run.program_features if name != THRESHOLDS)
    features = (*others, THRESHOLDS) if is_needed else others
    return run.model_copy(update={"thresholds": change.thresholds, "program_features": features})


def find_new_thresholds(stores: RoundStores, run: RunRecord) -> Thresholds | None:
    """Return the thresholds that the live version now calls for, or None if the run has them already."""
    live = None if stores.is_simulated else find_live_manifest(stores.models, stores.devices, run.task)
    if live is None:
        return None
    spec = read_spec(stores, run.task, run.program_id)
    if spec.kind != "classification":
        return None
    due = _resolve_thresholds(stores.models, run, spec, live)
    if due is None:
        return None
    in_use = normalize_thresholds(run.thresholds or spec.thresholds, len(spec.labels))
    is_same = all(math.isclose(one, other, rel_tol=TOLERANCE) for one, other in zip(due, in_use, strict=True))
    return None if is_same else due


def _resolve_thresholds(models: ObjectStore, run: RunRecord, spec: TaskSpec, live: Manifest) -> Thresholds | None:
    """Return the normalised thresholds that the run should have, or None if `live` says nothing about them."""
    classes = len(spec.labels)
    # A choice that is newer than the run is also newer than its input, and than its task's own thresholds.
    if live.lineage.weights_of is not None and datetime.fromisoformat(live.created_at) > datetime.fromisoformat(
        run.created_at
    ):
        own = read_version_spec(models, live.task, live.version)
        return normalize_thresholds(own.thresholds, classes) if own.labels == spec.labels else None
    if run.input.thresholds is not None:
        return None
    # Otherwise the run gets what a new one would.
    base = None
    if run.input.base_version is not None:
        base = find_record(models, keys.model_file(run.task, run.input.base_version, keys.MANIFEST_FILE), Manifest)
        if base is None and not live.lineage.has_chosen_thresholds:  # it was deleted, and may have had a choice
            return None
    earlier = choose_predecessor(base, live)
    if earlier is None or not earlier.lineage.has_chosen_thresholds:
        return normalize_thresholds(spec.thresholds, classes)
    return keep_thresholds(earlier, read_version_spec(models, earlier.task, earlier.version), spec).thresholds
