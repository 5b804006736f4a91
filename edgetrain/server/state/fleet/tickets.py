"""The rows through which devices and browsers take part in rounds: check-ins, open rounds, and tickets.

- A *check-in* is the row of a client that asks for a task's work.
- An *open round* has a number of *seats*. Each client that gets one receives a *ticket*, its permit for one update. A
  seat is freed if its ticket is handed back, refused, or lost for lack of heartbeats.
- An update *counts* when one transaction gives its ticket a receipt and adds one to the round's updates. So a round
  never gets more than its goal, and none after it is closed.
- A *sweep* recounts a round's freed seats from its tickets.
- A round's *secret* is the key from which its tickets' ids are derived, so one client always gets the same id.
- A round may be opened a second time, for the evaluation of its model. An opening's *place* is the round's number, plus
  a half for an evaluation.

The *registry* is a task's check-ins. A row's *body* is its record as JSON. Times are in seconds since 1970.

Many requests change a round at once. Its numbers are therefore attributes next to the row's body, which DynamoDB
changes atomically. Each such change names the round in its condition, because a run's next round replaces the row.
"""

import random
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final

from botocore.exceptions import ClientError

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import CheckIn, Contract, OpenRound, Receipt, TicketRow
from edgetrain.errors import TransientError
from edgetrain.server.state.fleet.pollers import Pollers
from edgetrain.server.state.fleet.private_rounds import PrivateRounds
from edgetrain.storage.failures import cancellation_codes, is_contended, translated
from edgetrain.storage.rows import ABSENT, BODY, CHANGES, EXPIRES, TableRows, row_item, row_key

if TYPE_CHECKING:
    from mypy_boto3_dynamodb import DynamoDBClient

#: Attributes next to a round in its row: its place, the tickets given out, and the updates that count. `closed` exists
#: once the round takes no more updates, whatever its numbers are.
ROUND = "round"
GIVEN = "given"
RECEIVED = "received"
CLOSED = "closed"
#: The seats that tickets have freed, and when these were last counted.
FREED = "freed"
SWEPT = "swept"
#: An attribute next to a ticket in its row: the time of its last heartbeat.
SEEN = "seen"
#: Attribute names for expressions: DynamoDB reserves some 500 words that expressions may not use as names.
NAMES: Final = {f"#{name}": name for name in (BODY, EXPIRES, ROUND, GIVEN, RECEIVED, CLOSED, FREED, SWEPT, SEEN)}
#: How long a round's row is kept after its deadline. Every poll reads it.
KEPT_SECONDS: Final = 86_400
CONDITION_FAILED: Final = "ConditionalCheckFailed"
#: The longest pause before the first retry of a write that has met a transaction is twice this;
#: it doubles again each time.
CONFLICT_SECONDS: Final = 0.02


@dataclass(frozen=True)
class Opened:
    """A round that devices may join, with the numbers of its tickets and updates."""

    round: OpenRound
    given: int
    received: int
    closed: bool
    #: The seats that lost, declined and refused tickets have freed, and when these were last counted.
    freed: int = 0
    swept_at: float = 0.0

    @property
    def has_seat(self) -> bool:
        """Return whether another ticket may be given."""
        return self.given < self.round.seats + self.freed

    @property
    def is_complete(self) -> bool:
        """Return whether the round has its updates, or those of all clients that it still expects."""
        if self.received >= self.round.goal:
            return True
        # `enough` is a lower goal, set if devices are absent. The round still waits for each ticket that holds a seat.
        return self.round.enough is not None and self.received >= max(self.round.enough, self.given - self.freed)

    def waits(self, now: float) -> bool:
        """Return whether another update would count."""
        return not self.closed and self.received < self.round.goal and now < self.round.deadline


class _Browser(Contract):
    """An empty row: only its existence matters."""


class _Secret(Contract):
    """A round's first secret. Like the tickets that are derived from it, it outlasts the round's row."""

    secret: str


