"""Evaluate a published version, in a run that has no rounds.

EvaluateModel calls `evaluate_version` for such a run. The version is measured on the imported test set, or sites or
devices have measured it on their data. The result is stored with the run and added to the version's chart. If it is
clearly worse than at publication, and the version is in use, the task is flagged for the operator's *attention*.

The *chart* is the series of a version's evaluations in the state table. An *assessment* has the details behind the
metrics, such as counts by class; a detector has *findings* in its place. An *erasure* removes a client's data on
request, with all results that show single examples. A *private* version was trained with differential privacy.
"""

import tempfile
from pathlib import Path

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, Manifest, ReportedRound, RoundRequest, RunRecord, TaskSpec
from edgetrain.contracts.drift import EvaluationPoint
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.contracts.metrics import main_metric, metric_of
from edgetrain.contracts.results import RunQuality, add_source_kind
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.errors import InvalidRunInput, QuorumNotReached
from edgetrain.federated import weights
from edgetrain.federated.fleet.turnout import describe_missing
from edgetrain.inputs.declarations import is_forecast
from edgetrain.models.detection.baselines import constant_metrics
from edgetrain.models.detection.findings import findings_in
from edgetrain.models.detection.scoring import average_precision
from edgetrain.models.evaluation.evaluations import describe_run_evaluation, find_quality
from edgetrain.models.evaluation.verdicts import read_published_result
from edgetrain.models.evaluation.worsening import judge_worsening
from edgetrain.models.runtime.frozen import Measured
from edgetrain.models.runtime.metrics.evaluation import detections_in
from edgetrain.models.runtime.metrics.subgroups import ask_program
from edgetrain.models.runtime.metrics.tallies import assess_on, metrics_on
from edgetrain.models.runtime.programs import SelfTrainingProgram
from edgetrain.models.runtime.stored_examples import Beside, decode_arrays
from edgetrain.server.rounds.reported_metrics import sum_reports
from edgetrain.server.rounds.run_thresholds import read_version_threshold
from edgetrain.server.rounds.shared import RoundStores, list_caveats, read_run_index, read_spec, read_test_set
from edgetrain.server.rounds.subgroups import judge_test_set
from edgetrain.server.rounds.train_client import ProgramCache
from edgetrain.server.state.fleet.attention import raise_attention
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.selected_rows import renumber_worst
from edgetrain.storage.base import read_record, read_verified, write_record


def evaluate_version(stores: RoundStores, programs: ProgramCache, run: RunRecord, request: RoundRequest) -> None:
    """Evaluate the version that the run names as `base_version`, and write its metrics as `reported.json`, once.

    Single examples and results by client go into `quality.json`, which an erasure replaces.
    A private version gets none.

    Raises:
        QuorumNotReached: no site or device has measured the version, or fewer than `min_clients`.
    """
    key = keys.reported_round(run.run_id, EVALUATION_ROUND)
    if stores.runs.find(key) is None:
        write_record(stores.runs, key, _measure_version(stores, programs, run, request))
    # `stores.devices` has the charts. A result with other decision thresholds says nothing about the version in use.
    if stores.devices is not None and run.input.thresholds is None:
        _signal_result(stores, stores.devices, run, read_record(stores.runs, key, ReportedRound))


