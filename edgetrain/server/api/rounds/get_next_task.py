"""`GET /tasks/next`: return work for one client in one round, or the time of the next request.

Devices and browsers poll this route (ADR 19; `contributions.py` explains tickets and seats). Each request:

1. records the client in the task's registry (its *check-in*);
2. selects the task's open rounds that the client has the features for, and has not declined;
3. returns a ticket for the oldest of them that has a seat for the client;
4. or else answers 204 with a pause, which is longer in a large or an idle fleet (`pacing.py`).

A round has a limited number of *seats*, one for each ticket. A *feature* is a named ability of a client. An
*evaluation* is a round in which clients only measure its model. An `Opened` is an open round's row, `round`, with its
counters. `rounds.pace` counts the clients that poll, and computes the pauses from their number.
"""

import json
import math
from functools import partial
from typing import Final

from pydantic import ValidationError

from edgetrain import limits
from edgetrain.contracts import Availability, CheckIn, CountedUpdate, OpenRound, StoredFile, TaskFile, Ticket, TicketRow
from edgetrain.errors import RequestRefused
from edgetrain.federated.fleet.pace import UNKNOWN_TASK
from edgetrain.federated.fleet.software import software_of
from edgetrain.federated.invitations import (
    compute_sweep_interval,
    count_free_seats,
    derive_ticket_id,
    find_reason_to_wait,
    is_invited,
)
from edgetrain.federated.protocol.features import (
    HISTOGRAM,
    LEARNER,
    METRICS,
    OMISSIONS,
    SUPPLEMENT,
    list_lacking,
    list_required_features,
    would_count_otherwise,
)
from edgetrain.migrations.protocol.features import HAS_LIST, OUTDATED, adapt_terms, read_features
from edgetrain.server.api.callers import is_operator
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, read_number, shown
from edgetrain.server.api.models.catalogue import checked_task
from edgetrain.server.api.ports import VersionStore
from edgetrain.server.api.queries import BrowserWorkQuery
from edgetrain.server.api.rounds.contributions import Rounds, Sender, round_id, sender_of
from edgetrain.server.api.rounds.declines import find_declines, find_lack, format_deadline, record_declines
from edgetrain.server.api.rounds.pacing import read_poll_seconds
from edgetrain.server.state.fleet.tickets import Opened

#: Length of a browser's id. The browser creates it once and stores it with the drawings.
BROWSER_CHARACTERS: Final = range(16, 65)
#: A browser counts as new for one day.
NEW_SECONDS: Final = 86_400
#: In seconds since 1970. The clock of a device may be wrong, so any time that a file can have is accepted.
MAX_FILE_TIME: Final = 2**63


def get_next_task(rounds: Rounds, request: Request) -> Response:
    """Return a ticket for an open round. A client that already has a ticket gets the same one again.

    Without work the answer is 204 with `Retry-After`. `X-Waits-For` gives the reason if the client is not ready,
    lacks a feature, or if the task has no program: its name may be wrong, or its data may not be imported yet.

    Raises:
        RequestRefused: a parameter is wrong, the client is suspended, or its owner has added too many browsers today.
    """
    try:
        return _next_task(rounds, request)
    except RequestRefused as error:
        # A suspended device keeps asking, but gets no pause, so its requests are counted separately.
        if error.code == "client_set_aside":
            rounds.pace.count_unpaced(request.caller.get("device", ""), rounds.now())
        raise


