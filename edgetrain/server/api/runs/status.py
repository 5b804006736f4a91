"""Look up the status of runs for the API.

A run's row in the state table is not enough: an execution that is aborted cannot update it, so the row still says
`RUNNING`. Only Step Functions knows the truth then. Its quota for such questions is small and the console polls, so the
answers are cached.
"""

import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

from edgetrain import limits
from edgetrain.contracts import RunRow
from edgetrain.contracts.executions import Status
from edgetrain.contracts.seen import SeenRun
from edgetrain.errors import RequestRefused, RunNotFound
from edgetrain.federated.privacy.site_names import anonymize_promotion
from edgetrain.ids import is_id
from edgetrain.server.api.http import shown
from edgetrain.server.api.runs.messages import RunEntry
from edgetrain.server.api.runs.reasons import reason_of
from edgetrain.server.state.run_history import RunState, assume_execution, settled
from edgetrain.server.state.run_numbers import RunPlace
from edgetrain.server.state.seen import check_run
from edgetrain.server.state.starting import RunExecution, describe_run, find_latest_execution, find_running_execution
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.executions import Execution, Executions

#: Step Functions is asked at most once in this many seconds about the same execution, during and after it:
#: it answers about ten such requests a second in all.
RUNNING_SECONDS: Final = 5
ENDED_SECONDS: Final = 600
#: After this time a search by status answers with the runs that it has looked at so far.
ASKING_SECONDS: Final = 5


class KnownExecutions:
    """Remembers what `describe` has returned, so that callers who poll do not exhaust the quota of Step Functions."""

    def __init__(self, describe: Callable[[str], Execution | None], clock: Callable[[], float] = time.time) -> None:
        self._describe = describe
        self._clock = clock
        #: ARN -> the execution, and the time until which this entry is valid.
        self._known: dict[str, tuple[Execution | None, float]] = {}

    def describe(self, arn: str) -> Execution | None:
        """Return the state of an execution without its input, or None if it is no longer known."""
        execution, until = self._known.get(arn, (None, 0.0))
        now = self._clock()
        if now >= until:
            execution = self._describe(arn)
            if execution is None:
                running = arn not in self._known  # one that is unknown at the first look may have just started
            else:
                running = execution.status == "RUNNING"
                execution = replace(execution, input=None)  # the input can be long, and no caller here needs it
            self._known[arn] = execution, now + (RUNNING_SECONDS if running else ENDED_SECONDS)
        return execution


