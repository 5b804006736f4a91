"""A device polls for work at the requested interval."""

import math
import os
from typing import Any

import numpy as np
import pytest

from edgetrain import limits
from edgetrain.clients.device.conditions import Condition
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.machine import Machine
from edgetrain.contracts import Availability
from edgetrain.errors import ApiRefused, ApiUnavailable, DataFileInvalid, DeviceRefused
from tests.helpers.devices.machines import Client, X, Y
from tests.helpers.devices.station import Station
from tests.helpers.fakes.rounds import refusal

AWAY = ApiUnavailable("nothing answers")


@pytest.fixture
def station(client: Client) -> Station:
    return Station(client)


def test_it_waits_slightly_longer_than_requested(station: Station):
    station.client.cloud.idle = {"retry-after": "40"}
    station.run()
    assert station.slept == [50.0] * 4
    assert station.messages == ["waiting for work: no round of toy needs this device at the moment"], (
        "once, and not each time"
    )
    assert station.client.cloud.queries[0].items() >= {"task": "toy", "examples": "9"}.items()


@pytest.mark.parametrize(
    ("reason", "message"),
    [("power", "battery"), ("network", "metered"), ("idle", "is in use"), ("program", "check the name")],
)
def test_it_reports_the_reason_for_waiting(station: Station, reason: str, message: str):
    station.client.cloud.idle = {"retry-after": "10", "x-waits-for": reason}
    station.run()
    (sentence,) = station.messages
    assert message in sentence


def test_it_ends_after_as_many_rounds_as_were_wanted(station: Station):
    participant = station.start()
    for number in (1, 2):
        station.client.cloud.open_round(number)
        participant.run(rounds=1)
    assert [(done.round, done.state) for done in station.contributions] == [(1, "counted"), (2, "counted")]
    assert station.slept == []


def test_a_late_update_is_reported_and_the_next_round_follows(station: Station):
    station.client.cloud.open_round()
    station.client.cloud.faults["POST updates"] = [refusal(409, "update_late", "the round is over")]
    station.start().run(rounds=2)
    assert [done.state for done in station.contributions] == ["late", "counted"]


def test_work_that_came_to_nothing_is_not_done_again(station: Station):
    station.client.program.noise = float("nan")
    ticket = station.client.cloud.open_round()
    station.run()
    assert [done.state for done in station.contributions] == ["refused"]
    assert station.client.program.calls == 1
    assert station.slept == [ticket.heartbeat_seconds * 1.25] * 4


def test_a_suspended_client_asks_less_and_less_often_until_it_is_restored(station: Station):
    aside = refusal(403, "client_set_aside", "client porch was set aside")
    station.client.cloud.faults["GET next"] = [aside] * 3
    station.most = 12
    station.client.cloud.open_round()
    station.start().run(rounds=1)
    assert station.slept == [2, 4, 8]
    (sentence,) = station.messages
    assert "client porch was set aside" in sentence
    assert [done.state for done in station.contributions] == ["counted"]


def test_a_network_that_is_away_is_no_end(station: Station):
    station.client.cloud.faults["GET next"] = [AWAY, AWAY, None, AWAY]
    station.run()
    assert station.slept == [2, 4, 37.5, 2], "an answer in between begins anew"


@pytest.mark.parametrize(
    ("answer", "error"),
    [(refusal(403, "client_set_aside"), ApiRefused), (AWAY, ApiUnavailable), (refusal(500, "x"), ApiUnavailable)],
)
def test_a_single_request_reports_why_there_is_no_work(station: Station, answer: Any, error: type[Exception]):
    station.client.cloud.faults["GET next"] = [answer]
    with pytest.raises(error):
        station.start().once()


def test_a_single_request_of_a_revoked_device_reports_that(station: Station):
    (row,) = station.client.cloud.devices.devices()
    station.client.cloud.devices.revoke(row.device, "2026-01-01")
    with pytest.raises(DeviceRefused):
        station.start().once()


def test_a_single_request_does_at_most_one_round(station: Station):
    station.start().once()
    assert station.contributions == []
    station.client.cloud.open_round()
    station.start().once()
    assert [done.state for done in station.contributions] == ["counted"]
    assert station.slept == []


def test_a_busy_machine_does_not_even_ask(station: Station):
    station.machine = Machine(load=lambda: (1e6,))
    station.only_when = (Condition.IDLE,)
    station.run()
    assert station.client.cloud.queries == []
    assert station.slept == [limits.DEVICE_POLL_SECONDS * 1.25] * 4
    assert station.messages == ["training is paused: this machine is not idle"]


