"""List, read and stop a deployment's runs.

A run's state is in three places: its *row* in the state table has its progress, its *record* and those of its rounds in
RunsBucket are written once, and Step Functions knows whether its execution still runs. A run can have several
executions, such as after `resume`. `read_run` joins all of this into one `RunDocument`.

`federation` has the clients for the deployment's buckets, state table and state machine. `settled` returns a run's row
with its true status: an aborted execution cannot update the row, so the status RUNNING is checked with Step Functions.
A *document* is what the Python API returns, and what `--json` prints.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from edgetrain import errors, keys
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import (
    Cohort,
    DataIndex,
    Manifest,
    PrivacyCondition,
    ReservedRound,
    RunRecord,
    RunRow,
    TaskSpec,
)
from edgetrain.contracts.coefficients import Coefficients
from edgetrain.contracts.executions import Status
from edgetrain.contracts.round_metrics import EvaluatedRound, RoundChoice
from edgetrain.documents.runs import (
    ModelDocument,
    RefusedDocument,
    RoundDocument,
    RunDocument,
    RunSummary,
    UpdateDocument,
)
from edgetrain.errors import EdgetrainError, RunFailed, RunNotFound, UsageError
from edgetrain.federated.privacy.conditions import list_run_conditions
from edgetrain.federated.privacy.example_origins import compute_run_example_epsilon
from edgetrain.federated.schedules import get_client_rate, get_server_rate
from edgetrain.ids import is_id
from edgetrain.models.evaluation.declines import Measured
from edgetrain.models.evaluation.score_notes import describe_stop
from edgetrain.models.evaluation.verdicts import add_history, verdict_on
from edgetrain.server.history.reading import read_coefficients, read_evaluation, read_quality
from edgetrain.server.history.rounds import FinishedRound, RunHistory, read_rounds
from edgetrain.server.state.current_task import find_index
from edgetrain.server.state.run_history import (
    RunState,
    find_row,
    find_run_record,
    not_found,
    read_run_record,
    settled,
)
from edgetrain.server.state.starting import StartedRun, find_latest_execution, find_running_execution
from edgetrain.storage.base import find_record, read_record


def stop_run(federation: Federation, run_id: str) -> bool:
    """Stop a run's current execution. The run keeps its finished steps, and `resume_run` continues it.

    Returns False if it has succeeded: no caller can know whether it will finish just before this call.

    Raises:
        RunNotFound: the run does not exist.
        UsageError: the run has failed, or was stopped.
    """
    arn, status = _find_current_execution(federation, run_id)
    if status == "SUCCEEDED":
        return False
    if status != "RUNNING":
        raise UsageError(f"run {run_id!r} is not running: its status is {status}")
    federation.executions.stop(arn, "stopped with `edgetrain runs stop`")
    return True


def list_runs(federation: Federation) -> Iterator[RunSummary]:
    """List all runs, newest first."""
    for row in federation.state_table.runs():
        # `settled` may read the row again, so the progress is taken from `state.row`, which may be newer than `row`.
        state = settled(federation.state_table, federation.executions.describe, row)
        yield RunSummary.of(state.row, state.status, error=state.error, execution_arn=state.row.execution_arn)


def count_clients(federation: Federation, run_input: Mapping[str, Any]) -> int | None:
    """Return the number of clients in the data of a run with this input, or None if the task has no data.

    If the input names an existing run, these are the data with which that run began. Otherwise they are the task's
    current data.
    """
    record = find_run_record(federation.runs, run_input.get("run_id"))
    if record is not None:
        return record.clients
    index = find_index(federation.data, run_input["task"])
    return None if index is None else len(index.clients)


def read_run_state(federation: Federation, run_id: str) -> RunState:
    """Return the state of a run.

    Raises:
        RunNotFound: the run does not exist, or has no row yet.
    """
    row = find_row(federation.state_table, run_id) if is_id(run_id) else None
    if row is None:
        # This raises for a run that does not exist at all. Otherwise StartRun has not written the row yet.
        _, status = _find_current_execution(federation, run_id)
        raise RunNotFound(
            f"run {run_id!r} has not finished its first step, and its status is {status}: "
            f"see `edgetrain runs follow {run_id}`"
        )
    return settled(federation.state_table, federation.executions.describe, row)


def find_run(federation: Federation, run_id: str) -> StartedRun:
    """Return a run with its latest execution, also if that has not stored anything yet.

    Raises:
        RunNotFound: the run does not exist.
    """
    return StartedRun(run_id, _find_current_execution(federation, run_id)[0])


def _find_current_execution(federation: Federation, run_id: str) -> tuple[str, Status]:
    """Return the ARN of a run's latest execution, and the run's status.

    Raises `RunNotFound` if the run does not exist.
    """
    if not is_id(run_id):
        raise not_found(run_id)
    executions = federation.executions
    if (row := find_row(federation.state_table, run_id)) is not None:
        state = settled(federation.state_table, executions.describe, row)
        # This also finds the execution of a resume that has just begun, and that the row does not name yet.
        if (running := find_running_execution(executions, state)) is not None:
            return running, "RUNNING"
        return state.row.execution_arn, state.status
    if (latest := find_latest_execution(executions, run_id)) is not None:
        return latest.execution.arn, latest.execution.status
    # StartRun writes the record before the row, and an execution that was started by hand may have any name.
    if (record := find_record(federation.runs, keys.run_record(run_id), RunRecord)) is None:
        raise not_found(run_id)
    execution = executions.describe(record.execution_arn)
    # Step Functions forgets an execution some time after its end, so an unknown one counts as aborted.
    return record.execution_arn, "ABORTED" if execution is None else execution.status


def failure(code: str | None, cause: str | None) -> EdgetrainError:
    """Convert the error of an execution to the exception of this name, or to `RunFailed`.

    `code` and `cause` are the error's name and message, as Step Functions reports them.
    """
    kind = getattr(errors, code or "", None)
    if isinstance(kind, type) and issubclass(kind, EdgetrainError):
        return kind(cause or kind.__name__)
    return RunFailed(
        ": ".join(part for part in (code, cause) if part) or "the execution failed without an error message"
    )


def read_run(federation: Federation, run_id: str) -> RunDocument:
    """Read the document of a run from its records.

    Raises:
        RunNotFound: the run does not exist.
    """
    state = read_run_state(federation, run_id)
    record = read_run_record(federation.runs, run_id)
    history = RunHistory(federation.runs, federation.state_table, federation.tickets)
    spec = find_record(federation.models, keys.program_file(record.task, record.program_id, keys.SPEC_FILE), TaskSpec)

    def read_round(number: int) -> RoundDocument | None:
        # A round that is not closed gives None, which ends the list. The cohort has the round's clients and settings.
        finished = history.closed(run_id, number)
        return None if finished is None else round_document(record, history.cohort(run_id, number), finished)

    rounds = tuple(read_rounds(state.row.rounds, read_round))
    return RunDocument(
        run_id=run_id,
        execution_arn=state.row.execution_arn,
        status=state.status,
        error=state.error,
        cause=state.cause,
        created_at=record.created_at,
        deleted_at=state.row.deleted_at,
        runs_bucket=federation.outputs.runs_bucket,
        models_bucket=federation.outputs.models_bucket,
        dataset_id=record.dataset_id,
        program_id=record.program_id,
        input=record.input,
        client=record.client,
        # With the program's spec, these are the settings that affect the task's trainer or learner.
        trainer_settings=record.trainer_settings if spec is None else spec.select_trainer_settings(record.client),
        # These name the exchanged tensors that gradients do not train, such as moving means.
        statistics=() if spec is None else spec.exchanged(record.client).statistics,
        model=_model(federation, record, state.row, rounds),
        evaluation=None if spec is None else read_evaluation(federation.runs, record, spec),
        rounds=rounds,
        privacy=_conditions(federation, record),
        carried=record.carried,
        site_needs=record.site_needs,
        masks_note=record.masks_note,
    )


def _conditions(federation: Federation, run: RunRecord) -> tuple[PrivacyCondition, ...]:
    """Return the conditions under which a run's epsilon holds. A run without privacy has none."""
    # This is set if the run protects single examples. `privacy` protects whole clients.
    if run.example_uses is not None:
        return list_run_conditions(run, None, None)
    if run.input.privacy is None:
        return ()
    # The conditions need the model's privacy from any one round, so that of the first is read.
    first = find_record(federation.runs, keys.round_privacy(run.run_id, 1), ReservedRound)
    # `origins` say whether the task and the metrics come from public data or have noise. If they are unknown, the
    # conditions are derived from the data set.
    index = None if run.origins else find_record(federation.data, run.index_key, DataIndex)
    return list_run_conditions(run, None if first is None else first.privacy.model, index)