def _signal_result(stores: RoundStores, devices: DeviceStore, run: RunRecord, reported: ReportedRound) -> None:
    """Add the result to the version's chart, and raise or clear the task's need for attention.

    The cloud, the sites and the devices each have their latest result. Attention is needed while any is alarming.
    """
    metric = main_metric(reported.metrics)
    manifest = _read_manifest(stores, run)
    if metric not in reported.metrics:
        return
    spec = read_spec(stores, run.task, run.program_id)
    evaluation = describe_run_evaluation(run, spec, reported)
    points = devices.monitoring.list_evaluations(run.task, manifest.version)
    facts = metric_of(metric)
    if all(one.run_id != run.run_id for one in points):  # a retry adds no second point
        # Expect the published value, or else the first one that was measured in the same place.
        earlier = (one.value for one in points if (one.metric, one.tested_by) == (metric, evaluation.tested_by))
        published = read_published_result(manifest, is_imported=evaluation.tested_by == "cloud")
        expected = (manifest.metrics | published.metrics).get(metric, next(earlier, None))
        if is_forecast(spec):  # its error follows the season and the clients' levels
            expected = None
        # The last argument is the standard deviation of the noise that sites have added to the published metrics.
        is_alarming, summary = judge_worsening(evaluation, metric, expected, manifest.lineage.metrics_deviation or 0)
        point = EvaluationPoint(
            at=run.created_at,
            version=manifest.version,
            run_id=run.run_id,
            tested_by=evaluation.tested_by,
            examples=evaluation.examples,
            metric=metric,
            title=facts.title,
            is_share=facts.is_share,
            value=reported.metrics[metric],
            expected=expected,
            is_alarming=is_alarming,
            summary=summary,
        )
        devices.monitoring.add_evaluation(run.task, point)
        points = sorted([*points, point], key=lambda one: one.at)
        if expected is not None:
            stores.measures.add("EvaluateModelWorsening", 100 * facts.worsening(point.value, expected), task=run.task)
    # The points are oldest first, so each place's newest one stays.
    latest = {one.tested_by: one for one in points}
    if alarming := [one for one in latest.values() if one.is_alarming]:
        alarming.sort(key=lambda one: one.at, reverse=True)
        # One flag covers all places: it is the newest alarming point, with the summaries of all.
        together = alarming[0].model_copy(update={"summary": " ".join(one.summary for one in alarming)})
        raise_attention(devices, stores.models, run.task, together, [one.tested_by for one in alarming])
    else:
        devices.monitoring.clear_attention(run.task, "evaluation", manifest.version)


def _measure_version(
    stores: RoundStores, programs: ProgramCache, run: RunRecord, request: RoundRequest
) -> ReportedRound:
    """Return the results on the imported test set, or the sum of those that sites or devices have reported."""
    if not run.is_reported:
        measured = _measure_test_set(stores, programs, run)
        quality = find_quality(read_spec(stores, run.task, run.program_id), measured, "cloud")
        if quality is not None and not _read_manifest(stores, run).lineage.is_private:
            shown = renumber_worst(RunQuality(quality=quality), read_run_index(stores, run).test)
            write_record(stores.runs, keys.round_quality(run.run_id, EVALUATION_ROUND), shown)
        # Single examples stay out of `reported.json`, which an erasure does not replace.
        return drop_examples(measured)
    reported = sum_reports(stores, run, request)
    count = len(reported.sites) + len(reported.devices)
    min_clients = run.input.min_clients or 1
    if not reported.metrics or count < min_clients:
        causes = [f"{count} have shared metrics, and min_clients is {min_clients}"] if reported.metrics else []
        # A private run does not name the devices that were absent.
        if reported.missing_devices and run.input.privacy is None:
            causes.append(describe_missing(reported.missing_devices))
        raise QuorumNotReached(
            f"version {run.input.base_version} was not measured: {'; '.join([*causes, *reported.remarks()])}"
        )
    return reported


