"""A run's history: its state, its closed rounds, and the round in progress. The command line, the API and the report read it here.

Nothing of a model or an update is read.
"""

from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final, Self, TypeVar

from edgetrain import keys
from edgetrain.contracts import (
    AT_SITES,
    ClosedRound,
    Cohort,
    CountedUpdate,
    CountedUpdates,
    DataIndex,
    EvaluatedRound,
    MetricSpread,
    Receipt,
    Refusal,
    ReportedRound,
    RunRecord,
    RunRow,
    TicketRow,
)
from edgetrain.contracts.executions import Status
from edgetrain.errors import ObjectNotFound, RunNotFound
from edgetrain.stores.base import ObjectStore, find_record, read_record
from edgetrain.stores.executions import Execution
from edgetrain.stores.ledger import Ledger
from edgetrain.stores.tickets import TicketStore

Found = TypeVar("Found")
#: Rounds whose records are read concurrently: they are small objects, so most of the time is waiting.
ROUNDS_AT_ONCE: Final = 16
#: Rounds in progress whose clients are cached: the record of a round with 10,000 clients has a few megabytes.
DRAWN_ROUNDS: Final = 64


# --- the run -----------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class RunState:
    """A run's row and its status. `error` and `cause` say why it did not succeed."""

    row: RunRow
    status: Status
    error: str | None = None
    cause: str | None = None


def settled(ledger: Ledger, describe: Callable[[str], Execution | None], row: RunRow) -> RunState:
    """Return the state of a run.

    An aborted or timed-out execution cannot update the run's row. If the row says RUNNING, look at the execution (`describe`, see
    `Executions`), and if that has ended read the row again.
    """
    if row.status == "RUNNING":
        execution = describe(row.execution_arn)
        if execution is None or execution.status == "RUNNING":
            return RunState(row, "RUNNING")
        row = ledger.run(row.run_id)
        if row.status == "RUNNING":
            return RunState(row, execution.status, execution.error, execution.cause)
    return RunState(row, row.status, row.error, row.cause)


def first_row(record: RunRecord) -> RunRow:
    """Return the row with which a run begins."""
    return RunRow(
        run_id=record.run_id,
        task=record.task,
        status="RUNNING",
        execution_arn=record.execution_arn,
        created_at=record.created_at,
        rounds=record.input.rounds,
        is_reported=record.input.sites_report,
    )


def find_row(ledger: Ledger, run_id: str) -> RunRow | None:
    """Return a run's row, or None."""
    try:
        return ledger.run(run_id)
    except RunNotFound:
        return None


def not_found(run_id: str) -> RunNotFound:
    """Return the error for a missing run."""
    return RunNotFound(f"there is no run {run_id!r}: `edgetrain runs list` lists all runs")


def read_run_record(runs: ObjectStore, run_id: str) -> RunRecord:
    """Read `run.json`. Raises `ObjectNotFound` if there is none."""
    return read_record(runs, keys.run_record(run_id), RunRecord)


def read_index_of(data: ObjectStore, run: RunRecord) -> DataIndex:
    """Read the index of a run's data. That of a run whose data are all at sites is empty."""
    return (
        DataIndex.without_data(run.task) if run.dataset_id == AT_SITES else read_record(data, run.index_key, DataIndex)
    )


def last_updates(runs: ObjectStore, run: RunRecord, round_number: int) -> dict[str, CountedUpdate]:
    """Return each client's last counted update after a round. There are none before the first, or if clients keep no state."""
    if not round_number or not run.client.has_state:
        return {}
    return read_record(runs, keys.counted_updates(run.run_id, round_number), CountedUpdates).clients


# --- its rounds --------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class FinishedRound:
    """A closed round. Until its model is evaluated, `evaluated_at` is None and there are no metrics."""

    closed: ClosedRound
    metrics: Mapping[str, float] = field(default_factory=dict)
    spread: Mapping[str, MetricSpread] = field(default_factory=dict)
    evaluated_at: float | None = None
    #: What sites have reported about its model, and whether that is still to come.
    reported: ReportedRound | None = None
    awaits_sites: bool = False
    #: Of the clients' own models, in a personalised run.
    personal_spread: Mapping[str, MetricSpread] = field(default_factory=dict)

    @classmethod
    def of(cls, record: EvaluatedRound, reported: ReportedRound | None = None) -> Self:
        """Return an evaluated round. What sites have reported takes the place of metrics that it lacks."""
        other = reported or record
        return cls(
            record.closed,
            record.metrics or other.metrics,
            record.spread or other.spread,
            record.evaluated_at,
            reported,
            awaits_sites=record.is_reported and reported is None,
            personal_spread=record.personal_spread or other.personal_spread,
        )

    @property
    def ended_at(self) -> float:
        """Return the time at which its model was evaluated, or else the round was closed."""
        return self.closed.closed_at if self.evaluated_at is None else self.evaluated_at

    @property
    def seconds(self) -> float:
        """Return the seconds from the selection of its clients to its end."""
        return max(0.0, self.ended_at - self.closed.started_at)


