"""PublishModel: publish the run's last or chosen global model as a version in the registry.

A version is a numbered folder in the models bucket. It has the weights, the training program, and the *frozen model*,
the .tflite file that makes predictions. Its manifest lists these files, the metrics, and the *lineage*: the run, data
and program that made the version. Publishing does not make a version live; PromoteResult does.

The *kept round* is the one that is published; the private functions call it `last`. Its metrics are from the cloud's
test set, or else *reported* by sites or devices. A *template* is a frozen model into which weights are filled. A
*learner* builds a model from sums over the examples. It is *standalone* if that model is not a network, as with boosted
trees, and a task is *solved* if its learner computes a network's last layer. A *trainer* is a task's own training code.
The *reference* has the counts with which a served version's inputs are compared to detect drift.
"""

import hashlib
import time
from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Any

from edgetrain import keys
from edgetrain.contracts import (
    DetectorSpec,
    EvaluatedRound,
    FileEntry,
    Lineage,
    Manifest,
    ModelPointer,
    PublishedModel,
    PublishModelRequest,
    ReportedRound,
    RowResult,
    RunRecord,
    RunRow,
    TaskSpec,
)
from edgetrain.contracts.drift import EMPTY_REFERENCE
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.results import RunQuality
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.federated.learners.base import StandaloneLearner
from edgetrain.federated.learners.registry import create_learner
from edgetrain.federated.privacy.example_origins import add_example_lineage
from edgetrain.federated.privacy.origins import redact_lineage
from edgetrain.federated.templates import fill_template
from edgetrain.federated.weights import decode_as_views, encode
from edgetrain.models.detection.centres import MIN_SCORE
from edgetrain.models.evaluation.kept_thresholds import record_thresholds, set_thresholds
from edgetrain.models.inference.made_up_inputs import make_self_test
from edgetrain.models.scoring.chosen_thresholds import choose_thresholds
from edgetrain.server.rounds.best_round import read_kept_round
from edgetrain.server.rounds.followed_thresholds import apply_threshold_change, find_new_thresholds
from edgetrain.server.rounds.run_thresholds import read_base_thresholds
from edgetrain.server.rounds.shared import Clock, RoundStores, read_spec, require_privacy
from edgetrain.server.state.run_history import read_round_choice, read_run_record
from edgetrain.server.state.threshold_versions import Measurement, publish_with_thresholds
from edgetrain.server.state.version_interfaces import read_version_spec
from edgetrain.storage.base import copy_verified, find_record, parse_record, read_record, read_verified, write_record


