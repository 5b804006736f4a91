"""RegisterModel: add the trained model to the registry as a new version, whether it is good enough or not.

This step of a central training follows ScoreModel, which has already decided whether the model may go live. It copies
the job's files to the version's folder, writes the manifest, and passes that decision on to the state machine.

The *job* is SageMaker's training job, which has left one archive in ModelsBucket. The *registry* is the task's numbered
versions in that bucket. A version's *manifest* lists its files and metrics, and its *lineage* records where it came
from. `stores` has the buckets (`data`, `runs`, `models`), the state table, and the CloudWatch metrics (`measures`).
`training` is the training's stored record, and `scored` is ScoreModel's result.
"""

import hashlib
import time
from collections.abc import Mapping
from datetime import UTC, datetime

from edgetrain import keys
from edgetrain.contracts import (
    DataIndex,
    FileEntry,
    Lineage,
    Manifest,
    RegisteredModel,
    ScoredModel,
    TaskSpec,
    TrainingRecord,
    TrainingRequest,
)
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.tasks import Thresholds
from edgetrain.federated.privacy.budgets import INSTEAD_OF_CENTRAL, refuse_without_privacy
from edgetrain.models.evaluation.kept_thresholds import record_thresholds, set_thresholds
from edgetrain.models.inference.raw_inputs import complete_spec, name_reference_columns
from edgetrain.server.central.trained import read_training, unpacked
from edgetrain.server.comparison.decision import add_promotion_command
from edgetrain.server.comparison.evidence import record_yardstick
from edgetrain.server.rounds.shared import Clock, RoundStores
from edgetrain.server.state.threshold_versions import drop_answer_counts
from edgetrain.storage.base import parse_record, read_record, write_record


def register_model(stores: RoundStores, request: TrainingRequest, *, clock: Clock = time.time) -> RegisteredModel:
    """Store the files under the next version number, and return whether the version should be promoted.

    The manifest is written last, because a version exists once it has one. A retry claims the same number again.

    Raises:
        InvalidRunInput: the data have been given a privacy budget since the training started.
    """
    training = read_training(stores, request.training_id)
    scored = read_record(stores.runs, keys.training_file(training.training_id, keys.SCORED_FILE), ScoredModel)
    # A central training has no differential privacy, so data with a privacy budget must not get such a version.
    refuse_without_privacy(stores.state_table.privacy_budget(training.task), INSTEAD_OF_CENTRAL)
    version = stores.state_table.claim_version(training.task, training.training_id)
    with unpacked(stores, training) as trained:
        # The version gets the files at the top of the job's output, and the whole archive as one more file.
        # `trained.listed` is the job's own description of that output.
        bodies = {
            entry.name: (trained.folder / entry.name).read_bytes()
            for entry in trained.listed.files
            if "/" not in entry.name
        }
        spec = parse_record(bodies[keys.SPEC_FILE], keys.SPEC_FILE, TaskSpec)
        bodies |= _complete_files(stores, training, spec, bodies, scored.thresholds)
        bodies[keys.ARCHIVE_FILE] = trained.archive
        files = tuple(_store(stores, training.task, version, name, body) for name, body in sorted(bodies.items()))
        # Only a detector has this: the score below which a detection counts as doubtful.
        doubt_score = trained.listed.doubt_score
        # The job's own metrics only add to those that ScoreModel has measured on the exported model.
        measured = {name: value for name, value in trained.listed.metrics.items() if name not in scored.metrics}
    origin = Lineage(
        architecture="central",
        training_id=training.training_id,
        dataset_id=training.dataset_id,
        execution_arn=training.execution_arn,
        code_version=training.code_version,
        base_version=training.input.base_version,
        doubt_score=doubt_score,
    )
    manifest = Manifest(
        task=training.task,
        version=version,
        created_at=datetime.fromtimestamp(clock(), UTC).isoformat(timespec="milliseconds"),
        files=files,
        metrics=scored.metrics | measured,
        lineage=record_thresholds(origin, spec, scored.thresholds).with_results(scored.quality),
    )
    if scored.yardstick is not None:
        record_yardstick(stores.models, training.task, version, scored.yardstick)
    write_record(stores.models, keys.model_file(training.task, version, keys.MANIFEST_FILE), manifest)
    stores.measures.add("RegisterModelRegistered")
    goes_live = scored.is_good_enough
    why = scored.why
    # Only a training that a schedule has started has `release_terms`. With `has_stages`, its version first goes to
    # devices in a roll-out, so the state machine must not promote it now.
    terms = training.input.release_terms
    awaits_stages = False
    if scored.needs_person:
        why = add_promotion_command(why, training.task, version, needs_force=scored.needs_force)
    elif goes_live and terms is not None and terms.has_stages:
        goes_live = False
        awaits_stages = True
        why = f"its schedule promotes it after the last stage of its roll-out. Its {why}"
    return RegisteredModel(
        training_id=training.training_id,
        task=training.task,
        version=version,
        is_good_enough=goes_live,
        why=why,
        awaits_stages=awaits_stages,
    )


def _complete_files(
    stores: RoundStores, training: TrainingRecord, spec: TaskSpec, bodies: Mapping[str, bytes], kept: Thresholds | None
) -> dict[str, bytes]:
    """Return the files that replace the job's `task.json` and `reference.json`; none if those are complete.

    The job lacks two things: what only the import knows about the data, and the decision thresholds that are `kept`
    from an earlier version. `reference.json` has the histograms with which the version's inputs and answers are later
    compared, to notice drift. `bodies` has the job's files by name.
    """
    index = read_record(stores.data, keys.dataset_index(training.task, training.dataset_id), DataIndex)
    complete = set_thresholds(complete_spec(spec, index), kept)
    # The devices that run the task's other versions can read that format.
    complete = complete.model_copy(update={"format": training.spec_format or spec.format})
    if complete == spec:
        return {}
    files = {keys.SPEC_FILE: (complete.model_dump_json(indent=2) + "\n").encode()}
    if keys.REFERENCE_FILE in bodies:
        reference = parse_record(bodies[keys.REFERENCE_FILE], keys.REFERENCE_FILE, Reference)
        # The job has counted its answers without these thresholds, so those counts do not describe the version.
        if kept is not None:
            reference = drop_answer_counts(reference)
        files[keys.REFERENCE_FILE] = name_reference_columns(reference, complete).model_dump_json().encode()
    return files


def _store(stores: RoundStores, task: str, version: int, name: str, body: bytes) -> FileEntry:
    """Write a file of the version unless it exists, as after a retry, and return its entry for the manifest."""
    key = keys.model_file(task, version, name)
    stores.models.put_once(key, body)
    return FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))
