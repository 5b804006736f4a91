"""Decide which devices may join a round.

A round has a number of *seats*. A device that asks for work gets a *ticket* if it is invited and a seat is free. A
ticket that falls silent is *lost*, and its seat is given out again. `edgetrain.federated.fleet.pace` decides when the
other devices check in again.

K. Bonawitz et al., "Towards Federated Learning at Scale: System Design" (MLSys 2019), sections 2.2 and 2.3: devices
check in when they like; a round invites more of them than it needs, because some drop out; and the server spreads a
fleet's check-ins over time. Here no connection is kept open: the invitations follow from a draw that anybody can
repeat.

The functions only compute. The server calls them when it opens and seals a round (`server/rounds/`), and when a client
asks for work (`server/api/rounds/get_next_task.py`). `opened` is the round's row in the state table, and all times are
seconds since 1970. A ticket's `state` is GIVEN until its client answers, and then COUNTED or REFUSED. A client that
works on a ticket sends *heartbeats*. A *sweep* is the periodic recount of a round's free seats.
"""

import base64
import hashlib
import hmac
import math
from collections.abc import Iterable
from typing import Final, Literal

from edgetrain import limits
from edgetrain.contracts import Availability, OpenRound, RunInput, TicketRow

#: A device that is not charging does not train below this battery level.
MIN_BATTERY: Final = 0.3
#: Why a client does not train now (`find_reason_to_wait`).
Reason = Literal["power", "network", "idle"]
#: The head start of the clients that were drawn: this many check-in intervals, and at most this many seconds.
HEAD_START_INTERVALS: Final = 2
MAX_HEAD_START_SECONDS: Final = 10
#: A ticket frees its seat after this silence.
#: It can be short, because the update of a client that comes back still counts.
SILENT_SECONDS: Final = 1.5 * limits.HEARTBEAT_SECONDS
#: A sweep reads all tickets of a round. These are the shortest time between two sweeps, and the most tickets that
#: sweeps should read per second, on average. A large round is therefore swept less often.
SWEEP_SECONDS: Final = 2
SWEPT_TICKETS_PER_SECOND: Final = 300


def count_seats(run_input: RunInput) -> int:
    """Return how many tickets a round gives out at once: more than the devices it wants, because some drop out."""
    return math.ceil(run_input.devices * run_input.over_select)


def compute_invited_share(wanted: int, available: int) -> float:
    """Return the share of the available clients that may join at once, so that about `wanted` do."""
    return min(1.0, wanted / available) if available else 1.0


def is_invited(opened: OpenRound, client: str, now: float, pause: float) -> bool:
    """Return True if a client may have a ticket: it was drawn, or the drawn clients' head start is over.

    Every client is equally likely to be drawn, however fast it is or often it asks, and each round draws again. The
    head start ends because some of the drawn clients are switched off: a round that waited only for them would get no
    update, and give up after half of its time.

    `pause` is the time between two requests of a client. If it is longer than the head start, as in a large fleet, only
    a part of the clients asks in time, so more of them are drawn.
    """
    head_start = min(HEAD_START_INTERVALS * pause, MAX_HEAD_START_SECONDS, (opened.deadline - opened.opened_at) / 4)
    if now >= opened.opened_at + head_start:
        return True
    digest = hashlib.sha256(f"{opened.seed}/{opened.run_id}/{opened.round}/{client}".encode()).digest()
    # Eight bytes of the hash are a uniform number below 2^64. So the chance to be drawn is `share`, which
    # `compute_invited_share` has chosen, times the factor for a long pause.
    return int.from_bytes(digest[:8]) < opened.share * max(1, pause / head_start) * 2**64


def is_lost(ticket: TicketRow, now: float) -> bool:
    """Return whether an unanswered ticket was handed back, or its client has sent no heartbeat for `SILENT_SECONDS`."""
    # Handing a ticket back sets `seen_at` to 0, so that it counts as silent at once.
    seen_at = ticket.given_at if ticket.seen_at is None else ticket.seen_at
    return ticket.state == "GIVEN" and now - seen_at >= SILENT_SECONDS


def count_free_seats(opened: OpenRound, tickets: Iterable[TicketRow], now: float) -> int:
    """Return how many seats can be given out again, because their tickets are lost, declined or refused."""
    # After a round's training, it may be opened again for clients to measure its model. The two kinds of tickets are
    # counted separately.
    relevant = (ticket for ticket in tickets if ticket.is_evaluation == opened.is_evaluation)
    return sum(ticket.state == "REFUSED" or is_lost(ticket, now) for ticket in relevant)


def compute_sweep_interval(opened: OpenRound) -> float:
    """Return the seconds between two counts of a full round's free seats."""
    return max(SWEEP_SECONDS, opened.seats / SWEPT_TICKETS_PER_SECOND)


def derive_ticket_id(opened: OpenRound, client: str) -> str:
    """Return the id of the client's ticket for this round.

    It is the same at every request, and cannot be guessed without the round's secret.
    """
    digest = hmac.digest(opened.secret.encode(), client.encode(), "sha256")
    return base64.urlsafe_b64encode(digest).rstrip(b"=").decode()


def find_reason_to_wait(availability: Availability) -> Reason | None:
    """Return what keeps a client from training now (low battery, a metered network, or a machine in use), or None."""
    if availability.battery is not None and availability.battery < MIN_BATTERY and not availability.charging:
        return "power"
    # None means that the client does not know, which is no reason to wait.
    if availability.unmetered is False:
        return "network"
    return "idle" if availability.idle is False else None
