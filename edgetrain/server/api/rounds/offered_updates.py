"""Find and check an update that a device, a browser or a site offers.

An *offer* announces an update by its size and SHA-256. The routes that accept updates first call `stored_update`, which
finds the bytes or says where to upload them, and then `judge_update`.

`rounds` has the stores that these routes use, and `opened` is the row of the open round, with its terms.
"""

from edgetrain import keys
from edgetrain.contracts import OpenRound, Receipt, Refusal, Tally, TicketRow, UpdateOffer, Upload
from edgetrain.errors import RequestRefused, UpdateOutOfBounds, UpdateRefused
from edgetrain.federated.headers import MemorySource
from edgetrain.federated.protocol.formats import get_update_format, make_update_rules
from edgetrain.federated.sums.aggregation import Update
from edgetrain.server.api.http import Request
from edgetrain.server.api.refusals import code_of_update
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.uploads import continue_upload
from edgetrain.storage.base import StoredObject


def stored_update(
    rounds: Rounds, opened: OpenRound, client: str, offer: UpdateOffer, request: Request, body: bytes | None = None
) -> StoredObject | Upload:
    """Return the stored object of an offered update, or the URLs for uploading it if it is still missing.

    If the update came inside the request, pass it as `body`, and it is stored here.

    Raises:
        RequestRefused: it is too large, or the client has stored another one.
    """
    _check_offer(opened, offer)
    key = keys.update(opened.run_id, opened.round, client)
    found = rounds.runs.find(key) if body is None else rounds.runs.put_once(key, body).stored
    stored = found or continue_upload(rounds, opened, client, offer, request)
    if isinstance(stored, StoredObject) and (stored.sha256, stored.size) != (offer.sha256, offer.size):
        raise used()
    return stored


def store_tally(rounds: Rounds, opened: OpenRound, client: str, tally: Tally) -> StoredObject:
    """Store a device's tally (the counts and sums behind its metrics), unless one is stored for this work.

    The tally is only checked when it is summed, so that a bad one does not cost the round an update.
    """
    key = keys.tally(opened.run_id, opened.round, "evaluate" if opened.is_evaluation else "train", client)
    return rounds.runs.put_once(key, tally.model_dump_json().encode()).stored


def judge_update(
    rounds: Rounds,
    opened: OpenRound,
    ticket: TicketRow,
    offer: UpdateOffer,
    stored: StoredObject,
    body: bytes | None = None,
) -> Receipt | Refusal:
    """Run the checks that the aggregation would run, and return the update's receipt or the reason for refusing it.

    Nothing is written. If the caller has the update's bytes, passing them as `body` saves reading them from S3.
    """
    # `exchanged` adds the tensors that travel with the weights in this run, such as those of a strategy.
    spec = rounds.spec(opened.spec).exchanged(opened.settings)
    source = (
        rounds.runs.open(stored.key, version_id=stored.version_id, size=stored.size)
        if body is None
        else MemorySource(body)
    )
    try:
        update = Update(ticket.client, offer.num_examples, source)
        get_update_format(opened).check(update, make_update_rules(opened, spec, opened.weights.sha256))
    except UpdateRefused as error:
        return Refusal.of(opened.run_id, opened.round, error, ticket.kind)
    # Only the figures that the task's trainer declares are kept, and a private run keeps none.
    declared = () if spec.trainer is None or opened.privacy is not None else spec.trainer.train_metrics
    figures = {name: value for name, value in (offer.train_metrics or {}).items() if name in declared}
    return Receipt(
        run_id=opened.run_id,
        round=opened.round,
        client=ticket.client,
        key=stored.key,
        version_id=stored.version_id,
        sha256=stored.sha256,
        size=stored.size,
        num_examples=offer.num_examples,
        loss=offer.loss if opened.privacy is None else None,  # a client may send one all the same
        train_metrics=figures or None,
        seconds=offer.seconds,
        kind=ticket.kind,
        can_measure=offer.can_measure,
    )


def refused(refusal: Refusal) -> RequestRefused:
    """Return the error for an invalid update. Its code names the failed check."""
    return RequestRefused(refusal.message, code=code_of_update(refusal.error))


def used() -> RequestRefused:
    """Return the error for a second update with one ticket."""
    return RequestRefused(
        "this ticket was already used for another update: each ticket is valid for one update", code="ticket_used"
    )


def _check_offer(opened: OpenRound, offer: UpdateOffer) -> None:
    """Refuse an offer that does not fit its round, before anything is uploaded."""
    asked = opened.measuring
    # `can_measure` says that the client has test examples whose tally it shares. Only a ticket can ask for that.
    if offer.can_measure and asked is None:
        raise RequestRefused(
            "can_measure is true: expected none, because the ticket has no measuring", code="body_invalid"
        )
    if offer.tally is not None and not (offer.can_measure and asked is not None and asked.wants_metrics):
        raise RequestRefused(
            "tally is set: expected it only with can_measure, for a ticket that wants metrics", code="body_invalid"
        )
    most = get_update_format(opened).max_size(opened.weights.size)
    if offer.size > most:
        raise RequestRefused(
            f"the update has {offer.size} bytes: expected at most {most} for this model; "
            "no option raises that, so send only the model's tensors, in the ticket's update_format",
            code="update_too_large",
        )
    if offer.num_examples > opened.max_examples:
        raise RequestRefused(
            f"num_examples is {offer.num_examples}: expected 1 to {opened.max_examples}, the run's max_device_examples",
            code=code_of_update(UpdateOutOfBounds.__name__),
        )
