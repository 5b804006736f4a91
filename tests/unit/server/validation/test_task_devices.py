"""A task without imported data trains on its devices, by every entrance."""

import time
from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError

from edgetrain import keys
from edgetrain.contracts import Availability, CheckIn, DeviceRow, RunRecord, StartRunRequest
from edgetrain.errors import DataNotFound, InvalidRunInput, RunInputDiffers
from edgetrain.runs.inputs import compose
from edgetrain.runs.task_devices import use_task_devices
from edgetrain.server.rounds.start_run import start_run
from edgetrain.server.state.fleet.removals import revoke_device
from edgetrain.server.validation.inputs import parse_input
from tests.helpers.api.console import Console
from tests.helpers.fakes.federation import ARN
from tests.helpers.fakes.stores import memory_stores
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program
from tests.helpers.rounds.planning import deployed


def ask_for_work(console: Console, device: str, task: str = "toy") -> None:
    row = CheckIn(client=device, kind="device", availability=Availability(examples=9), seen_at=time.time())
    console.tickets.check_in(task, device, lambda _: row)


@pytest.fixture
def console() -> Console:
    """Return a deployment without an import.

    Two devices train its task, one is suspended, and one trains another task.
    """
    made = Console(memory_stores())
    made.stores = replace(made.stores, devices=made.cloud.devices, tickets=made.tickets)
    made.world = Federation(made.stores)
    put_program(made.stores)
    for name, task in {"north": "toy", "south": "toy", "west": "toy", "east": "other"}.items():
        made.add_device(name, name)
        ask_for_work(made, name, task)
    made.cloud.devices.suspend("west", "today")
    return made


def start(console: Console, **given: object) -> RunRecord:
    request = StartRunRequest(input={"task": "toy", **given}, execution_name=RUN, execution_arn=ARN)
    start_run(console.stores, request)
    return console.world.record(keys.run_record(RUN), RunRecord)


@pytest.mark.parametrize(("given", "devices"), [({}, 2), ({"clients_per_round": 5}, 5), ({"cohort": {"device": 1}}, 1)])
def test_a_run_gets_the_devices_that_may_train(console: Console, given: dict, devices: int) -> None:
    run = start(console, **given).input
    assert (run.devices, run.functions, run.clients_per_round) == (devices, 0, devices)
    assert console.ask("POST", "/plans", {"task": "toy", **given}).json["clients_per_round"] == devices


@pytest.mark.parametrize("given", [{"min_devices": 2}, {"device_goal": 2}, {"device_metrics": True}])
def test_settings_for_devices_need_no_number_of_devices(console: Console, given: dict, monkeypatch) -> None:
    monkeypatch.setattr("edgetrain.server.state.fleet.default_devices.USUAL_DEVICES", 1)
    devices = 1 if "device_metrics" in given else 2
    federation = replace(deployed(console.world), devices=console.cloud.devices, enrolled=list)
    session = SimpleNamespace(federation=federation, reporter=SimpleNamespace(note=print))
    assert use_task_devices(session, compose("toy", {}, given)).input["cohort"] == {"device": devices}
    assert start(console, **given).input.devices == devices


def test_min_devices_is_refused_if_the_task_has_fewer_or_trains_on_its_import(console: Console) -> None:
    with pytest.raises(InvalidRunInput, match=r"min_devices: expected at most .* \(2\)"):
        start(console, min_devices=3)
    put_data(console.stores, clients=10)
    with pytest.raises(InvalidRunInput, match=r"min_devices: expected at most .* \(0\)"):
        start(console, min_devices=1)


def test_the_same_input_resumes_a_run_although_the_fleet_has_grown(console: Console) -> None:
    start(console)
    ask_for_work(console, "east")
    assert start(console).input.devices == 2
    with pytest.raises(RunInputDiffers):
        start(console, cohort={"device": 3})


def test_imported_data_keep_their_meaning(console: Console) -> None:
    put_data(console.stores, clients=10)
    run = start(console).input
    assert (run.devices, run.functions) == (0, 10)


def test_a_suspended_fleet_is_not_told_to_import(console: Console) -> None:
    for name in ("north", "south"):
        console.cloud.devices.suspend(name, "today")
    with pytest.raises(DataNotFound, match="are all suspended") as refused:
        start(console)
    assert "import" not in str(refused.value)


def test_the_form_learns_the_devices_and_whether_a_run_is_masked(console: Console) -> None:
    (task,) = console.ask("GET", "/plans/options").json["tasks"]
    assert (task["devices"], task["devices_per_round"]) == (2, 2)
    assert console.ask("POST", "/plans", {"task": "toy"}).json["is_masked"] is False
    assert (
        "no mask keeper" in console.ask("POST", "/plans", {"task": "toy", "secure_aggregation": True}).json["refusal"]
    )


def test_a_caller_who_may_not_read_devices_leaves_them_to_the_first_step(console: Console) -> None:
    def refuse() -> list[DeviceRow]:
        raise ClientError({"Error": {"Code": "AccessDeniedException"}}, "Query")

    session = SimpleNamespace(federation=replace(deployed(console.world), enrolled=refuse))
    assert use_task_devices(session, compose("toy", {})).input == {"task": "toy"}


def test_a_command_waits_for_a_device_that_has_just_enrolled(console: Console) -> None:
    devices = console.cloud.devices
    notes = []
    devices.add_device(DeviceRow(device="new", name="new", public_key="key", enrolled_at=datetime.now(UTC).isoformat()))

    def note(sentence: str) -> None:
        notes.append(sentence)
        ask_for_work(console, "new")

    federation = replace(deployed(console.world), devices=devices, tickets=console.tickets, enrolled=devices.devices)
    session = SimpleNamespace(federation=federation, reporter=SimpleNamespace(note=note), poll_interval=0)
    assert use_task_devices(session, compose("toy", {})).input == {"task": "toy", "cohort": {"device": 3}}
    assert notes[0] == "Waiting for 1 new device to ask for work."


def test_a_revoked_fleet_is_called_revoked(console: Console) -> None:
    for name in ("north", "south", "west"):
        revoke_device(console.cloud.devices, console.cloud.devices.device(name), time.time())
    with pytest.raises(DataNotFound, match="task 'toy' are revoked: enrol devices with"):
        start(console)
    assert not console.cloud.devices.task_devices.has_revoked_trainers("other")


@pytest.mark.parametrize("name", ["min_devices", "device_goal"])
def test_a_quorum_beyond_any_round_is_refused_by_its_name(name):
    with pytest.raises(InvalidRunInput, match=name):
        parse_input({"task": "fleet", name: 10**30})
