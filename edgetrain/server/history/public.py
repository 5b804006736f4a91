"""The rounds of runs as every caller of the API may see them.

`PublicHistory` wraps `RunHistory`, and passes each round through `redaction.py`. Routes read rounds through it, so that
they cannot show by accident what the epsilon of a private run does not cover.

A round's *cohort* is the set of clients drawn for it. In a private run, the epsilon relies on that draw being
secret, so a round in progress shows the numbers that the run's input asks for in place of the real counts.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Final

from edgetrain.contracts import ClientKind, Refusal, RowResult
from edgetrain.server.history.redaction import expected_updates, public_result, redact_summary
from edgetrain.server.history.rounds import RoundSummary, RunHistory, by_kind
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.base import ObjectStore

#: Number of runs whose records are cached.
RECORDS: Final = 256


@dataclass(frozen=True, kw_only=True)
class RoundProgress:
    """A round in progress: the numbers of its clients and of the updates received so far, by kind of client."""

    started_at: float
    clients: Mapping[ClientKind, int]
    updates: Mapping[ClientKind, int]
    refused: tuple[Refusal, ...] = ()
    is_private: bool = False


class PublicHistory:
    """The redacted rounds of a deployment's runs.

    `record` returns a run's cached record, or raises `ObjectNotFound`.
    """

    def __init__(self, runs: ObjectStore, state_table: StateTable, tickets: TicketStore) -> None:
        self._history = RunHistory(runs, state_table, tickets)
        self.record = lru_cache(RECORDS)(partial(read_run_record, runs))

    def evaluated(self, run_id: str, number: int) -> RoundSummary | None:
        """Return a round whose model is evaluated, or None. It reads neither the round's cohort nor its seal."""
        finished = self._history.evaluated(run_id, number)
        return None if finished is None else redact_summary(self.record(run_id), finished.summary)

    def result(self, run_id: str, number: int) -> RowResult | None:
        """Return the main metric of a round whose model is evaluated, or None."""
        finished = self._history.evaluated(run_id, number)
        return None if finished is None else public_result(self.record(run_id), finished.summary)

    def rows_to_read(self, run_id: str, number: int) -> int | None:
        """Return how many clients' rows `in_progress` would read, or None before the clients are selected.

        Only clients that are functions count. Callers use the number to decide how long to cache the round.
        """
        drawn = self._history.drawn(run_id, number)
        if drawn is None:
            return None
        # `in_progress` reads no rows for a private round.
        return 0 if drawn.is_private else len(drawn.clients)

    def in_progress(self, run_id: str, number: int) -> RoundProgress | None:
        """Return a round that has not ended; None before its clients are selected.

        The receipts of a private round are not read.
        """
        drawn = self._history.drawn(run_id, number)
        if drawn is not None and drawn.is_private:
            expected = expected_updates(self.record(run_id))
            return RoundProgress(started_at=drawn.started_at, clients=expected, updates={}, is_private=True)
        live = self._history.in_progress(run_id, number)
        if live is None:
            return None
        functions: dict[ClientKind, int] = {"lambda": live.functions} if live.functions else {}
        return RoundProgress(
            started_at=live.started_at,
            clients=functions | by_kind(live.tickets),
            updates=by_kind(live.receipts),
            refused=live.refused,
        )
