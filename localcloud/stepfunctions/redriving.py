"""RedriveExecution: continue an unsuccessful execution from its failed steps.

The *journal* stores executions in SQLite, and an `ExecutionRow` is one execution there. A `Run` is an execution in
progress, not a federated run. A *flow* is a sequence of states: the whole machine, a branch or an iteration. Its
*place* is its saved position. `events` is the number of events in an execution's history.
"""

from dataclasses import replace
from typing import Final

from localcloud import limits
from localcloud.json_api import Refused
from localcloud.stepfunctions.run import Run, Surroundings, run_of_row
from localcloud.stepfunctions.tables import ExecutionRow

#: Statuses from which an execution can be redriven.
_UNSUCCESSFUL: Final = {"FAILED", "ABORTED", "TIMED_OUT"}


def why_not(row: ExecutionRow, events: int, now: float) -> str | None:
    """Return AWS's message if an execution with this number of events cannot be redriven, else None."""
    if row.status not in _UNSUCCESSFUL:
        return f"Execution is {row.status} and cannot be redriven"
    if events >= limits.REDRIVABLE_EVENTS:
        return "Execution history event limit exceeded"
    if now - (row.stopped or now) > limits.REDRIVABLE_SECONDS:
        return "Execution has exceeded the redrivable period"
    return None


def redriven(around: Surroundings, row: ExecutionRow) -> Run:
    """Return a run for an execution that had ended.

    The journal gets the status RUNNING and the redrive's event. The caller has to check first that the execution can be
    redriven, and to start the returned run. `around` has the journal and the clock that all executions share.
    """
    at = around.clock()
    run = run_of_row(around, row)
    run.row = replace(
        row, status="RUNNING", stopped=None, error=None, cause=None, redrives=row.redrives + 1, redriven=at
    )
    around.journal.redrive_execution(row.key, at)
    event = run.history.add("ExecutionRedriven", run.last, at, {"redriveCount": run.row.redrives})
    # The positions were kept when the execution failed. Each unfinished flow now continues after the new event, and its
    # state's attempts begin anew. `stand` sets and saves the positions.
    run.history.stand([place.redriven(event) for place in run.places])
    return run


def check_redrivable(row: ExecutionRow, events: int, now: float) -> None:
    """Check whether an execution can be redriven.

    Raises:
        Refused: ExecutionNotRedrivable.
    """
    # Such an execution is a child of a Distributed Map state.
    if row.map_run_arn is not None:
        raise Refused(
            "ExecutionNotRedrivable", f"'{row.arn}' belongs to a map run: redrive the execution that started it"
        )
    reason = why_not(row, events, now)
    if reason is not None:
        raise Refused("ExecutionNotRedrivable", reason)
