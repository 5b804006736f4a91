"""Shared parts of the routes for clients that train: identify the sender, and find the ticket of a request.

Devices and browsers cannot be called, so they ask for work (ADR 19). The state machine *opens* a round in the state
table, and waits with a task token. A client that is selected gets a *ticket*, which is good for one update. Each ticket
takes one of the round's limited *seats*, which is freed if the client fails or falls silent. When enough updates have
been counted, these routes tell the state machine to continue.

An `OpenRound` is what the state machine has stored. `Opened` has it as `round`, together with the current numbers of
tickets and updates.
"""

import hashlib
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final

from edgetrain.contracts import ClientKind, OpenRound, StoredFile, TaskSpec, TicketRow
from edgetrain.errors import RequestRefused
from edgetrain.ids import ID_PATTERN
from edgetrain.server.api.callers import check_not_suspended
from edgetrain.server.api.http import Request, shown
from edgetrain.server.api.ports import Uploads
from edgetrain.server.api.rounds.pacing import Pace
from edgetrain.server.state.fleet.tickets import Opened, TicketStore
from edgetrain.server.state.trained_tasks import is_trained
from edgetrain.server.state.waiting import WaitingTasks

#: Separates the parts of a round's id. It occurs in none of them, and URLs need no escape for it.
BETWEEN: Final = "~"
#: Digits of a SHA-256: enough to distinguish people and their browsers, and short enough for an id.
DIGITS: Final = 20
# The task, the run's id and the round's number, each as a group: `digits~my-run~3`. The first two have the pattern of
# an id, without its anchors.
ROUND_ID: Final = re.compile(BETWEEN.join((*[f"({ID_PATTERN.strip('^$')})"] * 2, "([1-9][0-9]{0,4})")), re.ASCII)


@dataclass(frozen=True)
class Rounds:
    """The stores and the clock that these routes use, with the caches of a warm function.

    `waiting` reaches the executions that wait for updates. `models` and `runs` are the two buckets. `now` returns
    seconds since 1970.
    """

    tickets: TicketStore
    waiting: WaitingTasks
    models: Uploads
    runs: Uploads
    now: Callable[[], float]
    #: Tasks that are known to have a training program; a program is never removed.
    trained: set[str] = field(default_factory=set)

    #: The most recently read `task.json`, which never changes.
    specs: dict[StoredFile, TaskSpec] = field(default_factory=dict)
    #: The seconds that a device without work waits before it asks again, if the deployment fixes them.
    idle_seconds: int | None = None

    @cached_property
    def pace(self) -> Pace:
        """Return what computes the pauses between clients' requests, from this process's estimate of their number."""
        return Pace(self.tickets.pollers, self.idle_seconds)

    def spec(self, file: StoredFile) -> TaskSpec:
        """Return the `task.json` of a round's program. Only the most recent one is cached."""
        if (spec := self.specs.get(file)) is None:
            spec = TaskSpec.model_validate_json(self.models.get(file.key))
            self.specs.clear()
            self.specs[file] = spec
        return spec

    def trains(self, task: str) -> bool:
        """Return whether a task has a training program."""
        if task not in self.trained and is_trained(self.models, task):
            self.trained.add(task)
        return task in self.trained


@dataclass(frozen=True)
class Sender:
    """Who has sent a request: a device, or a person with any number of browsers.

    `name` is a device's id, or the digest of a person's.

    A device is one client, with its own id. Each browser is a client with the id `b-PERSON-BROWSER`, made of two
    digests. So the id in a ticket is enough to check that the ticket belongs to the sender.
    """

    kind: ClientKind
    name: str

    def client(self, browser: str) -> str:
        """Return the client id of the device, or of one of the person's browsers."""
        return f"{self._browsers}{_digest(browser)}" if self.kind == "browser" else self.name

    def owns(self, client: str) -> bool:
        """Return whether the client is this device, or a browser of this person."""
        return client.startswith(self._browsers) if self.kind == "browser" else client == self.name

    @property
    def _browsers(self) -> str:
        return f"b-{self.name}-"


def sender_of(request: Request) -> Sender:
    """Return the sender that the authoriser identified.

    Raises:
        RequestRefused: an operator has suspended it.
    """
    check_not_suspended(request)
    # `caller` has what the authoriser of devices has found. A person has signed in, and has the `claims` of a token.
    if "device" in request.caller:
        return Sender("device", request.caller["device"])
    # `sub` is the user's permanent id in the token.
    return Sender("browser", _digest(request.claims["sub"]))


def round_id(opened: OpenRound) -> str:
    """Return the id of a round in the API's paths."""
    return BETWEEN.join((opened.task, opened.run_id, str(opened.round)))


@dataclass(frozen=True)
class Held:
    """The ticket that a client holds, with the run's latest open round (None if the run has none).

    The run may have moved on since the ticket was issued, so `opened` need not be the ticket's round.
    """

    row: TicketRow
    run_id: str
    round: int
    opened: Opened | None

    def is_of(self, opened: Opened) -> bool:
        """Return whether the ticket is for this round, and for the same kind of work: training or evaluation."""
        return (opened.round.round, opened.round.is_evaluation) == (self.round, self.row.is_evaluation)

    def open_round(self, now: float) -> Opened:
        """Return the ticket's round.

        Raises:
            RequestRefused: it takes no more updates; the message says why.
        """
        if self.opened is None or not self.is_of(self.opened) or self.opened.closed:
            raise self.late("is over")
        if now >= self.opened.round.deadline:
            raise self.late("is past its deadline")
        # The round is open and in time, so this can only mean that it has reached its goal.
        if not self.opened.waits(now):
            raise self.late("has enough updates")
        return self.opened

    def late(self, why: str) -> RequestRefused:
        """Return the error for an update that comes too late."""
        return RequestRefused(f"round {self.round} of {self.run_id} {why}: ask for new work", code="update_late")


def held_ticket(tickets: TicketStore, request: Request, ticket: str) -> Held:
    """Return the ticket that a request names.

    Raises:
        RequestRefused: the round has no such ticket, or it belongs to another client.
    """
    task, run_id, number = _parse_round_id(request.path["id"])
    row = tickets.ticket(run_id, number, ticket)
    if row is None:
        raise _unknown(request.path["id"])
    if not sender_of(request).owns(row.client):
        raise RequestRefused("the ticket belongs to another client", code="ticket_of_another")
    return Held(row, run_id, number, tickets.opened(task, run_id))


def tell_waiting(rounds: Rounds, held: Held) -> None:
    """Notify the state machine that the ticket's round is complete, or that a client is still working."""
    if held.opened is None:
        return
    # The round is read again, because `held.opened` does not include the update that has just been counted.
    opened = rounds.tickets.opened(held.opened.round.task, held.run_id)
    if opened is None or not held.is_of(opened):
        return
    if opened.is_complete:
        rounds.waiting.succeed(opened.round.task_token)
    else:
        # A heartbeat tells Step Functions that the waiting task is still alive.
        rounds.waiting.beat(opened.round.task_token)


def _parse_round_id(text: str) -> tuple[str, str, int]:
    """Return the task, the run's id and the round's number from a text that `round_id` has made."""
    match = ROUND_ID.fullmatch(text)
    if match is None:
        raise _unknown(text)
    task, run_id, number = match.groups()
    return task, run_id, int(number)


def _unknown(text: str) -> RequestRefused:
    return RequestRefused(f"the ticket is unknown in round {shown(text)}", code="ticket_unknown")


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:DIGITS]
