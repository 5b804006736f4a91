"""Start and resume runs. A call for a run that is in progress joins it.

A run's executions are numbered (`name_execution`). Step Functions uses a name for only one execution,
and answers a second start with the same name and input with the first one.
So if two callers start or resume a run at the same time, one starts it and the other joins.

A run's *record* in RunsBucket has its checked input. Its *row* in the state table has its status, its total of rounds
and its current execution. Both are written by StartRun, the state machine's first step, so they lag behind an execution
that has just begun. In this module, `document` is an execution's input as JSON text, and `wanted` is the same input,
parsed.
"""

import itertools
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Literal, NamedTuple, Protocol

from edgetrain import keys
from edgetrain.contracts import RunInput, RunRecord, RunRow
from edgetrain.contracts.seen import SeenRun
from edgetrain.errors import InvalidRunInput, RunInputDiffers, UsageError
from edgetrain.ids import is_id, name_execution, parse_execution_number
from edgetrain.server.state.change_entries import note
from edgetrain.server.state.run_history import RunState, find_row, not_found, refuse_deleted_run, settled
from edgetrain.server.state.seen import check_run
from edgetrain.server.state.state_table import StateTable
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.resuming import check_resumable, check_same
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.storage.executions import Execution, Executions, fresh_run_id, start_once


class RunAccess(Protocol):
    """The runs' records and rows, and their executions."""

    @property
    def runs(self) -> ObjectStore: ...

    @property
    def state_table(self) -> StateTable: ...

    @property
    def executions(self) -> Executions: ...


@dataclass(frozen=True)
class StartedRun:
    """A run and its current execution, or its last one if the run is complete.

    `how` is `attached` if an earlier call or another caller had already started that execution.
    """

    run_id: str
    execution_arn: str
    how: Literal["started", "attached", "complete"] = "started"


class RunExecution(NamedTuple):
    """An execution of a run, and its parsed input, which has the run's id."""

    execution: Execution
    input: RunInput


class StoredInput(NamedTuple):
    """The input of an existing run: parsed, and as the JSON object for its next execution."""

    parsed: RunInput
    fields: dict[str, Any]


def start_or_resume(played: RunAccess, run_input: Mapping[str, Any], *, now: datetime | None = None) -> StartedRun:
    """Start a run with this input, in the form that a person would type; if a run with its `run_id` exists, resume it.

    `played` gives access to the deployment's runs. `now` is the time in a generated id.

    Raises:
        InvalidRunInput: the input has a `run_id` and is wrong. (Without a `run_id`, StartRun checks it.)
        RunInputDiffers: there is a run with this id and another input.
    """
    document = json.dumps(dict(run_input))
    if run_input.get("run_id") is None:
        run_id = fresh_run_id(run_input["task"], now or datetime.now(UTC))
        return StartedRun(run_id, start_once(played.executions, run_id, document))
    parsed = parse_input(dict(run_input), stored=True)
    run_id = str(parsed.run_id)
    record = find_record(played.runs, keys.run_record(run_id), RunRecord)
    if record is None:
        parse_input(dict(run_input))  # raises if the input breaks a rule for new runs, which `stored` has skipped
        return _start(played, parsed, document)
    check_resumable(record, dict(run_input))
    return _resume(played, parsed, document)


def resume_run(
    access: RunAccess,
    run_id: str,
    rounds: int | None = None,
    secure_aggregation: bool | None = None,
    *,
    seen: SeenRun | None = None,
) -> StartedRun:
    """Continue a run after its last finished step.

    The input comes from the run's record. A run that has no record yet takes the input of its latest execution.

    Args:
        access: the deployment's runs.
        run_id: the run's id.
        rounds: a new, larger total of rounds. By default the run keeps its total.
        secure_aggregation: False confirms that a run without masks may continue without them.
        seen: the state in which the caller saw the run.

    Raises:
        ChangedMeanwhile: the run is no longer as it was seen.
        RunNotFound: there is no such run.
        UsageError: it has as many rounds already.
        RunInputDiffers: `secure_aggregation` contradicts the run.
    """
    if (found := find_stored_input(access, run_id)) is None:
        raise not_found(run_id)
    recorded, document = found
    if secure_aggregation is not None:
        document["secure_aggregation"] = secure_aggregation
        record = find_record(access.runs, keys.run_record(run_id), RunRecord)
        recorded = parse_input(document, stored=True) if record is None else check_resumable(record, document)
    row = find_row(access.state_table, run_id)
    if rounds is None and row is not None:
        rounds = _find_unrecorded_rounds(access.executions, row)
    if rounds is not None:
        current_rounds = recorded.rounds if row is None else row.rounds
        if recorded.is_evaluation:
            raise UsageError(f"run {run_id!r} only measures a version: to train that, start a run with --base-version")
        if rounds <= current_rounds:
            raise UsageError(f"run {run_id!r} has {current_rounds} rounds: expected a larger total")
        recorded = recorded.model_copy(update={"rounds": rounds})
        document["rounds"] = rounds
    return _resume(access, recorded, json.dumps(document, ensure_ascii=False, separators=(",", ":")), seen)


def find_stored_input(access: RunAccess, run_id: str) -> StoredInput | None:
    """Return the input with which a run would be resumed, or None if there is no such run."""
    if not is_id(run_id):
        return None
    if (record := find_record(access.runs, keys.run_record(run_id), RunRecord)) is not None:
        return StoredInput(record.input, record.input.model_dump(mode="json", exclude_unset=True))
    if (latest := find_latest_execution(access.executions, run_id)) is not None:
        # As it was typed, because the task's defaults apply to what was left out.
        return StoredInput(latest.input, json.loads(str(latest.execution.input)) | {"run_id": run_id})
    return None


