"""An absent device costs one wait, is named, and takes part again when it returns."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Any

import pytest

from edgetrain import keys
from edgetrain.common.p256 import new_key
from edgetrain.contracts import Availability, CheckIn, DeviceRow, InviteDevicesRequest, RunRecord, Ticket
from edgetrain.errors import QuorumNotReached
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.runs.awaited_devices import name_awaited_devices
from edgetrain.server.api.http import Request
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.api.runs.watched_rounds import WatchedRounds
from edgetrain.server.rounds.invite_devices import invite_devices
from edgetrain.server.rounds.participants.base import CollectedUpdates
from edgetrain.server.rounds.participants.devices import Devices
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.storage.rows import TableRows
from tests.helpers.api.contributing import BROWSER
from tests.helpers.fakes.aws import fake_dynamodb
from tests.helpers.fakes.contributions import masked_of, update_of
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, put_program
from tests.helpers.rounds.mixed import Mixed, make_mixed

PLACES = ("north", "south", "west")
ALONE: dict[str, Any] = {"cohort": {"device": 3}, "clients_per_round": 3, "rounds": 4}


@pytest.fixture
def fleet() -> Iterator[Mixed]:
    """Return a federation whose three devices have asked for work."""
    with fake_dynamodb() as dynamodb:
        mixed = make_mixed(dynamodb, "ledger")
        devices = DeviceStore(TableRows(dynamodb, "ledger"))
        mixed.stores = replace(mixed.stores, devices=devices, keeper=Keeper(new_key(), MemoryAnswers()))
        for place in PLACES:
            row = DeviceRow(device=f"d-{place}", name=place, public_key="key", enrolled_at="today")
            devices.add_device(row)
            assert mixed.contributors.ticket(f"d-{place}", "toy") is None
        yield mixed


def trained(ticket: Ticket) -> bytes:
    return update_of(ticket, SPEC.weights) if ticket.masks is None else masked_of(ticket, spec=SPEC)


def play(fleet: Mixed, number: int, *places: str) -> bool:
    """Let these devices train in a round. Return whether it has ended without waiting for its deadline."""
    fleet.select(number)
    request = InviteDevicesRequest(run_id=RUN, round=number, task_token=f"token-{number}")
    invite_devices(fleet.stores, fleet.waiting, request, clock=fleet.clock)
    for ticket in [fleet.ticket(f"d-{place}") for place in places]:
        assert request.task_token not in fleet.waiting.succeeded
        fleet.contributors.contribute(ticket, trained)
    for tile in fleet.seal(number):
        fleet.aggregate(tile, number)
    fleet.close(number)
    fleet.evaluate(number)
    return request.task_token in fleet.waiting.succeeded


@pytest.mark.parametrize("is_masked", [False, True])
def test_only_the_first_round_waits_and_the_device_returns(fleet: Mixed, is_masked: bool) -> None:
    fleet.start(**ALONE, secure_aggregation=is_masked)
    assert not play(fleet, 1, "north", "south")
    assert play(fleet, 2, "north", "south")
    assert play(fleet, 3, "north", "south", "west")  # it returns during the round, which then waits for its update
    assert not play(fleet, 4, "north", "south")  # it was expected again
    assert [fleet.closed(number).missing_devices for number in (1, 2, 3, 4)] == [("west",), ("west",), (), ("west",)]


@pytest.mark.parametrize("quorum", ["min_clients", "min_devices"])
def test_a_missed_quorum_names_the_missing_device(fleet: Mixed, quorum: str) -> None:
    fleet.start(**ALONE, **{quorum: 3})
    with pytest.raises(QuorumNotReached, match=f"{quorum} is 3; device west was missing"):
        play(fleet, 1, "north", "south")


def test_the_console_names_the_missing_device_to_administrators_only(fleet: Mixed) -> None:
    fleet.start(**ALONE)
    play(fleet, 1, "north", "south")
    stores = fleet.stores
    rounds = WatchedRounds(stores.runs, stores.state_table, stores.tickets, stores.sites)
    (named,), (public,) = (rounds.finished(RUN, range(1, 2), admin=admin) for admin in (True, False))
    assert (named.missing_devices, named.missing_names, public.missing_devices) == (1, ("west",), 1)
    assert "west" not in public.model_dump_json()


@pytest.mark.parametrize("is_handwriting", [False, True])
def test_the_rounds_of_enrolled_devices_admit_browsers_only_for_handwriting(fleet: Mixed, is_handwriting: bool) -> None:
    if is_handwriting:
        drawn = SPEC.model_copy(update={"preprocessing": {"background": 0, "ink": 1}})
        put_program(fleet.stores, "drawn", made=drawn)
    fleet.start(**ALONE)
    fleet.select(1)
    request = InviteDevicesRequest(run_id=RUN, round=1, task_token="token")
    invite_devices(fleet.stores, fleet.waiting, request, clock=fleet.clock)
    of_a_browser = Request(
        query=f"task=toy&examples=10&features=task_format_2&browser={BROWSER}", claims={"sub": "ada"}
    )
    assert get_next_task(fleet.contributors.rounds, of_a_browser).status == (200 if is_handwriting else 204)
    assert fleet.contributors.ticket("d-north", "toy") is not None


def mark(fleet: Mixed, place: str) -> None:
    fleet.stores.tickets.check_in("toy", f"d-{place}", lambda row: row.model_copy(update={"is_absent": True}))


@pytest.mark.parametrize(
    ("fields", "absent", "enough"),
    [
        ({}, ["west"], 2),
        ({}, ["west", "south"], 1),
        ({"secure_aggregation": True}, ["west", "south"], None),
        ({"secure_aggregation": True, "min_clients": 3}, ["west"], None),
        ({"min_devices": 3}, ["west"], None),
        ({}, PLACES, None),
        ({"cohort": {"device": 2}, "clients_per_round": 2}, ["west"], None),
        ({"cohort": {"device": 5}, "clients_per_round": 5}, ["west"], 4),
    ],
)
def test_a_round_is_never_shortened_below_its_quorum(fleet: Mixed, fields: dict, absent: list, enough: int) -> None:
    for place in absent:
        mark(fleet, place)
    fleet.begin(**ALONE | fields)
    assert fleet.stores.tickets.opened("toy", RUN).round.enough == enough


def test_a_private_run_names_nobody(fleet: Mixed) -> None:
    fleet.begin(**ALONE)
    run = fleet.record(keys.run_record(RUN), RunRecord)
    private = run.input.model_validate({"task": "toy", **ALONE, "privacy": {"noise_multiplier": 2, "clip_norm": 1}})
    record = partial(Devices.record_missing, stores=fleet.stores, collected=CollectedUpdates(()), now=fleet.now)
    assert record(Devices(run.model_copy(update={"input": private}))) == ()
    assert fleet.stores.tickets.checked_in("toy", "d-west").is_absent
    assert record(Devices(run)) == PLACES


def test_a_slow_device_is_not_absent_but_a_silent_one_is(fleet: Mixed) -> None:
    fleet.begin(**ALONE)
    fleet.ticket("d-west")
    fleet.now += 40
    fleet.ticket("d-south")
    fleet.contributors.contribute(fleet.ticket("d-north"), trained)
    fleet.seal()
    assert fleet.sealed().missing_devices == ("west",)


def test_a_check_in_of_an_earlier_release_has_no_mark() -> None:
    stored = '{"client": "d1", "kind": "device", "availability": {"examples": 1}, "seen_at": 0}'
    row = CheckIn.model_validate_json(stored)
    assert (row.is_absent, row.availability) == (False, Availability(examples=1))
    assert "is_absent" not in row.model_dump()


def test_a_waiting_round_names_who_has_not_come_unless_it_is_private(fleet: Mixed) -> None:
    fleet.begin(**ALONE)
    fleet.ticket("d-south")
    fleet.contributors.contribute(fleet.ticket("d-north"), trained)
    run = fleet.record(keys.run_record(RUN), RunRecord)
    assert name_awaited_devices(fleet.stores, run, fleet.now) == ("west",)
    assert not fleet.stores.tickets.checked_in("toy", "d-west").is_absent
    private = run.input.model_validate({"task": "toy", **ALONE, "privacy": {"noise_multiplier": 2, "clip_norm": 1}})
    assert name_awaited_devices(fleet.stores, run.model_copy(update={"input": private}), fleet.now) == ()
