"""Poll the progress of a run until it ends, for `Run.wait` and `Run.follow`.

An *execution* is one execution of the state machine in Step Functions. A run that is resumed gets a new one. The run's
*record* is its object in S3, which StartRun writes once. Its *row* in the state table changes, and names the current
execution. `RunHistory` reads the rounds from both stores.
"""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from edgetrain.cloud.federation import Federation
from edgetrain.contracts import RunRecord
from edgetrain.contracts.executions import Status
from edgetrain.documents.runs import RoundDocument
from edgetrain.errors import EdgetrainError, RunNotFound, TransientError
from edgetrain.runs.awaited_devices import name_awaited_devices
from edgetrain.runs.records import failure, round_document
from edgetrain.server.history.rounds import RoundInProgress, RunHistory
from edgetrain.server.state.run_history import find_row, read_run_record
from edgetrain.server.state.starting import StartedRun

Clock = Callable[[], float]
#: Following fails when the cloud has been unreachable for this many seconds.
PATIENCE_SECONDS = 60.0
#: After a round has lasted this many seconds, the progress names the devices that it waits for.
LONG_WAIT_SECONDS = 60


@dataclass(frozen=True)
class RunProgress:
    """The progress of a run at one moment.

    `done` are its finished rounds, and `live` is the one in progress. `rounds` and `devices` are the requested numbers;
    `rounds` is None before the run's record exists.
    """

    run_id: str
    status: Status
    rounds: int | None
    done: tuple[RoundDocument, ...]
    live: RoundInProgress | None
    devices: int = 0
    #: Duration of the current round so far.
    seconds: float = 0.0
    #: The names of devices that have not come to a round that has been waiting long.
    awaited: tuple[str, ...] = ()

    @property
    def ended(self) -> bool:
        return self.status != "RUNNING"


class RunWatcher:
    """Reads the progress of a run under one execution. It caches finished rounds, which never change."""

    def __init__(self, federation: Federation, run: StartedRun, *, clock: Clock = time.time) -> None:
        self._federation = federation
        self._run = run
        self._clock = clock
        self._record: RunRecord | None = None
        self._done: list[RoundDocument] = []
        # At most one entry: a round's number, tickets and receipts -> the names that were read in that state.
        self._awaited: dict[tuple[int, int, int], tuple[str, ...]] = {}
        self._history = RunHistory(federation.runs, federation.state_table, federation.tickets)

    def look(self) -> RunProgress:
        """Return the current progress.

        Raises:
            RunNotFound: the execution does not exist.
        """
        # Read the execution first: if it has ended, everything read afterwards is final.
        execution = self._federation.executions.describe(self._run.execution_arn)
        if execution is None:
            raise RunNotFound(f"execution {self._run.execution_arn} does not exist")
        record = self._read_record()
        if record is None:
            return RunProgress(self._run.run_id, execution.status, None, (), None)
        self._read_done(record, has_ended=execution.status != "RUNNING")
        live = None
        if execution.status == "RUNNING":
            devices = record.input.devices > 0
            live = self._history.in_progress(record.run_id, len(self._done) + 1, devices=devices)
        seconds = 0.0 if live is None else max(0.0, self._clock() - live.started_at)
        return RunProgress(
            run_id=record.run_id,
            status=execution.status,
            # The total is taken from the row, because a resumption can raise it, while the record never changes.
            rounds=self._federation.state_table.run(record.run_id).rounds,
            done=tuple(self._done),
            live=live,
            devices=record.input.devices,
            seconds=seconds,
            awaited=() if live is None or seconds < LONG_WAIT_SECONDS else self._name_awaited(record, live),
        )

    def _name_awaited(self, record: RunRecord, live: RoundInProgress) -> tuple[str, ...]:
        """Return the devices that have not come. They are read again only after a new round, ticket or receipt."""
        state = live.number, len(live.tickets), len(live.receipts)
        if state not in self._awaited:
            self._awaited = {state: name_awaited_devices(self._federation, record, self._clock())}
        return self._awaited[state]

    def _read_record(self) -> RunRecord | None:
        """Return the run's record, or None until StartRun has accepted this execution."""
        if self._record is None and self._has_taken_over():
            self._record = read_run_record(self._federation.runs, self._run.run_id)
        return self._record

    def _has_taken_over(self) -> bool:
        """Return whether the run's row names this execution.

        If StartRun has rejected it, the run with this id may belong to another execution, whose rounds must not be
        shown.
        """
        row = find_row(self._federation.state_table, self._run.run_id)
        return row is not None and row.execution_arn == self._run.execution_arn

    def _read_done(self, record: RunRecord, *, has_ended: bool) -> None:
        """Read the rounds that were evaluated since the last call."""
        while (finished := self._history.evaluated(record.run_id, len(self._done) + 1)) is not None:
            # Sites or devices have yet to report this round's metrics. A cached round is never read again, so this one
            # is left for a later call.
            if finished.awaits_metrics and not has_ended:
                return
            cohort = self._history.cohort(record.run_id, finished.closed.round)
            self._done.append(round_document(record, cohort, finished))


def follow_run(
    watcher: RunWatcher,
    *,
    interval: float,
    sleep: Callable[[float], None] = time.sleep,
    clock: Clock = time.monotonic,
) -> Iterator[RunProgress]:
    """Yield the progress every `interval` seconds until the run has ended.

    Raises:
        RunNotFound: the execution does not exist.
        TransientError: the cloud was unreachable for a minute.
    """
    last_answer_at = clock()
    while True:
        try:
            progress = watcher.look()
        except TransientError:
            if clock() - last_answer_at > PATIENCE_SECONDS:
                raise
        else:
            yield progress
            if progress.ended:
                return
            last_answer_at = clock()
        sleep(interval)


def why_it_failed(federation: Federation, run: StartedRun) -> EdgetrainError:
    """Return the error of a failed execution."""
    execution = federation.executions.describe(run.execution_arn)
    return failure(None, None) if execution is None else failure(execution.error, execution.cause)