def publish_model(stores: RoundStores, request: PublishModelRequest, *, clock: Clock = time.time) -> PublishedModel:
    """Store the version's files under the next version number, and then its manifest.

    The manifest comes last, because it makes the version valid. A retry gets the same version number.

    Raises:
        InvalidRunInput: the run is not private, and its data have got a privacy budget since it started.
    """
    run = read_run_record(stores.runs, request.run_id)
    row = stores.state_table.run(run.run_id)
    if run.input.base_version is not None and run.input.is_evaluation:
        return _end_evaluation(stores, run, run.input.base_version, clock)
    kept_round = read_kept_round(stores.runs, run, row.rounds_done)
    run = apply_threshold_change(run, kept_round.threshold_change)
    # `claim_version` gives each `owner` one version number, however often it asks. A completed run that got more rounds
    # needs another number, so it claims under a new name.
    owner = f"{run.run_id}@{row.rounds_done}" if row.rounds_done > run.input.rounds else run.run_id
    # This raises if the data have got a privacy budget since a run without privacy started.
    require_privacy(stores, run.input)
    reported = _read_reported_round(stores, run, kept_round)
    # A detector's thresholds from the cloud's validation images take precedence over those from clients' tallies.
    min_score, doubt_score = _resolve_thresholds(stores, run, reported if kept_round.min_score is None else kept_round)
    files = _build_version_files(stores, run, kept_round, min_score)
    measured = find_record(stores.runs, keys.round_quality(run.run_id, kept_round.results_round), RunQuality)
    quality = None if measured is None else measured.quality
    scored = kept_round if kept_round.metrics else reported
    metrics = scored.metrics
    spec = read_spec(stores, run.task, run.program_id)
    lineage = _describe_origin(run, kept_round, spec, metrics, min_score).model_copy(
        update={"doubt_score": doubt_score, "metrics_deviation": scored.deviation}
    )
    lineage = lineage.with_results(quality).with_private_results(scored.private_results)
    choice = read_round_choice(stores.runs, run, row)
    lineage = _add_privacy(lineage, run, kept_round, files).with_choice(choice)
    if run.trains_at_owners and spec.input_spec.columns is not None:
        # The empty reference says that nobody has described the training data, so the task's scales may not be theirs.
        files.setdefault(keys.REFERENCE_FILE, EMPTY_REFERENCE)  # a constant, which needs no origin in a private run
    version = stores.state_table.claim_version(run.task, owner)
    manifest = Manifest(
        task=run.task,
        version=version,
        created_at=datetime.fromtimestamp(clock(), UTC).isoformat(timespec="milliseconds"),
        files=tuple(_store_version_file(stores, run.task, version, name, body) for name, body in files.items()),
        metrics=metrics,
        lineage=lineage,
    )
    manifest = write_record(stores.models, keys.model_file(run.task, version, keys.MANIFEST_FILE), manifest)
    version = _follow_late_choice(stores, run, row, manifest, clock)
    key = keys.model_file(run.task, version, keys.MANIFEST_FILE)
    result = row.result
    if choice is not None:  # lists of runs show the published round's score
        result = RowResult(round=choice.round, metric=main_metric(metrics), value=metrics.get(main_metric(metrics)))
    row = stores.state_table.change_run(
        run.run_id, lambda row: _set_published_version(row, version, run.input.promote, result)
    )
    stores.measures.add("PublishModelPublished")
    # A retry does not ask for a promotion that is already decided.
    promote = run.input.promote and row.promotion is None
    return PublishedModel(run_id=run.run_id, task=run.task, version=version, manifest_key=key, promote=promote)


def _follow_late_choice(stores: RoundStores, run: RunRecord, row: RunRow, manifest: Manifest, clock: Clock) -> int:
    """Return the version with which the run ends: that of `manifest`, or a copy with thresholds that are newer.

    An operator may choose them after the last round was measured, such as while the run waits for its sites' metrics.
    """
    # A repeated call keeps the version that the first has recorded, which may be live by now.
    if row.model_version is not None and row.model_version >= manifest.version:
        return row.model_version
    thresholds = find_new_thresholds(stores, run)
    if thresholds is None:
        return manifest.version
    spec = read_version_spec(stores.models, run.task, manifest.version)
    # A retry after yet another choice needs another number, because a version's files never change.
    owner = f"{run.run_id}@{row.rounds_done}@{hashlib.sha256(repr(thresholds).encode()).hexdigest()}"
    now = datetime.fromtimestamp(clock(), UTC)
    chosen = spec.with_thresholds(thresholds)
    return publish_with_thresholds(
        stores.models, stores.state_table, manifest, chosen, owner=owner, now=now, measurement=None
    ).version


def _end_evaluation(stores: RoundStores, run: RunRecord, version: int, clock: Clock) -> PublishedModel:
    """Mark a run that only evaluates `version` as succeeded.

    The reply names that version, or the new one with the run's thresholds.
    """
    reported = read_record(stores.runs, keys.reported_round(run.run_id, EVALUATION_ROUND), ReportedRound)
    metrics = reported.metrics
    result = RowResult(round=EVALUATION_ROUND, metric=main_metric(metrics), value=metrics.get(main_metric(metrics)))
    ended: dict[str, Any] = {"status": "SUCCEEDED", "result": result, "error": None, "cause": None}
    if run.input.publish:
        version = _publish_thresholds(stores, run, version, reported, clock)
        ended["model_version"] = version
    stores.state_table.change_run(run.run_id, lambda row: row.model_copy(update=ended))
    key = keys.model_file(run.task, version, keys.MANIFEST_FILE)
    return PublishedModel(run_id=run.run_id, task=run.task, version=version, manifest_key=key, metrics=metrics)


