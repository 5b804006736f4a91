"""The reasons for which a device declines a round, as codes that the operator can read.

A device that is offered a ticket which its owner does not allow reports a code in its next request, so that the round
need not wait for it. No code says anything about the device's examples.

The device sends the header `X-Declined` with `GET /tasks/next`, with entries of the form `TICKET DEADLINE CAUSE`.
`server/api/rounds/declines.py` reads it, and stores a `Decline` for each run in the device's `CheckIn` row. The *owner*
is the person who runs the device, and the *operator* runs the deployment.
"""

from typing import Final, NamedTuple

from edgetrain.contracts.base import Contract, RoundNumber

#: This code replaces any cause that a device keeps private, or that the server does not know.
OTHER_CAUSE: Final = "failed"
#: Each code, with the words that follow "because" in a message to the operator. In them, "it" is the device.
DECLINE_CAUSES: Final = {
    "paused": "the owner has paused it",
    "program": "the owner has not approved this program with `edgetrain site approve`",
    "code": "the owner has not allowed the run's Python code",
    "upgrade": "its Edgetrain needs an upgrade",
    "metrics": "the owner shares no metrics",
    "masks": "the owner requires --secure-aggregation, with a keeper that they trust",
    "cohort": "the owner requires masked sums of more devices",
    "noise": "the owner's privacy limit requires noise that the run does not have",
    "budget": "the owner's privacy limit has no room for this round",
    "rate": "it has reached its limit of rounds for today",
    "shares": "the owner's policy lacks `sums` in its shares",
    OTHER_CAUSE: "of a cause that only the device prints",
}
#: The most tickets that a device names in the header `X-Declined`.
MAX_DECLINED_TICKETS: Final = 8


class OfferedTicket(NamedTuple):
    """A ticket's id with its deadline, as ISO 8601 text. A device declines this pair, and not only the ticket.

    A resumed run offers the same ticket with another deadline, so an earlier decline does not count for it.
    """

    ticket: str
    deadline: str


class Decline(Contract):
    """A device takes no part in the round that was opened at this time. `cause` is a key of `DECLINE_CAUSES`."""

    round: RoundNumber
    # In seconds since 1970. A resumed run opens its round again at another time, and this decline then lapses.
    opened_at: float
    cause: str
