"""`POST /rounds/{id}/heartbeat`: report that a client is still training, or hand its ticket back."""

from edgetrain.contracts import Heartbeat, HeartbeatReply
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, read_body
from edgetrain.server.api.rounds.contributions import Rounds, held_ticket


def add_heartbeat(rounds: Rounds, request: Request) -> Response:
    """Return the seconds left in the round. The state machine stops waiting when heartbeats stay out for too long.

    A ticket that is handed back, or stays silent, only frees its seat: its update still counts if it comes in time.

    Raises:
        RequestRefused: there is no such ticket, it is another client's, or the round takes no more updates.
    """
    parameters(request)
    beat = read_body(request, Heartbeat)
    held = held_ticket(rounds, request, beat.ticket)
    now = rounds.now()
    opened = held.open_round(now).round
    is_open = held.row.state == "GIVEN"
    is_news = is_open and rounds.tickets.mark_seen(
        held.run_id, held.round, beat.ticket, 0.0 if beat.has_stopped else now
    )
    if not beat.has_stopped:
        rounds.waiting.beat(opened.task_token)
    elif is_news:
        rounds.tickets.free_seat(opened)
    return Response(200, HeartbeatReply(seconds=opened.deadline - now), {"Cache-Control": NO_STORE})