def _publish_thresholds(
    stores: RoundStores, run: RunRecord, version: int, reported: ReportedRound, clock: Clock
) -> int:
    """Publish the weights of `version` with the thresholds that the run has measured, and return the new version."""
    base = read_record(stores.models, keys.model_file(run.task, version, keys.MANIFEST_FILE), Manifest)
    spec = read_version_spec(stores.models, run.task, version)
    # Caveats are sentences that limit what the metrics show. `measured_as` is set if the measured version does not fit
    # the task's current program, and may add some.
    caveats = () if run.measured_as is None else run.measured_as.caveats
    reported = reported.model_copy(update={"caveats": (*reported.caveats, *caveats)})
    manifest = publish_with_thresholds(
        stores.models,
        stores.state_table,
        base,
        spec.with_thresholds(choose_thresholds(spec, run.input.thresholds)),
        owner=run.run_id,
        now=datetime.fromtimestamp(clock(), UTC),
        # Metrics that sites or devices have reported belong to no imported data set.
        measurement=Measurement(run.run_id, reported, None if run.is_reported else run.dataset_id),
    )
    stores.measures.add("PublishModelPublished")
    return manifest.version


def _set_published_version(row: RunRow, version: int, promote: bool, result: RowResult | None) -> RunRow:
    """Return the row of a run that has published a version.

    With `promote`, the run ends only when PromoteResult has decided.
    """
    # A decision about the version that this run published before it got more rounds does not hold for this one.
    promotion = row.promotion if row.model_version == version else None
    row = row.model_copy(update={"model_version": version, "promotion": promotion, "result": result})
    if promote and promotion is None:
        return row
    return row.model_copy(update={"status": "SUCCEEDED", "error": None, "cause": None})


def _read_reported_round(stores: RoundStores, run: RunRecord, last: EvaluatedRound) -> ReportedRound | EvaluatedRound:
    """Return the metrics that sites or devices reported for the published round, or else the server's evaluation."""
    key = keys.reported_round(run.run_id, last.closed.round)
    return read_record(stores.runs, key, ReportedRound) if last.is_reported else last


def _resolve_thresholds(
    stores: RoundStores, run: RunRecord, measured: ReportedRound | EvaluatedRound
) -> tuple[float | None, float | None]:
    """Return a detector's score threshold, and the score below which a detection counts as uncertain.

    They are the measured ones, or else those of the version that the run started from,
    which a private run does not inherit.
    """
    if measured.min_score is None:
        return read_base_thresholds(stores.models, run)
    return measured.min_score, measured.doubt_score


def _read_version_weights(stores: RoundStores, run: RunRecord, last: EvaluatedRound) -> bytes:
    """Return the weights file to publish.

    It lacks the strategy's auxiliary tensors, and has the normalisation statistics with which it was evaluated.
    """
    body = read_verified(stores.runs, last.closed.next.key, last.closed.next.sha256)
    if last.statistics is None:
        return (
            encode(drop_auxiliary_tensors(decode_as_views(body)))
            if run.client.auxiliary_groups or run.learner
            else body
        )
    return encode(
        drop_auxiliary_tensors(decode_as_views(body))
        | decode_as_views(read_verified(stores.runs, last.statistics.key, last.statistics.sha256))
    )


def _build_version_files(
    stores: RoundStores, run: RunRecord, last: EvaluatedRound, min_score: float | None
) -> dict[str, bytes | ModelPointer]:
    """Return the files of a version. There is no frozen model if a network has no template.

    Weights that need no change are returned as a pointer, so that they are never in memory.
    `min_score` replaces the score threshold with which a detector was built.
    """

    def read_built(name: str) -> bytes:
        return stores.models.get(keys.program_file(run.task, run.program_id, name))

    spec_body = read_built(keys.SPEC_FILE)
    spec = parse_record(spec_body, keys.program_file(run.task, run.program_id, keys.SPEC_FILE), TaskSpec)
    published = set_thresholds(spec, run.thresholds)
    if spec.is_solved:  # it is run as an ordinary network, and its lineage has the learner
        published = published.model_copy(update={"learner": None})
    if published != spec:
        spec_body = (published.model_dump_json(indent=2) + "\n").encode()
    files: dict[str, bytes | ModelPointer] = {
        keys.WEIGHTS_FILE: last.closed.next,
        spec.program_file: read_built(spec.program_file),
        keys.SPEC_FILE: spec_body,
    }
    # The weights are read only if a frozen model is made from them, or if they have to change. `spec.frozen` lists the
    # weights that go into the frozen model's template.
    if spec.frozen or run.learner or run.client.auxiliary_groups or last.statistics is not None:
        files[keys.WEIGHTS_FILE] = weights = _read_version_weights(stores, run, last)
    if spec.has_model_file:
        if spec.learner is not None and isinstance(learner := create_learner(spec), StandaloneLearner):
            frozen = learner.export(decode_as_views(weights))
        else:
            frozen = fill_template(read_built(keys.TEMPLATE_FILE), spec, decode_as_views(weights))
        files[keys.MODEL_FILE] = frozen
        if (test := make_self_test(frozen, spec)) is not None:
            files[keys.SELF_TEST_FILE] = test
        if spec.kind == "detection":
            files[keys.DETECTOR_FILE] = _complete_detector(read_built(keys.DETECTOR_FILE), min_score)
    if stores.runs.find(reference := keys.round_reference(run.run_id, last.results_round)) is not None:
        files[keys.REFERENCE_FILE] = stores.runs.get(reference)
    # Both are stored as the version's LICENSE. NOTICES comes last and wins: a program has it only if its own LICENSE
    # lacks a notice.
    for name in (keys.LICENSE_FILE, keys.NOTICES_FILE):
        if stores.models.find(keys.program_file(run.task, run.program_id, name)) is not None:
            files[keys.LICENSE_FILE] = read_built(name)
    return files