def _find_unrecorded_rounds(executions: Executions, row: RunRow) -> int | None:
    """Return the larger total of rounds with which a run was last resumed, if its row does not have it yet.

    That happens if the execution has not got through StartRun. A total that StartRun has refused does not count.
    """
    # The number is 0 if the row's execution has a name of another form. The numbered executions may then be older than
    # that one, so their totals cannot be trusted.
    if not parse_execution_number(row.run_id, row.execution_arn):
        return None
    latest = find_latest_execution(executions, row.run_id, after=row.execution_arn)
    if latest is None or latest.execution.status == "FAILED" or latest.input.rounds <= row.rounds:
        return None
    return latest.input.rounds


def _resume(access: RunAccess, wanted: RunInput, document: str, seen: SeenRun | None = None) -> StartedRun:
    """Join a run that is in progress, leave a complete one as it is, or start its next execution."""
    run_id = str(wanted.run_id)
    row = find_row(access.state_table, run_id)
    note(is_resumed=True, task=wanted.task, promote=wanted.promote)
    if row is None:  # StartRun has not written it yet
        if seen is not None and (latest := find_latest_execution(access.executions, run_id)) is not None:
            check_run(seen, SeenRun(status=latest.execution.status, stopped_at=latest.execution.stopped_at))
        return _start(access, wanted, document)
    note(rounds=wanted.rounds, previous_rounds=row.rounds)
    refuse_deleted_run(row, "resumed")
    # An aborted execution leaves RUNNING in the row, so `settled` also asks Step Functions.
    state = settled(access.state_table, access.executions.describe, row)
    # Of two callers that pass this check at once, only one starts an execution, because both choose the same name.
    if seen is not None:
        check_run(seen, describe_run(access.executions, state, find_running_execution(access.executions, state)))
    if state.status == "SUCCEEDED" and wanted.rounds <= row.rounds:
        return StartedRun(run_id, row.execution_arn, "complete")
    # `settled` assumes a status for an execution that Step Functions does not know. Such a one cannot be joined.
    if state.status == "RUNNING" and access.executions.describe(row.execution_arn) is not None:
        if wanted.rounds > row.rounds:
            raise RunInputDiffers(
                f"run {run_id!r} is running: rounds was {row.rounds}, now {wanted.rounds}: "
                "expected the same number until the run has ended"
            )
        return StartedRun(run_id, row.execution_arn, "attached")
    return _start(access, wanted, document, after=row.execution_arn)


def find_latest_execution(executions: Executions, run_id: str, *, after: str = "") -> RunExecution | None:
    """Return the latest of a run's numbered executions that follow the one with the ARN `after`, or None.

    A run's row names an execution only after its StartRun, which takes seconds in a cold function.
    """
    latest = None
    for name in _list_names(run_id, after):
        if (execution := executions.named(name)) is None:
            break
        if (run_input := _parse_own_input(execution, name, run_id)) is not None:
            latest = RunExecution(execution, run_input)
    return latest


def find_running_execution(executions: Executions, state: RunState) -> str | None:
    """Return the ARN of a run's execution in progress, also if its row does not name it yet; otherwise None."""
    if state.status == "RUNNING":
        return state.row.execution_arn
    latest = find_latest_execution(executions, state.row.run_id, after=state.row.execution_arn)
    return latest.execution.arn if latest is not None and latest.execution.status == "RUNNING" else None


def describe_run(executions: Executions, state: RunState, running: str | None) -> SeenRun:
    """Return a run as a caller would see it. `running` is the result of `find_running_execution`."""
    if running is not None:
        return SeenRun(status="RUNNING")
    execution = executions.describe(state.row.execution_arn)
    return SeenRun(status=state.status, stopped_at=None if execution is None else execution.stopped_at)


def _start(access: RunAccess, wanted: RunInput, document: str, *, after: str = "") -> StartedRun:
    """Start the next execution of the run, or return the one that another caller has started meanwhile."""
    run_id = str(wanted.run_id)
    for name in _list_names(run_id, after):
        arn = access.executions.start(name, document)
        if arn is not None:
            return StartedRun(run_id, arn)
        # The name is taken. A running execution of this run is joined, and otherwise the next name is tried.
        execution = access.executions.named(name)
        if execution is None or execution.status != "RUNNING":
            continue
        if (running_input := _parse_own_input(execution, name, run_id)) is not None:
            record = find_record(access.runs, keys.run_record(run_id), RunRecord)
            if record is not None:
                running_input = record.fill_defaults(running_input)
                wanted = record.fill_defaults(wanted)
            check_same(f"run {run_id!r}", running_input, wanted)
            return StartedRun(run_id, execution.arn, "attached")
    raise AssertionError("counting has no end")


def _list_names(run_id: str, after: str) -> Iterator[str]:
    """Yield, without end, the names for a run's executions that follow the one with the ARN `after`."""
    for number in itertools.count(parse_execution_number(run_id, after) + 1):
        yield name_execution(run_id, number)


def _parse_own_input(execution: Execution, name: str, run_id: str) -> RunInput | None:
    """Return the input of the execution `name` with the run's id, or None if it is invalid or another run's."""
    try:
        parsed = parse_input(json.loads(execution.input or "null"), stored=True)
    except InvalidRunInput, ValueError:
        return None
    # An input without a `run_id` belongs to the run that is named like its execution.
    return parsed.model_copy(update={"run_id": run_id}) if (parsed.run_id or name) == run_id else None
