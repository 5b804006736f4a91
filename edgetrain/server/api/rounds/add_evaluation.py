"""`POST /device/rounds/{id}/evaluation`: accept a device's measurement of a run's last model.

The device sends a *tally*: the counts and sums from its own test examples, which the service adds up to get metrics.
Each ticket takes one of the round's limited *seats*; `contributions.py` explains both.
"""

from edgetrain import limits
from edgetrain.contracts import EvaluationAnswer, Receipt, Tally, TicketRow
from edgetrain.errors import RequestRefused
from edgetrain.server.api.callers import changing
from edgetrain.server.api.http import Request, Response, parameters, read_body
from edgetrain.server.api.rounds.contributions import Held, Rounds, held_ticket, tell_waiting
from edgetrain.server.api.rounds.offered_updates import store_tally
from edgetrain.server.state.fleet.devices import DeviceStore


def add_evaluation(rounds: Rounds, devices: DeviceStore, request: Request) -> Response:
    """Count the device's tally. If the answer has none, give the ticket's seat to another device.

    Only the first answer for a ticket counts, so the request can be repeated safely.

    Raises:
        RequestRefused: the answer is late, or its ticket is unknown, another client's, or for training.
    """
    parameters(request)  # only to refuse query parameters, because this route has none
    answer = read_body(request, EvaluationAnswer, limits.TALLY_MESSAGE_BYTES)
    # This uses up the request's token, which is valid for one change.
    changing(devices, request)
    held = held_ticket(rounds.tickets, request, answer.ticket)
    if not held.row.is_evaluation:
        raise RequestRefused("the ticket is for training: expected an update, with its tally", code="ticket_unknown")
    # `GIVEN` is the state of a ticket that has not been answered yet.
    if held.row.state == "GIVEN" and answer.tally is not None:
        _count(rounds, held, answer.ticket, answer.tally)
    elif held.row.state == "GIVEN":
        _decline(rounds, held, answer.ticket)
    # The waiting state machine learns that the round is complete, or else gets a heartbeat. A repeated request does
    # this too, because the function that counted the answer may have died before this call.
    tell_waiting(rounds, held)
    return Response(204, None)


def _count(rounds: Rounds, held: Held, ticket: str, tally: Tally) -> None:
    """Store the tally, and count it in the round with a receipt, as if it were an update."""
    opened = held.open_round(rounds.now()).round
    client = held.row.client
    stored = store_tally(rounds, opened, client, tally)
    receipt = Receipt(
        run_id=opened.run_id,
        round=opened.round,
        client=client,
        key=stored.key,
        version_id=stored.version_id,
        sha256=stored.sha256,
        size=stored.size,
        num_examples=0,
        kind=held.row.kind,
        can_measure=True,
    )
    if not rounds.tickets.count(opened, ticket, held.row, receipt):
        raise held.late("has enough tallies, or has ended")


def _decline(rounds: Rounds, held: Held, ticket: str) -> None:
    """Mark the ticket as refused, and free its seat."""
    declined = held.row.model_copy(update={"state": "REFUSED"})

    def decline_if_unchanged(current: TicketRow | None) -> TicketRow:
        if current is None or current == held.row:
            return declined
        return current  # a concurrent request has answered first

    row = rounds.tickets.change_ticket(held.run_id, held.round, ticket, decline_if_unchanged)
    # `held.opened` is the run's latest open round. If the run has moved on, there is no seat to free.
    if row == declined and held.opened is not None and held.is_of(held.opened):
        rounds.tickets.free_seat(held.opened.round)
