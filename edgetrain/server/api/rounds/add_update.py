"""`POST /rounds/{id}/updates`: return an upload URL for an update, and count the update once it is uploaded.

Updates go straight to S3, because a request through the API is limited to 6 MB. So a client sends the same *offer* (its
ticket, and the update's size and SHA-256) twice: before the upload to get the URL, and after it to have the update
checked and counted. `contributions.py` explains tickets and seats.

Devices and browsers call this route; sites use `devices/add_site_answer.py`. A ticket takes one of a round's limited
*seats*. `held` below is the sender's ticket: its row in the state table, and the run's latest open round. That row ends
with either a `receipt` or a `refusal`, which is how a repeated request gets the same answer.
"""

from functools import partial

from edgetrain import limits
from edgetrain.contracts import Receipt, Refusal, TicketRow, UpdateOffer, UpdateReply, Upload
from edgetrain.errors import RequestRefused
from edgetrain.server.api.callers import changing
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, read_body
from edgetrain.server.api.rounds.contributions import Held, Rounds, held_ticket, tell_waiting
from edgetrain.server.api.rounds.offered_updates import judge_update, refused, store_tally, stored_update, used
from edgetrain.server.state.fleet.devices import DeviceStore


def add_update(rounds: Rounds, devices: DeviceStore, request: Request) -> Response:
    """Return an upload URL if the update is not stored yet; otherwise check the update and count it.

    A sender that missed the answer asks again and gets the same one.

    Raises:
        RequestRefused: the update is late, too large or invalid, or its ticket is unknown, another client's, or used.
    """
    # This route has no query parameters, so the call only refuses any that were sent.
    parameters(request)
    # The body may be as large as a tally, because an offer can carry one: the counts behind the device's metrics.
    offer = read_body(request, UpdateOffer, limits.TALLY_MESSAGE_BYTES)
    # Only devices have a `caller`; a browser's user is identified by the claims of a token. `changing` uses up the
    # device's token, so that the request cannot be replayed.
    if request.caller:
        changing(devices, request)
    held = held_ticket(rounds.tickets, request, offer.ticket)
    if held.row.is_evaluation:
        raise RequestRefused("the ticket is for an evaluation: expected a tally, and no update", code="ticket_unknown")
    if held.row.receipt is not None:
        return _counted_before(rounds, held, held.row.receipt, offer)
    if held.row.refusal is not None:
        raise refused(held.row.refusal)
    # This refuses the offer if the ticket's round is over, past its deadline, or has enough updates.
    opened = held.open_round(rounds.now()).round
    stored = stored_update(rounds, opened, held.row.client, offer, request)
    if offer.tally is not None:
        store_tally(rounds, opened, held.row.client, offer.tally)
    if isinstance(stored, Upload):
        return _answer(UpdateReply(counted=False, upload=stored))
    receipt = judge_update(rounds, opened, held.row, offer, stored)
    if isinstance(receipt, Refusal):  # an invalid update uses up its ticket
        rounds.tickets.change_ticket(held.run_id, held.round, offer.ticket, partial(_refused, held.row, receipt))
        rounds.tickets.free_seat(opened)
        raise refused(receipt)
    # One transaction stores the receipt and increments the round's count, unless the round is full or closed by now.
    if not rounds.tickets.count(opened, offer.ticket, held.row, receipt):
        raise held.late("has enough updates, or has ended")
    # This lets the state machine continue if the round is complete, and otherwise sends it a heartbeat.
    tell_waiting(rounds, held)
    return _answer(UpdateReply(counted=True))


def _counted_before(rounds: Rounds, held: Held, receipt: Receipt, offer: UpdateOffer) -> Response:
    """Answer an offer whose ticket has a receipt: confirm the same update again, and refuse any other."""
    if receipt.sha256 != offer.sha256:
        raise used()
    tell_waiting(rounds, held)  # the function that counted it may have died before this
    return _answer(UpdateReply(counted=True))


def _refused(checked: TicketRow, refusal: Refusal, current: TicketRow | None) -> TicketRow:
    """Return the ticket's row marked as refused.

    `checked` is the row as this request has read it, and `current` the stored one. If a concurrent request has changed
    the row meanwhile, that change stays.
    """
    if current is not None and current != checked:
        return current
    return checked.model_copy(update={"state": "REFUSED", "refusal": refusal})


def _answer(reply: UpdateReply) -> Response:
    return Response(200, reply, {"Cache-Control": NO_STORE})