class TicketStore:
    """The tickets in DynamoDB, as the steps of a round and the API use them.

    Each method raises `TransientError` if a retry may succeed.
    """

    def __init__(self, client: "DynamoDBClient", table: str, *, sleep: Callable[[float], None] = time.sleep) -> None:
        self._client = client
        self._table = table
        self._sleep = sleep
        self._rows = TableRows(client, table)
        #: The sample of the clients that poll the API, from which the fleet's size is estimated.
        self.pollers = Pollers(self._rows)
        #: The index of the clients that have taken part in the most private rounds, for privacy budgets.
        self.private_rounds = PrivateRounds(self._rows)

    # --- the registry

    def check_in(self, task: str, client: str, change: Callable[[CheckIn | None], CheckIn]) -> CheckIn:
        """Replace a client's row by the result of `change`, which gets the stored row or None (`TableRows.change`).

        The row expires unless it records updates, a suspension or spent privacy.
        """
        return self._rows.change(row_keys.dynamo_check_ins(task), client, CheckIn, change, until=_expiry)

    def checked_in(self, task: str, client: str) -> CheckIn | None:
        """Return a client's row, or None."""
        return self._rows.get(row_keys.dynamo_check_ins(task), client, CheckIn)

    def all_checked_in(self, task: str) -> Iterator[CheckIn]:
        """Yield the rows of all clients that have asked for work on this task."""
        return self._rows.all(row_keys.dynamo_check_ins(task), CheckIn)

    def some_checked_in(self, task: str, clients: Iterable[str]) -> list[CheckIn]:
        """Return the rows of these clients. Missing rows are left out."""
        return self._rows.get_many([(row_keys.dynamo_check_ins(task), client) for client in clients], CheckIn)

    def add_browser(self, person: str, client: str, now: float, until: float) -> int:
        """Record a new browser of a person until the time `until`.

        Return how many of the person's browsers are recorded now.

        DynamoDB deletes expired rows up to two days late, so they are filtered out here.
        """
        partition = row_keys.dynamo_person(person)
        # A browser that is recorded already is not added again.
        self._rows.add(partition, client, _Browser(), expires_at=until)
        return sum(1 for item in self._rows.items(partition) if float(item[EXPIRES]["N"]) > now)

    # --- open rounds

    def open(self, row: OpenRound) -> Opened:
        """Open a round for devices.

        A round that was open already keeps its secret and its numbers, and a closed one stays closed.
        """
        partition = row_keys.dynamo_open(row.task)
        until = row.deadline + KEPT_SECONDS
        restored = self._restore(row)
        row = restored.round
        beside = {ROUND: row.place, GIVEN: restored.given, RECEIVED: restored.received, EXPIRES: int(until)}
        # The write succeeds only if the run has no row, or one of an earlier opening. `place` orders the openings: it
        # is the round's number, plus a half for the evaluation after it.
        if self._despite_conflicts(
            lambda: self._rows.write(
                partition,
                row.run_id,
                row,
                {name: {"N": str(value)} for name, value in beside.items()},
                ConditionExpression=f"{ABSENT} OR #round < :round",
                ExpressionAttributeNames=_names("#round"),
                ExpressionAttributeValues={":round": {"N": str(row.place)}},
            )
        ):
            return restored
        known = self.opened(row.task, row.run_id)
        if known is None or known.round.place != row.place:  # a later round has replaced it
            return Opened(row, 0, 0, closed=True)
        # This round was opened before. Its terms and its expiry are renewed, and its secret and numbers stay.
        row = row.model_copy(update={"secret": known.round.secret})
        self._update(
            row.task,
            row.run_id,
            f"SET #body = :body, #{EXPIRES} = :until",
            {":body": {"S": row.model_dump_json()}, ":until": {"N": str(int(until))}, ":round": {"N": str(row.place)}},
            condition="#round = :round",
        )
        return self.opened(row.task, row.run_id) or known

    def _restore(self, row: OpenRound) -> Opened:
        """Return a round with the secret and the numbers of its earlier opening, if it has had one.

        The round's row may have expired since then. With a new secret, a device whose update has already counted would
        get a second ticket.
        """
        key = row_keys.dynamo_round_secrets(row.task, row.run_id), str(row.place)
        # If the secret can be added, this is the round's first opening.
        if self._rows.add(*key, _Secret(secret=row.secret)) or (first := self._rows.get(*key, _Secret)) is None:
            return Opened(row, 0, 0, closed=False)
        tickets = [
            ticket for ticket in self.tickets(row.run_id, row.round) if ticket.is_evaluation == row.is_evaluation
        ]
        received = sum(ticket.receipt is not None for ticket in tickets)
        return Opened(row.model_copy(update={"secret": first.secret}), len(tickets), received, closed=False)

    def openings(self, task: str) -> tuple[Opened, ...]:
        """Return a task's open rounds. The answer may be slightly out of date.

        The query is not strongly consistent, which halves its price. A client that misses a round asks again.
        """
        items = self._rows.items(row_keys.dynamo_open(task), is_consistent=False)
        return tuple(map(_opened, items))

    def opened(self, task: str, run_id: str) -> Opened | None:
        """Return the run's latest open round, or None."""
        item = self._rows.item(row_keys.dynamo_open(task), run_id)
        return None if item is None else _opened(item)

    def take_seat(self, opened: Opened) -> bool:
        """Reserve one more ticket; return False if there are no seats left."""
        row = opened.round
        return self._update(
            row.task,
            row.run_id,
            "ADD #given :one",
            {":one": {"N": "1"}, ":round": {"N": str(row.place)}, ":most": {"N": str(row.seats + opened.freed)}},
            condition="#round = :round AND #given < :most AND attribute_not_exists(#closed)",
        )

    def free_seat(self, row: OpenRound) -> None:
        """Free the seat of a ticket that was handed back, declined or refused, without waiting for a sweep."""
        values = {":one": {"N": "1"}, ":round": {"N": str(row.place)}}
        self._update(row.task, row.run_id, "ADD #freed :one", values, condition="#round = :round")

    def sweep(self, opened: Opened, now: float, count: Callable[[list[TicketRow]], int]) -> Opened:
        """Count a round's freed seats again, by applying `count` to its tickets, and return the updated round.

        Nothing is done if another request has begun a sweep since `opened` was read.

        A sweep counts from scratch, so it corrects a seat that was freed twice, or whose client has come back.
        """
        row = opened.round
        times = {":now": {"N": repr(now)}, ":round": {"N": str(row.place)}}
        # Of all requests that have read the same time of the last sweep, only one can replace it, and that one counts.
        has_claimed_sweep = self._update(
            row.task,
            row.run_id,
            "SET #swept = :now",
            {**times, ":before": {"N": repr(opened.swept_at)}},
            condition="#round = :round AND (attribute_not_exists(#swept) OR #swept = :before)",
        )
        if not has_claimed_sweep:
            return opened
        freed = count(self.tickets(row.run_id, row.round))
        if freed != opened.freed:
            # The condition keeps this count from overwriting that of a later sweep.
            values = {**times, ":freed": {"N": str(freed)}}
            self._update(
                row.task, row.run_id, "SET #freed = :freed", values, condition="#round = :round AND #swept = :now"
            )
        return replace(opened, freed=freed, swept_at=now)

    def close(self, task: str, run_id: str, place: float) -> int:
        """Close the round at this `OpenRound.place` for good: nothing more counts.

        Return how many have counted (0 if the row is gone).
        """
        self._update(
            task,
            run_id,
            "SET #closed = :yes",
            {":yes": {"BOOL": True}, ":round": {"N": str(place)}},
            condition="#round = :round",
        )
        closed = self.opened(task, run_id)
        return closed.received if closed is not None and closed.round.place == place else 0

    def _update(self, task: str, run_id: str, expression: str, values: dict[str, Any], *, condition: str) -> bool:
        """Change an open round's row in place, and return whether the condition was met."""
        return self._despite_conflicts(
            lambda: self._rows.update_item(
                row_keys.dynamo_open(task),
                run_id,
                UpdateExpression=expression,
                ConditionExpression=condition,
                ExpressionAttributeNames=_names(expression, condition),
                ExpressionAttributeValues=values,
            )
        )

    # --- tickets

    def ticket(self, run_id: str, round_number: int, ticket: str) -> TicketRow | None:
        """Return a ticket's row, or None. It lacks `seen_at`, which only `tickets` reads."""
        return self._rows.get(row_keys.dynamo_tickets(run_id, round_number), ticket, TicketRow)

    def tickets(self, run_id: str, round_number: int) -> list[TicketRow]:
        """Return all tickets of a round and of its evaluation, sorted by client."""
        rows = map(_ticket, self._rows.items(row_keys.dynamo_tickets(run_id, round_number)))
        return sorted(rows, key=lambda row: row.client)

    def add_ticket(self, run_id: str, round_number: int, ticket: str, row: TicketRow) -> TicketRow:
        """Store a ticket's row unless there is one, and return the stored row."""
        is_new = self._rows.add(row_keys.dynamo_tickets(run_id, round_number), ticket, row)
        return row if is_new else self.ticket(run_id, round_number, ticket) or row

    def change_ticket(
        self, run_id: str, round_number: int, ticket: str, change: Callable[[TicketRow | None], TicketRow]
    ) -> TicketRow:
        """Replace a ticket's row by the result of `change` (`TableRows.change`)."""
        partition = row_keys.dynamo_tickets(run_id, round_number)
        return self._despite_conflicts(lambda: self._rows.change(partition, ticket, TicketRow, change))

    def mark_seen(self, run_id: str, round_number: int, ticket: str, seen_at: float) -> bool:
        """Store `TicketRow.seen_at`, and return whether that has changed it.

        It is stored next to the row's body, so a heartbeat does not fail `count`, which compares the body.
        """
        # Without `attribute_exists`, the update would create a row for an unknown ticket.
        return self._despite_conflicts(
            lambda: self._rows.update_item(
                row_keys.dynamo_tickets(run_id, round_number),
                ticket,
                UpdateExpression="SET #seen = :seen",
                ConditionExpression="attribute_exists(PK) AND (attribute_not_exists(#seen) OR #seen <> :seen)",
                ExpressionAttributeNames=_names("#seen"),
                ExpressionAttributeValues={":seen": {"N": repr(seen_at)}},
            )
        )

    def count(self, opened: OpenRound, ticket: str, checked: TicketRow, receipt: Receipt) -> bool:
        """Count an update atomically: the ticket gets its receipt, and the round one more update.

        `checked` is the ticket's row as the caller has read it.
        Return False if the round has enough updates, or is closed.

        Raises:
            TransientError: the ticket's row is no longer `checked`, or every attempt conflicted with another one.
        """
        items = self._counting(opened, ticket, checked, receipt)

        def transact() -> None:
            # Conflicts and throttling become `TransientError`. A failed condition stays a `ClientError`.
            with translated(f"receipt of {receipt.client}"):
                self._client.transact_write_items(TransactItems=items)

        try:
            self._despite_conflicts(transact)
        except ClientError as error:
            # DynamoDB gives one code for each item of the transaction, in the order of `_counting`.
            of_the_round, of_the_ticket = cancellation_codes(error) or ("", "")
            # The ticket is checked first: another request may have counted this very update, and so filled the round.
            if of_the_ticket == CONDITION_FAILED:
                raise TransientError(f"the ticket of {receipt.client} was changed by another request") from error
            if of_the_round == CONDITION_FAILED:
                return False
            raise
        return True

    def _despite_conflicts[Result](self, write: Callable[[], Result]) -> Result:
        """Write to a round's or a ticket's row, and retry with jitter while the transaction of `count` holds it."""
        # There are `CHANGES` attempts in all. The last one follows the loop, and its error is passed on.
        for attempt in range(1, CHANGES):
            try:
                return write()
            except TransientError as error:
                if not is_contended(error.__cause__):
                    raise
            self._sleep(random.uniform(0, CONFLICT_SECONDS * 2**attempt))  # noqa: S311 - no secret
        return write()

    def _counting(self, opened: OpenRound, ticket: str, checked: TicketRow, receipt: Receipt) -> Sequence[Any]:
        """Build the transaction.

        Its conditions: the round is open, needs another update, and the ticket is unchanged.
        """
        counted = checked.model_copy(update={"state": "COUNTED", "receipt": receipt})
        tickets = row_keys.dynamo_tickets(opened.run_id, opened.round)
        adding = "ADD #received :one"
        wanted = "#round = :round AND #received < :goal AND attribute_not_exists(#closed)"
        unchanged = "#body = :standing"
        return [
            {
                "Update": {
                    "TableName": self._table,
                    "Key": row_key(row_keys.dynamo_open(opened.task), opened.run_id),
                    "UpdateExpression": adding,
                    "ConditionExpression": wanted,
                    "ExpressionAttributeNames": _names(adding, wanted),
                    "ExpressionAttributeValues": {
                        ":one": {"N": "1"},
                        ":round": {"N": str(opened.place)},
                        ":goal": {"N": str(opened.goal)},
                    },
                }
            },
            {
                "Put": {
                    "TableName": self._table,
                    "Item": row_item(tickets, ticket, counted),
                    "ConditionExpression": unchanged,
                    "ExpressionAttributeNames": _names(unchanged),
                    "ExpressionAttributeValues": {":standing": {"S": checked.model_dump_json()}},
                }
            },
        ]


def _expiry(row: CheckIn) -> float | None:
    """Return when a check-in expires, or None if it records updates, a suspension or spent privacy."""
    return None if row.has_history else row.seen_at + limits.CHECK_IN_DAYS * 86_400


def _opened(item: Any) -> Opened:
    """Convert the DynamoDB item of a round. `FREED` and `SWEPT` are missing until they are first written."""
    return Opened(
        OpenRound.model_validate_json(item[BODY]["S"]),
        int(item[GIVEN]["N"]),
        int(item[RECEIVED]["N"]),
        closed=CLOSED in item,
        freed=int(item.get(FREED, {"N": 0})["N"]),
        swept_at=float(item.get(SWEPT, {"N": 0})["N"]),
    )


def _ticket(item: Any) -> TicketRow:
    """Convert the DynamoDB item of a ticket, with the time of its last heartbeat if it has had one."""
    row = TicketRow.model_validate_json(item[BODY]["S"])
    return row.model_copy(update={"seen_at": float(item[SEEN]["N"])}) if SEEN in item else row


def _names(*expressions: str) -> dict[str, str]:
    """Return the attribute names that the expressions use: DynamoDB refuses unused ones."""
    return {alias: name for alias, name in NAMES.items() if any(alias in expression for expression in expressions)}
