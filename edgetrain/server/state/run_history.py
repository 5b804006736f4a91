"""Read a run's row, record and status, for the steps of a round and for commands.

The *record* (`run.json` in RunsBucket) has what was decided at the run's start. The *row* in the state table has its
progress and status. `edgetrain.server.history` reads its rounds.

An *execution* of the state machine in Step Functions drives a run, and a resumed run gets a new one. The arguments
`runs` and `data` are RunsBucket and DataBucket.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime

from edgetrain import keys, limits
from edgetrain.contracts import (
    AT_SITES,
    CountedUpdate,
    CountedUpdates,
    DataIndex,
    ReportedRound,
    RunRecord,
    RunRow,
)
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.contracts.executions import Status
from edgetrain.contracts.round_metrics import Decline, EvaluatedRound, RoundChoice
from edgetrain.errors import InvalidRunInput, PermanentError, RunNotFound
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore, find_record, read_record
from edgetrain.storage.executions import Execution


@dataclass(frozen=True)
class RunState:
    """A run's row and its status. `error` and `cause` say why it did not succeed."""

    row: RunRow
    status: Status
    error: str | None = None
    cause: str | None = None


def assume_execution(row: RunRow, now: float) -> Execution:
    """Return the likely state of an execution that Step Functions does not know, although the run's row says RUNNING.

    In a young run it is not visible yet. In an old one, Step Functions has deleted it after its end.
    """
    age = now - datetime.fromisoformat(row.created_at).timestamp()
    return Execution(row.execution_arn, "RUNNING" if age < limits.EXECUTION_KEPT_DAYS * 86_400 else "ABORTED")


def settled(
    state_table: StateTable,
    describe: Callable[[str], Execution | None],
    row: RunRow,
    clock: Callable[[], float] = time.time,
) -> RunState:
    """Return a run's true status, which its row may not show.

    An aborted or timed-out execution cannot update the run's row. So if the row says RUNNING, the execution is looked
    up: `describe` returns it by its ARN, or None. If it has ended, the row is read again, because the execution may
    have recorded its end meanwhile, or another may have resumed the run. Only if neither has happened does the
    execution's status count.
    """
    while row.status == "RUNNING":
        execution = describe(row.execution_arn) or assume_execution(row, clock())
        if execution.status == "RUNNING":
            return RunState(row, "RUNNING")
        ended = row.execution_arn
        row = state_table.run(row.run_id)
        if row.status == "RUNNING" and row.execution_arn == ended:
            return RunState(row, execution.status, execution.error, execution.cause)
    return RunState(row, row.status, row.error, row.cause)


def read_decline(runs: ObjectStore, run: RunRecord, last: int) -> Decline | None:
    """Return the decline because of which a run that has ended after round `last` goes back, or None."""
    if not run.may_go_back:
        return None
    evaluated = read_record(runs, keys.evaluated_round(run.run_id, last), EvaluatedRound)
    if evaluated.decline is not None or not evaluated.is_reported:
        return evaluated.decline
    reported = find_record(runs, keys.reported_round(run.run_id, last), ReportedRound)
    return None if reported is None else reported.decline


def read_round_choice(runs: ObjectStore, run: RunRecord, row: RunRow) -> RoundChoice | None:
    """Return which round of an ended run was its best, and why. Return None if the run publishes its last round.

    A run without `keep` chooses after a decline, and one with `best` always. With `patience`, it also stops after that
    many rounds without improvement, which the result then records.
    """
    if (decline := read_decline(runs, run, row.rounds_done)) is not None:
        return RoundChoice.after(decline, row.rounds_done)
    if run.input.keep != "best":
        return None
    # Each round's evaluation names the best round so far, so the last one has the final choice.
    best = read_record(runs, keys.evaluated_round(run.run_id, row.rounds_done), EvaluatedRound).best
    if best is None:
        return None
    has_stopped = row.rounds_done < row.rounds and best.exhausts(run.input.patience)
    patience = run.input.patience if has_stopped else None
    return RoundChoice(best.round, row.rounds_done, best.metric, patience, best.metrics)


def first_row(record: RunRecord) -> RunRow:
    """Return the row with which a run begins."""
    return RunRow(
        run_id=record.run_id,
        task=record.task,
        status="RUNNING",
        execution_arn=record.execution_arn,
        created_at=record.created_at,
        rounds=record.input.rounds,
        is_reported=record.is_reported,
        strategy=record.method,
    )


def find_row(state_table: StateTable, run_id: str) -> RunRow | None:
    """Return a run's row, or None."""
    try:
        return state_table.run(run_id)
    except RunNotFound:
        return None


def not_found(run_id: str) -> RunNotFound:
    """Return the error for a missing run."""
    return RunNotFound(f"there is no run {run_id!r}: `edgetrain runs list` lists all runs")


def refuse_deleted_run(row: RunRow | None, action: str, error: type[PermanentError] = InvalidRunInput) -> None:
    """Raise `error` if the run was deleted, so that only its records are left.

    `action` completes the message "it cannot be ...", such as "resumed". A missing row passes.
    """
    if row is not None and row.deleted_at is not None:
        raise error(
            f"run {row.run_id!r} was deleted on {row.deleted_at[:10]}, so it cannot be {action}: "
            f"`edgetrain runs show {row.run_id}` shows its records, and a new run needs another id"
        )


def read_run_record(runs: ObjectStore, run_id: str) -> RunRecord:
    """Read `run.json`. Raises `ObjectNotFound` if there is none."""
    return read_record(runs, keys.run_record(run_id), RunRecord)


def find_run_record(runs: ObjectStore, run_id: str | None) -> RunRecord | None:
    """Return the record of the run that an input with this `run_id` resumes, or None if it starts a new one."""
    return None if run_id is None else find_record(runs, keys.run_record(run_id), RunRecord)


def is_resumed(runs: ObjectStore, run_id: str | None) -> bool:
    """Return whether `find_run_record` would return a record, without reading it."""
    return run_id is not None and runs.find(keys.run_record(run_id)) is not None


def read_index_of(data: ObjectStore, run: RunRecord) -> DataIndex:
    """Read the index of a run's data set, which lists its clients. If all data are at sites, the index is empty."""
    if run.dataset_id == AT_SITES:
        return DataIndex.without_data(run.task)
    return read_record(data, run.index_key, DataIndex)


def last_updates(runs: ObjectStore, run: RunRecord, round_number: int) -> dict[str, CountedUpdate]:
    """Return, by client, the last of its updates that has counted, up to and including this round.

    Some strategies keep a state for each client between rounds, and that update identifies the state to continue from.
    The result is empty for round 0, which is before the first, and if clients keep no state.
    """
    if not round_number or not run.client.has_state:
        return {}
    return read_record(runs, keys.counted_updates(run.run_id, round_number), CountedUpdates).clients


def list_measuring_devices(runs: ObjectStore, run_id: str) -> tuple[str, ...]:
    """Return the devices that have measured the model in a run that only evaluates; none before that run has ended.

    The setting `same_devices_as` uses this, so that two versions are measured on the same devices.
    """
    reported = find_record(runs, keys.reported_round(run_id, EVALUATION_ROUND), ReportedRound)
    return () if reported is None else reported.devices
