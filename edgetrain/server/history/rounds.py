"""Read a run's closed rounds and its round in progress from their records. Models and updates are not read.

A round is *closed* once the next global model is computed, and *evaluated* once that model is measured. If sites or
devices measure it, their metrics are *reported* later still. Nothing here is redacted: `public.py` does that.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final, Self

from edgetrain import keys
from edgetrain.contracts import (
    ClientKind,
    ClosedRound,
    Cohort,
    EvaluatedRound,
    MetricSpread,
    ModelPrivacy,
    Receipt,
    Refusal,
    ReportedRound,
    TicketRow,
    UpdateEntry,
)
from edgetrain.contracts.pauses import Pause, skip_pauses
from edgetrain.contracts.private_results import PrivateResults
from edgetrain.errors import ObjectNotFound
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore, find_record, read_record

#: Rounds whose records are read concurrently: they are small objects, so most of the time is waiting.
ROUNDS_AT_ONCE: Final = 16
#: Rounds in progress whose clients are cached: the record of a round with 10,000 clients has a few megabytes.
DRAWN_ROUNDS: Final = 64


@dataclass(frozen=True, kw_only=True)
class RoundSummary:
    """The result of a closed round. Commands, the API and reports all show a round from it.

    A private round keeps only the fields that `edgetrain.server.history.redaction` names;
    the others get their defaults.
    """

    number: int
    #: Number of accepted updates by kind of client.
    updates: Mapping[ClientKind, int]
    refused: tuple[Refusal, ...] = ()
    #: The names of devices that did not come.
    missing_devices: tuple[str, ...] = ()
    examples: int = 0
    train_loss: float | None = None
    #: The means of a trainer's own figures.
    train_metrics: Mapping[str, float] = field(default_factory=dict)
    #: Empty until its model is evaluated.
    metrics: Mapping[str, float] = field(default_factory=dict)
    #: How each metric of the global model varies between clients.
    spread: Mapping[str, MetricSpread] = field(default_factory=dict)
    #: The same for the clients' own models, in a personalised run.
    personal_spread: Mapping[str, MetricSpread] = field(default_factory=dict)
    #: What sites or devices have reported about its model.
    reported: ReportedRound | None = None
    #: True if the cloud has not measured its model, and so `metrics` are the reported ones.
    has_reported_metrics: bool = False
    #: The standard deviation of the noise in `metrics`, if they have any and it is known.
    metrics_deviation: float | None = None
    #: In a private run: what goes with `metrics`, if its model may be the published one.
    private_results: PrivateResults | None = None
    #: From the selection of its clients to the evaluation of its model, or else to its closing, without its pauses.
    seconds: float = 0.0
    #: In a private run: the run's privacy loss until the end of this round.
    epsilon: float | None = None
    #: In a private run: the privacy loss of the model, with everything that it depends on.
    model_privacy: ModelPrivacy | None = None

    @property
    def is_private(self) -> bool:
        return self.epsilon is not None

    @property
    def testers(self) -> frozenset[str]:
        """Return the sites or devices that have measured `metrics`; none if the cloud has."""
        return self.reported.testers if self.reported is not None and self.has_reported_metrics else frozenset()


def summary_of(
    closed: ClosedRound, evaluated: EvaluatedRound | None = None, reported: ReportedRound | None = None
) -> RoundSummary:
    """Summarise a round's records.

    What sites or devices have reported takes the place of metrics that the evaluation lacks.
    """
    measured = [record for record in (evaluated, reported) if record is not None]
    scored = next((record for record in measured if record.metrics), None)
    ended_at = closed.closed_at if evaluated is None else evaluated.evaluated_at
    pauses = () if evaluated is None else evaluated.pauses
    return RoundSummary(
        number=closed.round,
        updates=by_kind(closed.updates),
        refused=closed.refused,
        missing_devices=closed.missing_devices,
        examples=closed.examples,
        train_loss=closed.train_loss,
        train_metrics=closed.train_metrics or {},
        metrics={} if scored is None else scored.metrics,
        metrics_deviation=None if scored is None else scored.deviation,
        private_results=None if scored is None else scored.private_results,
        spread=next((record.spread for record in measured if record.spread), {}),
        personal_spread=next((record.personal_spread for record in measured if record.personal_spread), {}),
        reported=reported,
        has_reported_metrics=reported is not None and not (evaluated and evaluated.metrics),
        seconds=max(0.0, ended_at - skip_pauses(closed.started_at, pauses)),
        epsilon=None if closed.privacy is None else closed.privacy.epsilon,
        model_privacy=None if closed.privacy is None else closed.privacy.model,
    )


def by_kind(rows: Iterable[Receipt | TicketRow | UpdateEntry]) -> dict[ClientKind, int]:
    """Count the rows by kind of client."""
    return dict(Counter(row.kind for row in rows))


@dataclass(frozen=True)
class FinishedRound:
    """A closed round: its record, which lists every client, and its summary.

    Until its model is evaluated, `evaluated_at` is None.
    """

    closed: ClosedRound
    summary: RoundSummary
    evaluated_at: float | None = None
    #: Whether the metrics of sites or devices are still to come.
    awaits_metrics: bool = False
    pauses: tuple[Pause, ...] = ()

    @classmethod
    def of(cls, record: EvaluatedRound, reported: ReportedRound | None = None) -> Self:
        """Return an evaluated round."""
        summary = summary_of(record.closed, record, reported)
        return cls(record.closed, summary, record.evaluated_at, record.is_reported and reported is None, record.pauses)


@dataclass(frozen=True)
class DrawnClients:
    """The clients that functions train in a round, and the time at which they were selected."""

    clients: tuple[str, ...]
    started_at: float
    is_private: bool


@dataclass(frozen=True, kw_only=True)
class RoundInProgress:
    """A round that has begun and not ended.

    `functions` is the number of clients that functions train; a device or a browser that takes part has a ticket.
    `receipts` and `refused` are of all clients.
    """

    number: int
    started_at: float
    functions: int
    tickets: tuple[TicketRow, ...]
    receipts: tuple[Receipt, ...]
    refused: tuple[Refusal, ...]


class RunHistory:
    """The rounds of a deployment's runs."""

    def __init__(self, runs: ObjectStore, state_table: StateTable, tickets: TicketStore) -> None:
        self._runs = runs
        self._state_table = state_table
        self._tickets = tickets
        # `_read_drawn` raises for a round without a cohort, so that absence is never cached.
        self._drawn = lru_cache(DRAWN_ROUNDS)(self._read_drawn)

    def evaluated(self, run_id: str, number: int) -> FinishedRound | None:
        """Return a round whose model is evaluated, or None.

        It never changes, unless it awaits the metrics of sites or devices.
        """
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
        return None if closed is None else FinishedRound(closed, summary_of(closed))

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
        receipts = self._state_table.receipts(run_id, number, drawn.clients)
        # A client with a receipt is trained, whatever another attempt reported.
        refused = self._state_table.refusals(
            run_id, number, set(drawn.clients) - {receipt.client for receipt in receipts}
        )
        # Tickets that only ask for an evaluation of the model bring no update.
        tickets = [row for row in self._tickets.tickets(run_id, number) if not row.is_evaluation] if devices else []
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


def read_rounds[Found](rounds: int, read: Callable[[int], Found | None]) -> Iterator[Found]:
    """Yield `read(1)`, `read(2)` and so on up to `read(rounds)`, and stop at the first None.

    The rounds are read concurrently, but not far ahead, so that few are in memory and few are read in vain.
    """
    with ThreadPoolExecutor(ROUNDS_AT_ONCE, thread_name_prefix="rounds") as pool:
        for result in pool.map(read, range(1, rounds + 1), buffersize=ROUNDS_AT_ONCE):
            if result is None:
                return
            yield result
