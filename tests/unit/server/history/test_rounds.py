"""Read the rounds of a run."""

import threading

import pytest

from edgetrain import keys
from edgetrain.contracts import Receipt, Refusal, TicketRow
from edgetrain.server.history.rounds import ROUNDS_AT_ONCE, RunHistory, read_rounds
from tests.helpers.fakes.federation import DIGEST, PlayedRun, memory_federation


@pytest.fixture
def run():
    federation = memory_federation()
    return PlayedRun.begin(federation, federation.executions.start("run", "{}"), {"task": "digits", "rounds": 40})


@pytest.fixture
def history(run):
    return RunHistory(run.federation.runs, run.federation.state_table, run.federation.tickets)


def ticket(client, *, sent=False, refused=False):
    of = {"run_id": "run", "round": 1, "client": client, "kind": "device"}
    receipt = Receipt(**of, key="k", version_id="0", sha256=DIGEST, size=1, num_examples=10) if sent else None
    refusal = Refusal(**of, error="UpdateNotFinite", message="no") if refused else None
    return TicketRow(client=client, kind="device", given_at=1000.0, receipt=receipt, refusal=refusal)


def test_a_round_in_progress_has_its_functions_and_its_devices(run, history):
    assert history.in_progress("run", 1) is None
    run.cohort(1, 4)
    run.receipt(1, "client-000")
    run.refuse(1, "client-000")  # in another attempt; its update counts
    run.refuse(1, "client-001")
    devices = [ticket("waits"), ticket("sent", sent=True), ticket("wrong", refused=True)]
    run.federation.tickets.rows["run", 1] = {device.client: device for device in devices}
    live = history.in_progress("run", 1)
    assert (live.number, live.functions, len(live.tickets), live.started_at) == (1, 4, 3, 1000.0)
    assert [receipt.client for receipt in live.receipts] == ["client-000", "sent"]
    assert [refusal.client for refusal in live.refused] == ["client-001", "wrong"]
    assert history.in_progress("run", 1, devices=False).tickets == ()


def test_the_clients_of_a_round_are_read_once(run, history):
    run.cohort(1)
    drawn = history.drawn("run", 1)
    del run.federation.runs.objects[keys.cohort("run", 1)]
    assert history.drawn("run", 1) is drawn
    assert history.in_progress("run", 1).functions == len(drawn.clients)


def test_rounds_come_in_order_until_one_is_not_there(run):
    last = ROUNDS_AT_ONCE + 3
    second = threading.Event()

    def read(number):
        if number == 1:  # wait for another read, so that they must be concurrent
            assert second.wait(60)
        second.set()
        return number if number <= last else None

    assert list(read_rounds(40, read)) == list(range(1, last + 1))
    assert list(read_rounds(40, lambda number: number)) == list(range(1, 41)), "as many as were asked for"
