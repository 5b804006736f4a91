"""`POST /rounds/{id}/updates`: return an upload URL for an update, and count the update once it is uploaded.

Updates go straight to S3, because a request through the API is limited to 6 MB. So a client sends the same *offer* (its
ticket, and the update's size and SHA-256) twice: before the upload to get the URL, and after it to have the update
checked and counted. `contributions.py` explains tickets and seats.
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
    parameters(request)
    offer = read_body(request, UpdateOffer, limits.TALLY_MESSAGE_BYTES)
    # Only devices have a `caller`; a browser's user is identified by the claims of a token.
    if request.caller:
        changing(devices, request)
    held = held_ticket(rounds, request, offer.ticket)
    if held.row.is_evaluation:
        raise RequestRefused("the ticket is for an evaluation: expected a tally, and no update", code="ticket_unknown")
    if held.row.receipt is not None:
        return _counted_before(rounds, held, held.row.receipt, offer)
    if held.row.refusal is not None:
        raise refused(held.row.refusal)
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
    if not rounds.tickets.count(opened, offer.ticket, held.row, receipt):
        raise held.late("has enough updates, or has ended")
    tell_waiting(rounds, held)
    return _answer(UpdateReply(counted=True))


def _counted_before(rounds: Rounds, held: Held, receipt: Receipt, offer: UpdateOffer) -> Response:
    """Answer an offer whose ticket has a receipt: confirm the same update again, and refuse any other."""
    if receipt.sha256 != offer.sha256:
        raise used()
    tell_waiting(rounds, held)  # the function that counted it may have died before this
    return _answer(UpdateReply(counted=True))


def _refused(checked: TicketRow, refusal: Refusal, current: TicketRow | None) -> TicketRow:
    """Mark a ticket as refused if it is still as `checked`, so that concurrent requests do not overwrite each other."""
    if current is not None and current != checked:
        return current
    return checked.model_copy(update={"state": "REFUSED", "refusal": refusal})


def _answer(reply: UpdateReply) -> Response:
    return Response(200, reply, {"Cache-Control": NO_STORE})
