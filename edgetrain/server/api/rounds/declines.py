"""Note which rounds a polling device declines, and end the wait of a round that no further client would answer.

A device *declines* a round if it has refused its ticket, which it reports in the header `X-Declined`, or if it lacks a
feature that the round needs. Without this knowledge the round would wait for that device until its deadline. `GET
/tasks/next` calls this module for each poll of a device.

A *feature* is a named ability of a client (`edgetrain.federated.protocol.features`). A *cause* is a key of
`DECLINE_CAUSES`. An `Opened` is an open round's row, `round`, with its counters. A `CheckIn` is the row of a client
that asks for work. A resumed run opens a round again, with the same tickets but another deadline and `opened_at`, and
earlier declines then no longer count.
"""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from itertools import islice
from typing import Final

from edgetrain import limits
from edgetrain.contracts import CheckIn, OpenRound, TicketRow
from edgetrain.contracts.declines import DECLINE_CAUSES, OTHER_CAUSE, Decline, OfferedTicket
from edgetrain.errors import RequestRefused
from edgetrain.federated.invitations import compute_sweep_interval, count_free_seats, derive_ticket_id
from edgetrain.federated.protocol.features import CODE, METRICS, list_lacking, list_required_features
from edgetrain.server.api.http import Request, shown
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.state.fleet.tickets import Opened

#: A round no longer expects a client that has not asked for work in this time.
ABSENT_SECONDS: Final = 2 * limits.DEVICE_MAX_POLL_SECONDS


def format_deadline(row: OpenRound) -> str:
    """Return a round's deadline as its tickets have it."""
    return datetime.fromtimestamp(row.deadline, UTC).isoformat(timespec="seconds")


def find_declines(
    request: Request, client: str, features: frozenset[str], openings: Sequence[Opened]
) -> dict[str, Decline]:
    """Return, by run id, the open rounds that a device has refused, or for which it lacks a feature.

    Args:
        request: The device's poll.
        client: The device's id.
        features: The protocol features that the device has named.
        openings: The latest round of each of the task's runs.

    Raises:
        RequestRefused: the header `X-Declined` is malformed.
    """
    refused = _read_header(request)
    declines = {}
    for opened in openings:
        if opened.closed:
            continue
        row = opened.round
        # The ticket's id follows from round and client, so no row is read. A refusal counts only for the same deadline.
        offered = OfferedTicket(derive_ticket_id(row, client), format_deadline(row))
        if cause := refused.get(offered) or find_lack(row, features):
            declines[row.run_id] = Decline(round=row.round, opened_at=row.opened_at, cause=cause)
    return declines


def record_declines(
    rounds: Rounds, task: str, known: CheckIn, declines: Mapping[str, Decline], openings: Sequence[Opened], now: float
) -> None:
    """Store a device's declines in its row `known`, and end the wait of those rounds if all clients have answered.

    A large fleet skips both, because the check has to read the rows of all clients.
    """
    # The size is an estimate. With no declines, those that were stored earlier are removed, and the loop does nothing.
    if rounds.pace.count_clients(now) > limits.MAX_AWAITED_CLIENTS:
        declines = {}
    if known.declines != declines:
        rounds.tickets.check_in(
            task, known.client, lambda row: (row or known).model_copy(update={"declines": declines})
        )
    for opened in openings:
        # The check is part of a sweep, so it has to wait for the next one. `waits` is true while an update would count.
        is_due = now >= opened.swept_at + compute_sweep_interval(opened.round)
        if opened.round.run_id in declines and opened.waits(now) and is_due:
            _end_wait_if_answered(rounds, opened, now)


def _end_wait_if_answered(rounds: Rounds, opened: Opened, now: float) -> None:
    """Tell the state machine to continue if no further client would answer.

    The check reads all clients. It therefore runs inside a *sweep*, the periodic recount of a round's free seats, which
    only one request in each interval gets to make.
    """

    def check_and_count(tickets: list[TicketRow]) -> int:
        if _have_all_answered(rounds, opened.round, tickets, now):
            # The state machine waits for this callback, and then seals the round.
            rounds.waiting.succeed(opened.round.task_token)
        return count_free_seats(opened.round, tickets, now)

    rounds.tickets.sweep(opened, now, check_and_count)


def _have_all_answered(rounds: Rounds, row: OpenRound, tickets: Sequence[TicketRow], now: float) -> bool:
    """Return whether as many clients as the round wants have answered or declined, and no other one is known."""
    clients = [*islice(rounds.tickets.all_checked_in(row.task), limits.MAX_AWAITED_CLIENTS + 1)]
    if len(clients) > limits.MAX_AWAITED_CLIENTS:
        return False
    # A ticket that is no longer `GIVEN` has been counted or refused. Either is an answer.
    answered = {
        ticket.client for ticket in tickets if ticket.is_evaluation == row.is_evaluation and ticket.state != "GIVEN"
    }
    for check_in in clients:
        decline = check_in.declines.get(row.run_id)
        if decline is not None and decline.opened_at == row.opened_at:
            answered.add(check_in.client)
    # `set_aside_at` is set for a suspended client.
    present = [
        check_in.client
        for check_in in clients
        if check_in.set_aside_at is None and check_in.seen_at > now - ABSENT_SECONDS
    ]
    # The round waits for the devices that it names, or else for all that are present; but not for those for which a
    # round has already waited in vain. `enough` is set in place of the `goal` if there are such absent devices.
    awaited = {*(row.only_devices or present)} - {check_in.client for check_in in clients if check_in.is_absent}
    return len(answered) >= (row.enough or row.goal) and answered >= awaited


def find_lack(row: OpenRound, features: frozenset[str]) -> str | None:
    """Return the cause for which a client with these features gets no ticket for a round, or None.

    The cause is `metrics` if the round only measures and the owner shares none, `code` if the owner only has not
    allowed the run's Python code, and otherwise `upgrade`.
    """
    if row.is_evaluation and METRICS not in features:
        return "metrics"
    lacking = list_lacking(list_required_features(row), features)
    if not lacking:
        return None
    return "code" if all(name.startswith(CODE) for name in lacking) else "upgrade"


def _read_header(request: Request) -> dict[OfferedTicket, str]:
    """Parse `X-Declined`, a list of entries `TICKET DEADLINE CAUSE`, and return the cause for each ticket."""
    refused = {}
    for entry in filter(None, request.headers.get("x-declined", "").split(",")):
        try:
            ticket, deadline, cause = entry.split()
        except ValueError as error:
            raise RequestRefused(
                f"X-Declined has {shown(entry)}: expected a ticket, its deadline and a cause", code="parameter_invalid"
            ) from error
        # An unknown cause is not an error, because the device may be of a later release.
        refused[OfferedTicket(ticket, deadline)] = cause if cause in DECLINE_CAUSES else OTHER_CAUSE
    return refused