def _next_task(rounds: Rounds, request: Request) -> Response:
    query = parameters(request, *BrowserWorkQuery.model_fields)
    sender = sender_of(request)
    task = checked_task(query.get("task", ""))
    client = _client(sender, query.get("browser"))
    availability = _availability(query)
    features = read_features(request.headers, query.get("features"))
    now = rounds.now()
    if sender.kind == "browser":
        # Any user may claim features, so a browser gets neither evaluations nor the rounds of a learner, such as
        # boosted trees. A learner's global model shows more than its published version does.
        features = frozenset(name for name in features if name != METRICS and not name.startswith(LEARNER))
    # `seen` is what this request reports, such as the client's software and the time at which its examples last
    # changed. `known` is the stored row, which also has the client's history.
    software = software_of(request.headers)
    poll_seconds = read_poll_seconds(request) if sender.kind == "device" else None
    seen = CheckIn(
        client=client,
        kind=sender.kind,
        availability=availability,
        seen_at=now,
        software=software,
        data_changed_at=read_number(request, "X-Data-Changed", 0, MAX_FILE_TIME),
    )
    known = _check_in(rounds, task, sender, seen)
    openings = rounds.tickets.openings(task)
    reason_to_wait = find_reason_to_wait(availability)
    is_outsider = sender.kind == "browser" and not is_operator(request, "fleet")
    has_answered = False
    # The rounds are narrowed in steps. `visible` leaves out evaluations for a client that cannot measure, `able` has
    # those whose features it has, and `willing` those that it has not declined. There are no `candidates` while it is
    # not ready to train, for example because it runs on battery.
    visible = [opened for opened in openings if METRICS in features or not opened.round.is_evaluation]
    able = [opened for opened in visible if not list_lacking(list_required_features(opened.round), features)]
    declines = find_declines(request, client, features, openings) if sender.kind == "device" else {}
    if declines or known.declines:
        record_declines(rounds, task, known, declines, openings, now)
    willing = [opened for opened in able if opened.round.run_id not in declines]
    admitted = [opened for opened in willing if not (is_outsider and opened.round.is_for_fleet)]
    candidates = admitted if reason_to_wait is None else []
    for opened in sorted(candidates, key=lambda opened: opened.round.opened_at):
        ticket = _ticket(rounds, opened, known, now)
        # `GIVEN` is the state of a ticket that is still unused. In any other state the client has done its part.
        has_answered = has_answered or (ticket is not None and ticket.state != "GIVEN")
        # An aborted execution leaves its round open, but no longer waits for updates. `beat` sends it a heartbeat, and
        # returns False in that case.
        if ticket is not None and ticket.state == "GIVEN" and rounds.waiting.beat(opened.round.task_token):
            work = ticket_of(rounds, opened.round, client, now, features, known.last_updates.get(opened.round.run_id))
            # `_pause` is called only to count the client among those that poll: an answer with work has no pause.
            # The times are equal if this request has written the check-in. Otherwise an earlier one has counted the
            # client.
            if known.seen_at == now:
                _pause(rounds, task, seen, openings, poll_seconds)
            return Response(200, work, {"Cache-Control": NO_STORE})
    is_task_known = bool(openings) or rounds.trains(task)
    reason: str | None = "upgrade" if OUTDATED in features else reason_to_wait
    if reason is None and not is_task_known:
        reason = "program"
    if reason is None and not able and any(now < opened.round.deadline for opened in visible):
        reason = _explain_inability(sender, features, visible)
    if reason is None and not admitted and any(now < opened.round.deadline for opened in willing):
        reason = "enrolment"
    pause = _pause(rounds, task if is_task_known else UNKNOWN_TASK, seen, openings, poll_seconds, done=has_answered)
    headers = {"Cache-Control": NO_STORE, "Retry-After": str(pause)}
    return Response(204, None, headers if reason is None else {**headers, "X-Waits-For": reason})


def _explain_inability(sender: Sender, features: frozenset[str], openings: list[Opened]) -> str:
    """Return the `X-Waits-For` of a client that lacks a feature for each of these rounds.

    `trainer` and `learner` tell a browser that the rounds need a task's own Python code or a learner. `code` means that
    the owner has not allowed a run's code, and `upgrade` that the client lacks another feature.
    """
    if sender.kind == "browser" and all(opened.round.trainer for opened in openings):
        return "trainer"
    if sender.kind == "browser" and all(opened.round.learner for opened in openings):
        return "learner"
    if any(find_lack(opened.round, features) == "code" for opened in openings):
        return "code"
    return "upgrade"


def _client(sender: Sender, browser: str | None) -> str:
    """Return the client's id, after checking that browsers, and only they, send the parameter `browser`."""
    if sender.kind == "device" and browser is not None:
        raise _wrong("browser is only for browsers: devices must omit it")
    if sender.kind == "browser" and (
        browser is None or len(browser) not in BROWSER_CHARACTERS or not browser.isalnum()
    ):
        raise _wrong(
            f"browser is {shown(browser or '')}: expected 16 to 64 letters and digits, generated once and stored"
        )
    return sender.client(browser or "")


def _availability(query: dict[str, str]) -> Availability:
    """Parse a client's availability.

    Values may be in JSON, `examples=120&battery=0.8&charging=true`, or in Python's form: `charging=True`.
    """
    values = {}
    for name in Availability.model_fields.keys() & query.keys():
        try:
            values[name] = json.loads(query[name].lower())
        except (ValueError, RecursionError) as error:
            raise _wrong(f"{name} is {shown(query[name])}: expected a number, true or false") from error
    try:
        return Availability.model_validate(values)
    except ValidationError as error:
        first = error.errors(include_url=False, include_input=False)[0]
        raise _wrong(f"{first['loc'][0]} is invalid: {first['msg']}") from error