def round_document(run: RunRecord, cohort: Cohort, finished: FinishedRound) -> RoundDocument:
    """Return the document of a closed round."""
    closed = finished.closed
    summary = finished.summary
    return RoundDocument(
        round=summary.number,
        metrics=dict(summary.metrics),
        client_means=run.means_among(summary.metrics),
        client_metrics=dict(summary.spread),
        personal_metrics=dict(summary.personal_spread),
        accuracy=summary.metrics.get("accuracy"),
        loss=summary.metrics.get("loss"),
        train_loss=summary.train_loss,
        train_metrics=dict(summary.train_metrics),
        examples=summary.examples,
        # `base` is the global model from which the round started, and `next` is its result.
        global_key=closed.base.key,
        global_sha256=closed.base.sha256,
        next_global_key=closed.next.key,
        next_global_sha256=closed.next.sha256,
        number_format=cohort.number_format,
        client_learning_rate=get_client_rate(run, cohort),
        server_learning_rate=get_server_rate(run, cohort),
        state=closed.state,
        updates=tuple(UpdateDocument.model_validate(entry, from_attributes=True) for entry in closed.updates),
        refused=tuple(
            RefusedDocument(client=refusal.client, error=refusal.error, message=refusal.message, kind=refusal.kind)
            for refusal in summary.refused
        ),
        seconds=round(summary.seconds, 3),
        reported=summary.reported,
        metrics_deviation=summary.metrics_deviation,
        devices_wanted=run.input.devices_wanted,
        missing_devices=closed.missing_devices,
        epsilon=summary.epsilon,
        privacy_loss=None if summary.model_privacy is None else summary.model_privacy.loss,
        example_epsilon=compute_run_example_epsilon(run, summary.number),
    )


