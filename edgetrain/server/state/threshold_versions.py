"""Publish a version that has the weights of another one, and other thresholds (ADR 53).

A classifier answers the class with the largest probability / threshold, so a lower threshold finds more of a rare
class. Versions never change, so other thresholds need a new one. PublishModel calls `publish_with_thresholds` after a
run without rounds has measured them, and `edgetrain/sdk/models/choosing_thresholds.py` calls it if they cannot be
measured.

A version's `Manifest` lists its files and its metrics, and its *lineage* records how it was made.
A version's *reference* has the
histograms of input and answers with which monitoring compares its use. `models` is ModelsBucket.
"""

import hashlib
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from edgetrain import keys
from edgetrain.contracts import SHORT_METRICS, FileEntry, Lineage, Manifest, ProgramPointer, ReportedRound, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.results import add_caveats
from edgetrain.contracts.tasks import Thresholds
from edgetrain.contracts.versions import VersionAccess
from edgetrain.models.evaluation.kept_thresholds import record_thresholds, set_thresholds
from edgetrain.server.state.lapses import apply_lapse
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore, copy_verified, find_record, parse_record, read_verified, write_record

#: The metrics that depend only on the probabilities, and so stay true with other thresholds.
UNCHANGED_METRICS: Final = frozenset({"loss", "auc", "micro_auc", "pr_auc"})


@dataclass(frozen=True)
class Measurement:
    """What a run without rounds has measured with the new thresholds.

    `reported` has its metrics and their assessment. `dataset_id` is set if it has used an imported test set.
    """

    run_id: str
    reported: ReportedRound
    dataset_id: str | None


def read_own_spec(models: ObjectStore, version: Manifest) -> TaskSpec | None:
    """Return a version's `task.json`; None for a pretrained detector, which has none."""
    entry = next((one for one in version.files if one.name == keys.SPEC_FILE), None)
    return None if entry is None else parse_record(read_verified(models, entry.key, entry.sha256), entry.key, TaskSpec)


def publish_with_thresholds(
    models: ObjectStore,
    state_table: StateTable,
    base: Manifest,
    spec: TaskSpec,
    *,
    owner: str,
    now: datetime,
    measurement: Measurement | None,
) -> Manifest:
    """Publish a new version with the files of `base`, but with other thresholds.

    Its lineage still names the run and the data of the weights, so the same privacy, access, erasure and pruning apply.

    Args:
        models: ModelsBucket.
        state_table: gives the version its number.
        base: the version whose weights are kept.
        spec: that version's `task.json`, with the new thresholds.
        owner: the id under which the number is claimed. Repeated calls with one id give one version.
        now: the time of publication.
        measurement: the results with the new thresholds. Without it, only the metrics that do not depend on thresholds
            are kept.
    """
    version = state_table.claim_version(base.task, owner)
    # A training job's archive is left out, because it has the earlier thresholds and their results.
    kept = (entry for entry in base.files if entry.name != keys.ARCHIVE_FILE)
    files = tuple(_store_file(models, entry, keys.model_file(base.task, version, entry.name), spec) for entry in kept)
    access = find_record(models, keys.model_file(base.task, base.version, keys.ACCESS_FILE), VersionAccess)
    # An operator's decision on who may download the weights holds for the new version too.
    if access is not None:
        write_record(models, keys.model_file(base.task, version, keys.ACCESS_FILE), access)
    # The assessment describes the results with the other thresholds.
    copied = {"weights_of": base.version, "assessment": None, "measured_in": None}
    lineage = apply_lapse(base, models.get).lineage.model_copy(update=copied)
    of_task = spec.with_thresholds(_read_task_thresholds(models, base, spec))
    lineage = record_thresholds(lineage, of_task, spec.thresholds)
    if measurement is None:
        metrics = {
            name: value for name, value in base.metrics.items() if SHORT_METRICS.get(name, name) in UNCHANGED_METRICS
        }
    else:
        metrics = measurement.reported.metrics
        lineage = _add_measurement(lineage, measurement)
    # This entry lists the metrics that are means over clients, so it has to follow the new metrics.
    if base.has_trainer:
        lineage = lineage.model_copy(update={"client_means": tuple(name for name in spec.evaluated if name in metrics)})
    manifest = Manifest(
        task=base.task,
        version=version,
        created_at=now.isoformat(timespec="milliseconds"),
        files=files,
        metrics=metrics,
        lineage=lineage,
    )
    return write_record(models, keys.model_file(base.task, version, keys.MANIFEST_FILE), manifest)


def drop_answer_counts(reference: Reference) -> Reference:
    """Return a reference without its histograms of the answers.

    Other thresholds give other answers, which would look like drift.
    """
    histograms = tuple(one for one in reference.counts.histograms if one.subject != "answer")
    return reference.model_copy(update={"counts": reference.counts.model_copy(update={"histograms": histograms})})


def _store_file(models: ObjectStore, entry: FileEntry, key: str, spec: TaskSpec) -> FileEntry:
    """Store one file of the earlier version at the new `key`, and return its entry for the manifest.

    `task.json` gets the new thresholds, and the reference loses its answers. Any other file is copied.
    """
    if entry.name == keys.SPEC_FILE:
        body = (set_thresholds(spec, spec.thresholds).model_dump_json(indent=2) + "\n").encode()
    elif entry.name == keys.REFERENCE_FILE:
        reference = parse_record(read_verified(models, entry.key, entry.sha256), entry.key, Reference)
        body = drop_answer_counts(reference).model_dump_json().encode()
    else:
        copy_verified(models, entry.key, entry.sha256, models, key)
        return entry.model_copy(update={"key": key})
    models.put_once(key, body)
    return FileEntry(name=entry.name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))


def _read_task_thresholds(models: ObjectStore, base: Manifest, spec: TaskSpec) -> Thresholds | None:
    """Return the thresholds of the task's current program.

    If it has no program with these classes, return the task's thresholds as `base` has recorded them.
    """
    pointer = find_record(models, keys.program_pointer(base.task), ProgramPointer)
    if pointer is not None:
        current = find_record(models, keys.program_file(base.task, pointer.program_id, keys.SPEC_FILE), TaskSpec)
        if current is not None and current.labels == spec.labels:
            return current.thresholds
    recorded = base.lineage.task_thresholds if base.lineage.has_chosen_thresholds else base.lineage.thresholds
    return tuple(recorded[label] for label in spec.labels) if recorded and {*recorded} == {*spec.labels} else None


def _add_measurement(lineage: Lineage, measurement: Measurement) -> Lineage:
    """Return a lineage with what was measured, in place of what it says about the earlier test."""
    reported = measurement.reported
    # A private version names no data set, because an id is a checksum of the clients' data.
    is_other_data = lineage.dataset_id not in (None, measurement.dataset_id)
    measured = {
        "measured_in": measurement.run_id,
        "metrics_deviation": reported.deviation,
        "test_part": None,
        "test_dataset_id": measurement.dataset_id if is_other_data else None,
    }
    results = reported.assessment and add_caveats(reported.assessment, reported.caveats)
    # Thresholds change no probability, so the earlier calibration stays unless there is a new one.
    return lineage.model_copy(update=measured).with_results(results).with_private_results(reported.private_results)