def _check_in(rounds: Rounds, task: str, sender: Sender, seen: CheckIn) -> CheckIn:
    """Return the client's row in the task's registry, after updating it with `seen` if necessary.

    Most requests only read the row. It is written if it is missing or old, or if the client's data or its readiness
    have changed.

    Raises:
        RequestRefused: the client is suspended, or its owner has added too many browsers today.
    """
    client = seen.client
    now = seen.seen_at
    row = rounds.tickets.checked_in(task, client)
    if row is None and sender.kind == "browser":
        new = rounds.tickets.add_browser(sender.name, client, now, now + NEW_SECONDS)
        if new > limits.NEW_BROWSERS:
            raise RequestRefused(
                f"{new} new browsers have joined with your account today: expected at most {limits.NEW_BROWSERS}",
                code="too_many_browsers",
            )
    if row is not None and row.set_aside_at is not None:
        raise RequestRefused(
            f"client {client} is suspended after {row.refused} refused updates in a row ({row.reason}): "
            "the federation's operator can lift the suspension",
            code="client_set_aside",
        )
    # A client is *absent* if a round has waited for it in vain. That ends as soon as it is ready to train again.
    if (
        row is None
        or row.seen_at < now - limits.CHECK_IN_KEPT_SECONDS
        or row.data_changed_at != seen.data_changed_at
        or (row.is_absent and find_reason_to_wait(seen.availability) is None)
        or find_reason_to_wait(row.availability) != find_reason_to_wait(seen.availability)
    ):
        return rounds.tickets.check_in(task, client, partial(_updated, seen))
    return row


def _updated(seen: CheckIn, row: CheckIn | None) -> CheckIn:
    """Return the stored `row` with what the client has just reported, or `seen` for a new client."""
    latest = {name: getattr(seen, name) for name in ("availability", "seen_at", "software", "data_changed_at")}
    if find_reason_to_wait(seen.availability) is None:
        latest["is_absent"] = False
    return seen if row is None else row.model_copy(update=latest)


def _ticket(rounds: Rounds, opened: Opened, known: CheckIn, now: float) -> TicketRow | None:
    """Return the client's ticket for this round, issuing it if necessary; or None if the client gets none.

    In a private round the client's privacy budget is charged when the ticket is issued.
    """
    row = opened.round
    client = known.client
    # A private run may limit the number of rounds in which one client takes part.
    if not known.may_join(row.run_id, row.round, row.device_rounds):
        return None
    if row.only_devices is not None and client not in row.only_devices:
        return None
    # A round that is about to end gives no ticket.
    if not opened.waits(now + limits.MIN_TICKET_SECONDS):
        return None
    # If more clients are available than the round needs, a random share of them gets a head start.
    if row.share < 1 and not is_invited(row, client, now, rounds.pace.pause(row.task, now)):
        return None
    # The id follows from round and client, so a client that asks again finds its ticket and takes no second seat.
    ticket = derive_ticket_id(row, client)
    issued = rounds.tickets.ticket(row.run_id, row.round, ticket)
    if issued is None:
        if not _take_seat(rounds, opened, now):
            return None
        if row.privacy is not None:
            _charge(rounds, opened, known)
        fresh = TicketRow(client=client, kind=known.kind, given_at=now, is_evaluation=row.is_evaluation)
        # If a concurrent request of this client has stored the ticket meanwhile, that one is kept.
        issued = rounds.tickets.change_ticket(row.run_id, row.round, ticket, lambda current: current or fresh)
    return issued


def _charge(rounds: Rounds, opened: Opened, known: CheckIn) -> None:
    """Charge a client for a private round, in its own row and in the task's index.

    The index has the clients with the most private rounds, from which the task's spent budget is computed.
    """
    row = opened.round
    tickets = rounds.tickets
    charged = tickets.check_in(row.task, known.client, lambda stored: (stored or known).charged(row.run_id, row.round))
    tickets.private_rounds.add(row.task, [charged.rounds_by_run])


def _take_seat(rounds: Rounds, opened: Opened, now: float) -> bool:
    """Take one of a round's seats. If it is full, look from time to time for tickets that no longer need theirs."""
    row = opened.round
    if not opened.has_seat and now >= opened.swept_at + compute_sweep_interval(row):
        opened = rounds.tickets.sweep(opened, now, lambda tickets: count_free_seats(row, tickets, now))
    return opened.has_seat and rounds.tickets.take_seat(opened)