def _complete_detector(detector: bytes, min_score: float | None) -> bytes:
    """Return a detector's JSON description, with `min_score` if one is given."""
    if min_score is None:
        return detector
    chosen = DetectorSpec.model_validate_json(detector).model_copy(update={"min_score": min_score})
    return (chosen.model_dump_json(indent=2) + "\n").encode()


def _store_version_file(
    stores: RoundStores, task: str, version: int, name: str, body: bytes | ModelPointer
) -> FileEntry:
    """Store one file of a version, and return its entry for the manifest.

    If `body` is a pointer, the file is a verified copy of that global model.
    """
    key = keys.model_file(task, version, name)
    if isinstance(body, ModelPointer):
        size = copy_verified(stores.runs, body.key, body.sha256, stores.models, key).size
        return FileEntry(name=name, key=key, sha256=body.sha256, size=size)
    if not stores.models.put_once(key, body).created and name == keys.SELF_TEST_FILE:
        body = stores.models.get(key)  # an earlier attempt's processor may have rounded its answer differently
    return FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))


def _describe_origin(
    run: RunRecord, last: EvaluatedRound, spec: TaskSpec, metrics: Iterable[str], min_score: float | None
) -> Lineage:
    """Return the lineage without results and privacy. `metrics` are the names of the version's metrics."""
    has_trainer = run.trainer is not None
    threshold = MIN_SCORE if min_score is None else min_score
    lineage = Lineage(
        architecture="federated",
        run_id=run.run_id,
        round=last.closed.round,
        dataset_id=run.dataset_id,
        program_id=run.program_id,
        execution_arn=run.execution_arn,
        code_version=run.code_version,
        base_version=run.input.base_version,
        sites=run.input.sites,
        learner=None if run.learner is None else run.method,
        thresholds_since=last.thresholds_since,
        solved_layer=spec.learner if spec.is_solved else None,
        min_score=threshold if has_trainer and spec.kind == "detection" else None,
        client_means=tuple(run.means_among(metrics)) if has_trainer else (),
        test_part=("half_of_clients" if run.divides_test_clients else "half") if run.divides_test_set else None,
    )
    return record_thresholds(lineage, spec, run.thresholds)


def _add_privacy(lineage: Lineage, run: RunRecord, last: EvaluatedRound, files: Iterable[str]) -> Lineage:
    """Return a private run's lineage with its privacy loss, and with only what that covers; any other unchanged.

    `files` are the names of the version's files.
    """
    if (privacy := last.closed.privacy) is not None:
        # `origins` say whether the task and the metrics come from public data or have noise, and `privacy.model` says
        # what the whole model reveals. Without them, the version's conditions say what its epsilon leaves out.
        if run.origins is None or privacy.model is None:
            lineage = lineage.model_copy(update={"epsilon": privacy.epsilon, "delta": privacy.delta})
        else:
            lineage = redact_lineage(lineage, files, run.origins, privacy.model)
    return add_example_lineage(lineage, run, last.closed.round)