def _list_testers(round_: RoundDocument) -> frozenset[str]:
    """Return the sites or devices that have measured a round's metrics; none if the cloud has."""
    reported = round_.reported
    return reported.testers if reported is not None and reported.metrics == round_.metrics else frozenset()


def _model(federation: Federation, run: RunRecord, row: RunRow, rounds: Sequence[RoundDocument]) -> ModelDocument:
    """Describe the version that a run has published, which may be the model of an earlier round than the last."""
    if row.model_version is None:
        return ModelDocument(task=row.task)
    manifest_key = keys.model_file(row.task, row.model_version, keys.MANIFEST_FILE)
    manifest = read_record(federation.models, manifest_key, Manifest)
    weights = next(entry for entry in manifest.files if entry.name == keys.WEIGHTS_FILE)
    # These are the rounds up to the one whose model was published. A manifest's `lineage` records how the version was
    # made. If it names no round, the version is the last round's model.
    published = rounds[: manifest.lineage.round]
    measured = read_quality(federation.runs, row.run_id, manifest.lineage.locate_results(len(rounds)))
    choice = manifest.lineage.find_choice(len(rounds))
    # The verdict judges the model's quality for the user, from its test results and the course of the rounds.
    verdict = add_history(
        verdict_on(manifest, None if measured is None else measured.quality),
        [Measured(round_.metrics, _list_testers(round_)) for round_ in published],
        published[-1].client_metrics if published else {},
        could_go_back=run.could_go_back,
        choice=choice,
        has_learner=run.learner is not None,
        is_private=run.is_protected,
        thresholds_since=manifest.lineage.thresholds_since,
    )
    coefficients = read_coefficients(federation.runs, run, row, is_tested=bool(manifest.metrics))
    return ModelDocument(
        task=row.task,
        version=row.model_version,
        round=len(published),
        stopped_because=_explain_stop(choice, coefficients) or _explain_convergence(federation, run, row),
        manifest_key=manifest_key,
        key=weights.key,
        sha256=weights.sha256,
        metrics=manifest.metrics,
        client_means=run.means_among(manifest.metrics),
        promotion=row.promotion,
        verdict=verdict,
        coefficients=coefficients,
    )


def _explain_convergence(federation: Federation, run: RunRecord, row: RunRow) -> str | None:
    """Return that the run has ended because its refined layer has converged, or None if it has not."""
    if not run.may_converge or run.is_regression:
        return None
    last = find_record(federation.runs, keys.evaluated_round(run.run_id, row.rounds_done), EvaluatedRound)
    return "the layer has converged" if last is not None and last.has_converged else None


def _explain_stop(choice: RoundChoice | None, coefficients: Coefficients | None) -> str | None:
    """Return why the run has ended, if its patience or the state of its regression has decided that."""
    if coefficients is not None:
        reasons = {"converged": "the fit has converged", "separated": "the fit has found separation"}
        return reasons.get(coefficients.status)
    return None if choice is None else describe_stop(choice)