def _measure_test_set(stores: RoundStores, programs: ProgramCache, run: RunRecord) -> ReportedRound:
    """Measure the version on the stored test set. Return its metrics with an assessment, or a detector's findings."""
    spec = read_spec(stores, run.task, run.program_id)
    x, y = decode_arrays(read_test_set(stores, read_run_index(stores, run).test))
    result = ReportedRound(
        round=EVALUATION_ROUND,
        metrics={},
        examples=len(x),
        sites=(),
        clients=(),
        spread={},
        caveats=list_caveats(stores, run),
    )
    index = read_run_index(stores, run)
    # `clients` numbers the client of each test row if whole clients were held out, for the confidence intervals.
    # `owners` names each row's client, for the results by client. `objects` are the labels of any kind of task.
    clients = index.test_row_clients
    owners = index.test_row_owners
    objects = y[spec.y[0].name]
    # With "export", the task has changed since the version was trained, so the version's own model file is measured.
    # Otherwise its weights, which StartRun has stored as the model of round 0, run in the run's program.
    if run.measured_as is not None and run.measured_as.model == "export":
        measured = _measure_export(stores, run, spec, x, y)
        result = result.model_copy(update={"caveats": (*measured.caveats, *result.caveats)})
        metrics = measured.metrics
        assessment = measured.assessment
        detections = measured.found
        answers = measured.answers
    else:
        program = programs.get(stores, run.task, run.program_id, run.thresholds)
        assert not isinstance(program, SelfTrainingProgram), "StartRun refuses a trainer"  # noqa: S101
        model = weights.decode_as_views(
            read_verified(stores.runs, keys.global_model(run.run_id, 0), run.initial_sha256)
        )
        answers = None if run.input.by is None else ask_program(program, model, x, y, clients)
        if spec.kind == "detection":
            metrics = {}
            assessment = None
            detections = tuple(detections_in(spec, program.infer(model, x)))
        else:
            metrics = metrics_on(program, model, x, y)
            detections = ()
            assessment = assess_on(program, model, x, y, metrics, clients, owners)
    if assessment is not None:
        if run.input.by is not None and answers is not None:
            subgroups = judge_test_set(spec, run.input.by, index, x, answers, assessment.metric)
            result = result.model_copy(update={"subgroups": subgroups})
        assessment = add_source_kind(assessment, None if run.is_protected else index.source_kind)
        return result.model_copy(update={"metrics": metrics, "assessment": assessment})
    # Only a detector has no assessment. Its metrics and findings are computed from its detections.
    # `constant_metrics` are those of a constant box, as a baseline. `min_score` is the version's threshold for a
    # detection.
    metrics = average_precision(detections, objects, spec.labels, y.get(SAMPLE_WEIGHT))
    metrics |= constant_metrics(objects, spec.labels, y.get(SAMPLE_WEIGHT))
    min_score = read_version_threshold(stores.models, run)
    findings = findings_in(detections, objects, spec.labels, min_score, clients, owners, y)
    return result.model_copy(update={"metrics": metrics, "findings": findings, "min_score": min_score})


def _read_manifest(stores: RoundStores, run: RunRecord) -> Manifest:
    # A run without rounds always has a base version, so `or 0` only satisfies the type checker.
    key = keys.model_file(run.task, run.input.base_version or 0, keys.MANIFEST_FILE)
    return read_record(stores.models, key, Manifest)


def _measure_export(stores: RoundStores, run: RunRecord, spec: TaskSpec, x: Array, y: Beside) -> Measured:
    """Measure the version's `model.tflite`.

    Raises `InvalidRunInput` if the stored examples cannot give it its input exactly.
    """
    # This is imported here, so that rounds do not import the readers of tables.
    from edgetrain.server.comparison.on_test_set import NotComparable, measure_version

    manifest = _read_manifest(stores, run)
    with tempfile.TemporaryDirectory() as folder:
        # Only the training program can compute a task's own metrics, and tell which labels are padding (`masked`).
        if spec.own_metrics or spec.masked:
            program = stores.models.get(keys.program_file(run.task, run.program_id, keys.PROGRAM_FILE))
            Path(folder, keys.PROGRAM_FILE).write_bytes(program)
        index = read_run_index(stores, run)
        try:
            # Only the check before a promotion lets a detector scale the stored images down (ADR 65).
            return measure_version(
                stores.models, manifest, Path(folder), spec, x, y, index, may_scale=False, chosen=run.input.thresholds
            )
        except NotComparable as reason:
            raise InvalidRunInput(
                f"version {manifest.version} cannot be measured in the cloud, because {reason}: "
                "measure it on files, with `edgetrain evaluate --data`"
            ) from reason