@pytest.mark.parametrize(("others", "lacking"), [(3.9, None), (4.1, Condition.IDLE)])
def test_its_own_threads_are_not_load(monkeypatch: pytest.MonkeyPatch, others: float, lacking: Condition | None):
    """It has kept four cores busy for ten minutes, and then rests for one."""
    monkeypatch.setattr(os, "cpu_count", lambda: 4)
    times = (os.times_result((busy, 0, 0, 0, at)) for busy, at in [(0, 0), (2400, 600), (2400, 660)])
    loads = ((others + own,) for own in (4, 4 / math.e))
    machine = Machine(load=loads.__next__, times=times.__next__)
    assert [machine.lacks([Condition.IDLE], machine.availability(1)) for _ in range(2)] == [lacking] * 2


def test_new_examples_count_from_the_next_question_on(station: Station):
    participant = station.start()
    participant.once()
    station.client.put(c=(X, Y))
    participant.once()
    (station.client.folder / "data" / "c.npz").write_bytes(b"torn")
    participant.once()
    participant.once()
    assert [asked["examples"] for asked in station.client.cloud.queries] == ["9", "18", "18", "18"]
    torn = [sentence for sentence in station.messages if "c.npz cannot be read" in sentence]
    assert len(torn) == 1
    assert torn[0].endswith("training continues with the previous data")


# --- the machine


def supply(folder: Any, name: str, **files: str) -> None:
    (folder / name).mkdir()
    for file, text in files.items():
        (folder / name / file).write_text(f"{text}\n")


@pytest.mark.parametrize(
    ("status", "charging"), [("Charging", True), ("Full", True), ("Discharging", False), ("Unknown", None)]
)
def test_what_a_battery_tells(tmp_path: Any, status: str, charging: bool | None):
    supply(tmp_path, "BAT0", type="Battery", capacity="42", status=status)
    supply(tmp_path, "AC", type="Mains", online="1")
    supply(tmp_path, "hid-mouse", type="Battery", scope="Device", capacity="3", status="Discharging")
    machine = Machine(tmp_path)
    assert machine.availability(5) == Availability(examples=5, battery=0.42, charging=charging)
    lacking = machine.lacks({Condition.CHARGING}, machine.availability(5))
    assert lacking == (Condition.CHARGING if charging is False else None)


@pytest.mark.parametrize(
    ("report", "known"),
    [
        (
            "Now drawing from 'Battery Power'\n -InternalBattery-0 (id=4653155)\t42%; discharging; 3:10 remaining",
            (0.42, False),
        ),
        ("Now drawing from 'AC Power'\n -InternalBattery-0 (id=4653155)\t80%; AC attached; not charging", (0.8, True)),
        ("Now drawing from 'AC Power'", (None, None)),
    ],
)
def test_what_a_mac_reports(monkeypatch: pytest.MonkeyPatch, report: str, known: tuple[Any, Any]):
    monkeypatch.setattr("sys.platform", "darwin")
    monkeypatch.setattr("edgetrain.clients.device.machine.POWER_REPORT", ("echo", report))
    availability = Machine().availability(5)
    assert (availability.battery, availability.charging) == known


def test_a_machine_without_a_battery_reports_none(tmp_path: Any):
    machine = Machine(tmp_path / "none")
    assert machine.availability(5) == Availability(examples=5)
    assert machine.lacks({Condition.CHARGING}, machine.availability(5)) is None


# --- the folder of examples


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ({}, "has no data: expected tables, .npz files, images with boxes"),
        ({"a": {"x": X}}, "a.npz has the arrays x: expected x and y"),
        ({"a": {"x": X, "y": Y[1:]}}, "a.npz: 9 samples in x, 8 labels in y"),
        ({"a": {"x": X, "y": Y + np.float32(np.nan)}}, "a.npz, sample 0: y is nan: expected a label"),
        ({"a": {"x": X * np.float32(np.nan), "y": Y}}, "a.npz, sample 0: number 0 is nan: expected a finite number"),
        ({"a": {"x": X, "y": Y}, "b": {"x": X[:, :2], "y": Y}}, "b.npz, sample 0 has 2 numbers: expected 3"),
    ],
)
def test_bad_examples_are_found_before_anything_is_sent(tmp_path: Any, files: dict[str, Any], message: str):
    for name, arrays in files.items():
        np.savez(tmp_path / f"{name}.npz", **arrays)
    with pytest.raises(DataFileInvalid) as caught:
        DataFolder(tmp_path, print)
    assert message in str(caught.value)
