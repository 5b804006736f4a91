"""`POST /rounds/{id}/heartbeat`: report that a client is still training, or hand its ticket back.

Devices and browsers call this route while they train. A round has a limited number of *seats*, and each ticket takes
one. `held_ticket` finds the ticket's row, and checks that it is the caller's. `opened` is the round as the state
machine has stored it, with its deadline and the task token with which Step Functions waits for the updates.
"""

from edgetrain.contracts import Heartbeat, HeartbeatReply
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, read_body
from edgetrain.server.api.rounds.contributions import Rounds, held_ticket


def add_heartbeat(rounds: Rounds, request: Request) -> Response:
    """Note that the client is still working, and return the seconds that are left in the round.

    The heartbeat is passed on to the state machine, which stops waiting if none arrives for too long. If a client hands
    its ticket back or falls silent, another client gets its seat in the round. The ticket stays valid, so its update
    still counts if it arrives in time.

    Raises:
        RequestRefused: there is no such ticket, it is another client's, or the round takes no more updates.
    """
    # This refuses any query parameter.
    parameters(request)
    beat = read_body(request, Heartbeat)
    held = held_ticket(rounds.tickets, request, beat.ticket)
    now = rounds.now()
    opened = held.open_round(now).round
    # `GIVEN` is the state of a ticket that has not been answered yet.
    is_open = held.row.state == "GIVEN"
    seen_at = 0.0 if beat.has_stopped else now  # a ticket that is handed back looks as if it had long been silent
    # `mark_seen` returns False if the time is the same as before. So a ticket that is handed back twice frees only one
    # seat.
    has_changed = is_open and rounds.tickets.mark_seen(held.run_id, held.round, beat.ticket, seen_at)
    if not beat.has_stopped:
        rounds.waiting.beat(opened.task_token)
    elif has_changed:
        rounds.tickets.free_seat(opened)
    return Response(200, HeartbeatReply(seconds=opened.deadline - now), {"Cache-Control": NO_STORE})
