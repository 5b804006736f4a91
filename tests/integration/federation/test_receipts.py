"""50 receipts at once in the deployed state table: all that are accepted are read after the seal, and no others."""

import threading
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from edgetrain.aws import row_keys
from edgetrain.contracts import OpenRound, Receipt, TicketRow
from edgetrain.errors import TransientError, UpdateLate
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.state.fleet.tickets import Opened, TicketStore
from edgetrain.storage.failures import is_contended
from edgetrain.storage.rows import TableRows
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.api import contributing
from tests.helpers.cloud.session import Cloud
from tests.helpers.fakes.contributions import Bucket, MemoryTasks

CLIENTS = [f"c{number:02d}" for number in range(50)]
#: Its thread seals the round while the others send their receipts.
SEALER = CLIENTS[25]
RETRIES = 3


@pytest.fixture
def run() -> str:
    """Return a new name for a run and its task."""
    return f"receipts-{uuid.uuid4().hex[:8]}"


def at_once(work: Callable[[str], Any]) -> dict[str, Any]:
    """Call `work` for all clients concurrently, and return client -> result."""
    ready = threading.Barrier(len(CLIENTS))

    def together(client: str) -> Any:
        ready.wait()
        return work(client)

    with ThreadPoolExecutor(len(CLIENTS)) as pool:
        return dict(zip(CLIENTS, pool.map(together, CLIENTS), strict=True))


def receipt_of(run: str, client: str) -> Receipt:
    return Receipt(run_id=run, round=1, client=client, key="k", version_id="v", sha256="0" * 64, size=1, num_examples=5)


@pytest.mark.account("Receipts: 50 of functions at once")
def test_all_receipts_of_functions_count_at_the_first_attempt(cloud: Cloud, run: str) -> None:
    state_table = cloud.federation.state_table
    at_once(lambda client: state_table.put_receipt(receipt_of(run, client)))
    assert state_table.receipts(run, 1, CLIENTS) == [receipt_of(run, client) for client in CLIENTS]


@pytest.mark.account("Receipts: functions race with the seal")
def test_a_receipt_that_races_with_the_seal_is_read_or_late(cloud: Cloud, run: str) -> None:
    state_table = cloud.federation.state_table

    def work(client: str) -> Any:
        if client == SEALER:
            state_table.seal(run, 1, CLIENTS)
            return state_table.receipts(run, 1, CLIENTS)
        try:
            return state_table.put_receipt(receipt_of(run, client))
        except UpdateLate:
            return None

    told = at_once(work)
    sealed = told.pop(SEALER)
    assert (
        sealed == [receipt for receipt in told.values() if receipt is not None] == state_table.receipts(run, 1, CLIENTS)
    )
    with pytest.raises(UpdateLate):
        state_table.put_receipt(receipt_of(run, SEALER))


def open_round(tickets: TicketStore, run: str, goal: int) -> OpenRound:
    waiting = MemoryTasks()
    start = contributing.START
    devices: Any = None
    api = contributing.Cloud(Rounds(tickets, waiting, Bucket(), Bucket(), lambda: start), devices, waiting, [start])
    return api.open(goal=goal, seats=len(CLIENTS), run_id=run, task=run, deadline=4e9)  # its row must not expire


def retry_conflicts(write: Callable[..., Any], *arguments: Any) -> Any:
    """Repeat a write whose own attempts have all met a conflict, as devices and the state machine do.

    A busy machine needs that.
    """
    for _ in range(RETRIES):
        try:
            return write(*arguments)
        except TransientError as error:
            if not is_contended(error.__cause__):
                raise
    return write(*arguments)


def contribute(tickets: TicketStore, opened: OpenRound, client: str) -> bool:
    """Take a seat and a ticket, and send a receipt. Return whether it counts."""
    if not retry_conflicts(tickets.take_seat, Opened(opened, 0, 0, closed=False)):
        return False
    row = tickets.change_ticket(opened.run_id, 1, client, lambda _: TicketRow(client=client, kind="device", given_at=0))
    return retry_conflicts(tickets.count, opened, client, row, receipt_of(opened.run_id, client))


def counted(tickets: TicketStore, run: str) -> list[str]:
    return [row.client for row in tickets.tickets(run, 1) if row.receipt is not None]


@pytest.mark.account("Receipts: 50 of devices at once")
@pytest.mark.parametrize("goal", [len(CLIENTS), 7])
def test_receipts_of_devices_count_up_to_the_goal_despite_conflicts(cloud: Cloud, run: str, goal: int) -> None:
    tickets = cloud.federation.tickets
    opened = open_round(tickets, run, goal)
    told = at_once(lambda client: contribute(tickets, opened, client))
    assert counted(tickets, run) == [client for client, counts in told.items() if counts]
    assert sum(told.values()) == tickets.close(run, run, 1) == goal


@pytest.mark.account("Receipts: devices race with the seal")
def test_a_device_that_races_with_the_seal_is_read_or_late(cloud: Cloud, run: str) -> None:
    tickets = cloud.federation.tickets
    opened = open_round(tickets, run, len(CLIENTS))

    def work(client: str) -> Any:
        if client == SEALER:
            eventually(lambda: counted(tickets, run), "an update counts")
            return retry_conflicts(tickets.close, run, run, 1), counted(tickets, run)
        return contribute(tickets, opened, client)

    told = at_once(work)
    received, sealed = told.pop(SEALER)
    assert sealed == [client for client, counts in told.items() if counts] == counted(tickets, run)
    assert received == len(sealed)


@pytest.mark.parametrize("goal", [1, 2])
def test_a_devices_second_receipt_does_not_count(cloud: Cloud, run: str, goal: int) -> None:
    tickets = cloud.federation.tickets
    client = CLIENTS[0]
    opened = open_round(tickets, run, goal)
    assert contribute(tickets, opened, client)
    with pytest.raises(TransientError, match="changed by another request"):
        tickets.count(opened, client, TicketRow(client=client, kind="device", given_at=0), receipt_of(run, client))
    assert tickets.close(run, run, 1) == 1


def test_a_round_that_opens_again_keeps_its_freed_seats(cloud: Cloud, run: str) -> None:
    tickets = cloud.federation.tickets
    unswept = Opened(open_round(tickets, run, 1), 0, 0, closed=False)
    assert tickets.sweep(unswept, 10.5, lambda _: 2).freed == 2
    assert tickets.sweep(unswept, 11.5, lambda _: 9) == unswept  # the first sweep has won
    tickets.free_seat(unswept.round)
    again = tickets.open(unswept.round)
    assert (again.freed, again.swept_at) == (3, 10.5)


def test_pages_of_tickets_have_each_once(cloud: Cloud, run: str) -> None:
    for client in CLIENTS[:3]:
        cloud.federation.tickets.add_ticket(run, 1, client, TicketRow(client=client, kind="device", given_at=0))
    rows = TableRows(cloud.connection.client("dynamodb"), cloud.federation.outputs.ledger_table)
    first, after = rows.page(row_keys.dynamo_tickets(run, 1), TicketRow, limit=2)
    second, end = rows.page(row_keys.dynamo_tickets(run, 1), TicketRow, limit=2, after=after)
    assert ([row.client for row in first + second], end) == (CLIENTS[:3], None)