def ticket_of(
    rounds: Rounds,
    row: OpenRound,
    client: str,
    now: float,
    features: frozenset[str],
    last_update: CountedUpdate | None,
) -> Ticket:
    """Build the ticket that a client receives: the round's terms, and URLs for the files that it needs.

    Args:
        rounds: The stores that sign the URLs.
        row: The open round.
        client: The client's id.
        now: The time, in seconds since 1970.
        features: The client's protocol features. The ticket has only what the client understands.
        last_update: The client's last update that this run has counted, if any.
    """
    measuring = row.measuring if METRICS in features else None
    # A client that would ignore the model's thresholds is asked for no metrics. It still gets `measuring`, so that it
    # keeps its test examples out of training.
    if measuring is not None and would_count_otherwise(row, features):
        measuring = measuring.model_copy(update={"wants_metrics": False})
    return Ticket(
        **adapt_terms(row, features),
        ticket=derive_ticket_id(row, client),
        round_id=round_id(row),
        client=client,
        program=file_of(rounds.models, row.program),
        spec=file_of(rounds.models, row.spec),
        weights=file_of(rounds.runs, row.weights),
        files=tuple(file_of(rounds.models, file) for file in row.files),
        strategy=None if row.strategy is None else file_of(rounds.models, row.strategy),
        last_update=last_update,
        measuring=measuring,
        wants_omissions=OMISSIONS in features,
        wants_supplement=SUPPLEMENT in features,
        wants_histogram=row.wants_histogram and HISTOGRAM in features,
        requires=list_required_features(row) if HAS_LIST in features else (),
        deadline=format_deadline(row),
        seconds=row.deadline - now,
        heartbeat_seconds=limits.HEARTBEAT_SECONDS,
    )


def file_of(store: VersionStore, stored: StoredFile) -> TaskFile:
    """Return a file with a URL for downloading it."""
    url = store.presigned(stored.key, seconds=limits.DOWNLOAD_SECONDS)
    return TaskFile(url=url, sha256=stored.sha256, size=stored.size)


def _pause(
    rounds: Rounds, group: str, seen: CheckIn, openings: tuple[Opened, ...], every: float | None, *, done: bool = False
) -> int:
    """Add the client to the count of those that poll, and return its pause in seconds.

    The pause is the longer of two: the one that keeps the whole fleet below its rate of requests, and a minimum that
    grows with the time since the task's last round.

    Args:
        rounds: Has this process's view of the fleet's pace.
        group: The group in which the client is counted: its task, or one for all unknown tasks.
        seen: The client's request, as a row of the registry.
        openings: The latest round of each of the task's runs.
        every: The polling interval between runs, if the device's owner has chosen one.
        done: Whether the client has done its part of a round. In a large fleet that doubles its pause.
    """
    now = seen.seen_at
    paced = rounds.pace.pause(group, seen.seen_at)
    # The time since the latest deadline, which is negative during a round. The minimum pause is short while a run is in
    # progress. Otherwise it is the owner's interval or the usual one, and after a day without runs a device may sleep
    # longer.
    idle_for = min((now - opened.round.deadline for opened in openings), default=math.inf)
    if idle_for < limits.LIVE_SECONDS:
        least = limits.LIVE_PAUSE_SECONDS
    elif every is not None:
        least = math.ceil(every)
    elif seen.kind == "browser" or idle_for < limits.AWAKE_SECONDS:
        least = limits.IDLE_PAUSE_SECONDS
    else:
        least = math.ceil(rounds.pace.choose_idle_pause(group, limits.IDLE_PAUSE_SECONDS, now))
    if done and paced > limits.LIVE_PAUSE_SECONDS:
        paced *= 2
    pause = max(least, paced)
    # A new round waits for idle devices as long as their `sleep`. It is bounded, so that no device can hold up runs by
    # naming a long interval.
    sleep = min(least, limits.MAX_SLEEP_SECONDS) if least > limits.IDLE_PAUSE_SECONDS else None
    # Here `every` is the interval at which the client would ask during a run in a small fleet, and not the owner's.
    rounds.pace.count(group, seen.client, now, pause=pause, every=limits.LIVE_PAUSE_SECONDS, sleep=sleep)
    return pause


def _wrong(message: str) -> RequestRefused:
    return RequestRefused(message, code="parameter_invalid")