class Runs:
    """Finds, describes and stops the runs of one deployment. A warm function keeps one instance, with its caches."""

    def __init__(
        self, state_table: StateTable, executions: Executions, *, clock: Callable[[], float] = time.time
    ) -> None:
        self._state_table = state_table
        self._executions = executions
        self._clock = clock
        self._describe = KnownExecutions(executions.describe, clock).describe
        self.index = state_table.run_index
        self._numbered: dict[tuple[str, str], RunPlace] = {}

    def rows(self) -> list[RunRow]:
        """Return all rows, newest first."""
        return self._state_table.runs()

    def find_rows(self, run_ids: Iterable[str]) -> list[RunRow]:
        """Return the rows of those of these runs that exist, in order."""
        return self._state_table.find_runs(run_ids)

    def find_number(self, row: RunRow) -> RunPlace | None:
        """Return a run's entry in the index of runs, or None if it has none yet.

        The entry is cached, so use only its `number` and `caused_by`, which never change.
        """
        key = (row.run_id, row.created_at)
        if key not in self._numbered and (place := self.index.find_places([row.run_id]).get(row.run_id)):
            self._numbered[key] = place
        return self._numbered.get(key)

    def list_recent_rows(self) -> list[RunRow]:
        """Return a bounded number of rows that includes the newest runs, newest first.

        The table orders rows by id, so its first rows need not be the newest. Those are added from the list of
        executions.
        """
        rows = {row.run_id: row for row in self._state_table.runs(limits.OVERVIEW_RUNS)}
        for name in set(self._executions.list_newest(limits.RUNS_PAGE)) - rows.keys():
            with suppress(RunNotFound):  # it was refused, or continues a run of another name
                rows[name] = self._state_table.run(name)
        return sorted(rows.values(), key=lambda row: (row.created_at, row.run_id), reverse=True)

    def settled(self, row: RunRow) -> RunState:
        """Return the status of a row's run. If the row says `RUNNING`, its execution decides."""
        return settled(self._state_table, self._describe, row, self._clock)

    def statuses(self, rows: Sequence[RunRow]) -> dict[str, Status]:
        """Return the status of many runs by id, without reading a row again.

        After `ASKING_SECONDS`, Step Functions is no longer asked, and the remaining runs in progress are left out.
        """
        by_run = dict[str, Status]()
        began = self._clock()
        for row in rows:
            if row.status != "RUNNING":
                by_run[row.run_id] = row.status
            elif self._clock() - began < ASKING_SECONDS:
                # An unknown execution is assumed to be not yet visible if the run is young, and aborted if it is so old
                # that Step Functions has deleted it.
                execution = self._describe(row.execution_arn) or assume_execution(row, began)
                by_run[row.run_id] = execution.status
        return by_run

    def state(self, run_id: str, *, cached: bool = True) -> RunState:
        """Return the status of a run. If it is `cached`, it may be `RUNNING_SECONDS` old.

        A run that is still being started, or whose input was refused, has no row. Its status is that of its execution.

        Raises:
            RequestRefused: there is no such run.
        """
        if is_id(run_id):
            try:
                describe = self._describe if cached else self._executions.describe
                return settled(self._state_table, describe, self._state_table.run(run_id), self._clock)
            except RunNotFound:
                if (latest := find_latest_execution(self._executions, run_id)) is not None:
                    return _build_first_state(run_id, latest)
        raise RequestRefused(f"there is no run {shown(run_id)}", code="run_not_found")

    def stop(self, run_id: str, seen: SeenRun | None = None) -> Status:
        """Abort a run in progress and return its status.

        Raises:
            RequestRefused: there is no such run.
            ChangedMeanwhile: the run is no longer as it was `seen`.
        """
        state = self.state(run_id, cached=False)
        running = find_running_execution(self._executions, state)
        if seen is not None:
            check_run(seen, describe_run(self._executions, state, running))
        if running is None:
            return state.status
        self._executions.stop(running, "stopped through the API")
        return "ABORTED"

    def entry(self, state: RunState, place: RunPlace | None, *, admin: bool) -> RunEntry:
        """Return the public view of a run.

        Only administrators get the names of clients, which its error and its promotion may have. Their entry has to
        pass `WatchedRounds.described` or `WatchedRounds.redact`, which hide the message of a private run.
        """
        row = state.row
        ended = state.status != "RUNNING"
        execution = self._describe(row.execution_arn) if ended else None
        failed = ended and state.status != "SUCCEEDED"
        error = None
        if failed:
            error = state.cause if admin and state.cause else reason_of(state.error)
        if row.promotion is not None and not admin:
            row = row.model_copy(update={"promotion": anonymize_promotion(row.promotion)})
        return RunEntry.of(
            row,
            state.status,
            number=None if place is None else place.number,
            caused_by=None if place is None else place.caused_by,
            stopped_at=None if execution is None else execution.stopped_at,
            error=error,
        )


def measured_rounds(row: RunRow) -> int:
    """Return the number of a run's rounds that have their metrics.

    Sites and devices measure a round's model in the next round. If the metrics come from them, the latest round
    therefore has none until the run has succeeded.
    """
    if row.is_reported and row.rounds_done > 0 and row.status != "SUCCEEDED":
        return row.rounds_done - 1
    return row.rounds_done


def _build_first_state(run_id: str, latest: RunExecution) -> RunState:
    """Return the state of a run that has no row, with the row that StartRun would write."""
    execution, run_input = latest
    row = RunRow(
        run_id=run_id,
        task=run_input.task,
        status="RUNNING",
        execution_arn=execution.arn,
        created_at=execution.started_at,
        rounds=run_input.rounds,
    )
    return RunState(row, execution.status, execution.error, execution.cause)