@dataclass(frozen=True)
class DrawnClients:
    """The clients that functions train in a round, and the time at which they were selected."""

    clients: tuple[str, ...]
    started_at: float
    is_private: bool


@dataclass(frozen=True, kw_only=True)
class RoundInProgress:
    """A round that has begun and not ended.

    `functions` is the number of clients that functions train; a device or a browser that takes part has a ticket. `receipts` and
    `refused` are of all clients.
    """

    number: int
    started_at: float
    functions: int
    tickets: tuple[TicketRow, ...]
    receipts: tuple[Receipt, ...]
    refused: tuple[Refusal, ...]


class RunHistory:
    """The rounds of a deployment's runs."""

    def __init__(self, runs: ObjectStore, ledger: Ledger, tickets: TicketStore) -> None:
        self._runs, self._ledger, self._tickets = runs, ledger, tickets
        self._drawn = lru_cache(DRAWN_ROUNDS)(self._read_drawn)

    def evaluated(self, run_id: str, number: int) -> FinishedRound | None:
        """Return a round whose model is evaluated, or None. It never changes, unless it awaits the metrics of sites."""
        record = find_record(self._runs, keys.evaluated_round(run_id, number), EvaluatedRound)
        if record is None:
            return None
        reported = (
            find_record(self._runs, keys.reported_round(run_id, number), ReportedRound) if record.is_reported else None
        )
        return FinishedRound.of(record, reported)

    def closed(self, run_id: str, number: int) -> FinishedRound | None:
        """Return a closed round, evaluated or not, or None."""
        finished = self.evaluated(run_id, number)
        if finished is not None:
            return finished
        closed = find_record(self._runs, keys.closed_round(run_id, number), ClosedRound)
        return None if closed is None else FinishedRound(closed)

    def cohort(self, run_id: str, number: int) -> Cohort:
        """Read `cohort.json`. Raises `ObjectNotFound` if there is none."""
        return read_record(self._runs, keys.cohort(run_id, number), Cohort)

    def drawn(self, run_id: str, number: int) -> DrawnClients | None:
        """Return the clients of a round, read once; None before they are selected."""
        try:
            return self._drawn(run_id, number)
        except ObjectNotFound:
            return None

    def in_progress(self, run_id: str, number: int, *, devices: bool = True) -> RoundInProgress | None:
        """Return a round that has not ended; None before its clients are selected.

        A run without `devices` has no tickets, and needs no permission to read them.
        """
        drawn = self.drawn(run_id, number)
        if drawn is None:
            return None
        receipts = self._ledger.receipts(run_id, number, drawn.clients)
        # A client with a receipt is trained, whatever another attempt reported.
        refused = self._ledger.refusals(run_id, number, set(drawn.clients) - {receipt.client for receipt in receipts})
        tickets = self._tickets.tickets(run_id, number) if devices else []
        return RoundInProgress(
            number=number,
            started_at=drawn.started_at,
            functions=len(drawn.clients),
            tickets=tuple(tickets),
            receipts=(*receipts, *(ticket.receipt for ticket in tickets if ticket.receipt is not None)),
            refused=(*refused, *(ticket.refusal for ticket in tickets if ticket.refusal is not None)),
        )

    def _read_drawn(self, run_id: str, number: int) -> DrawnClients:
        cohort = self.cohort(run_id, number)
        return DrawnClients(
            tuple(member.client for member in cohort.clients), cohort.started_at, cohort.privacy is not None
        )


def read_rounds(rounds: int, read: Callable[[int], Found | None]) -> Iterator[Found]:
    """Call `read` with the number of each round of a run, some side by side; yield in order, until one returns None."""
    with ThreadPoolExecutor(ROUNDS_AT_ONCE, thread_name_prefix="rounds") as pool:
        for first in range(1, rounds + 1, ROUNDS_AT_ONCE):
            numbers = range(first, min(first + ROUNDS_AT_ONCE, rounds + 1))
            for result in pool.map(read, numbers):
                if result is None:
                    return
                yield result
