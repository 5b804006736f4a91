"""`GET /rounds/{id}/outcome`: return whether a ticket's update has counted, without changing anything.

Repeating an offer cannot answer that. It would have the update counted, which a client that has stopped does not want.
And an update that was accepted can still be refused when it is summed, or its run can stop before that. Only the
round's record, `closed.json`, says what the model was made from.
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import Final

from edgetrain import keys
from edgetrain.contracts import ClosedRound, Refusal, UpdateEntry
from edgetrain.errors import ObjectNotFound
from edgetrain.server.api.http import NO_STORE, Request, Response, read_query
from edgetrain.server.api.rounds.contributions import held_ticket
from edgetrain.server.api.rounds.messages import Outcome, OutcomeQuery
from edgetrain.server.api.runs.status import Runs
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.storage.base import ObjectStore, read_record

#: The number of rounds that a warm function caches. All clients of a round ask at about the same time.
CACHED_ROUNDS: Final = 4

#: Client -> its update in a round's model, or its refusal.
type Decisions = Mapping[str, UpdateEntry | Refusal]


class ClosedRounds:
    """A cache of what complete rounds have decided about each client's update."""

    def __init__(self, records: ObjectStore) -> None:
        self._records = records
        # `lru_cache` keeps no exception, so a round that is not complete is read again.
        self._cached = lru_cache(CACHED_ROUNDS)(self._read)

    def find_decisions(self, run_id: str, number: int) -> Decisions | None:
        """Return a round's decisions, or None if it is not complete."""
        try:
            return self._cached(run_id, number)
        except ObjectNotFound:
            return None

    def _read(self, run_id: str, number: int) -> Decisions:
        closed = read_record(self._records, keys.closed_round(run_id, number), ClosedRound)
        decisions: list[UpdateEntry | Refusal] = [*closed.refused, *closed.updates]
        return {decision.client: decision for decision in decisions}


def get_outcome(tickets: TicketStore, runs: Runs, closed: ClosedRounds, request: Request) -> Response:
    """Return the state of the caller's own update, with the status of its run.

    Raises:
        RequestRefused: there is no such ticket or run, or the ticket is another client's.
    """
    held = held_ticket(tickets, request, read_query(request, OutcomeQuery).ticket)
    # The status is read before the round, so that a run that has ended is never shown with an outdated state.
    run = runs.state(held.run_id)
    decisions = closed.find_decisions(held.run_id, held.round)
    outcome = Outcome(state="open", run_status=run.status, model_version=run.row.model_version)
    decision = held.row.refusal if decisions is None else decisions.get(held.row.client)
    if isinstance(decision, Refusal):
        outcome = outcome.model_copy(update={"state": "refused", "reason": decision.message})
    elif decision is not None:
        outcome = outcome.model_copy(update={"state": "counted", "sha256": decision.sha256})
    elif decisions is not None:
        outcome = outcome.model_copy(update={"state": "missed"})
    elif held.row.receipt is not None:
        outcome = outcome.model_copy(update={"state": "accepted", "sha256": held.row.receipt.sha256})
    return Response(200, outcome, {"Cache-Control": NO_STORE})
