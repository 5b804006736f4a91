"""Devices are renamed, and fleets are changed as one: by the API and by the commands' functions."""

from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import Availability, CheckIn, DeviceReport, ReportRow
from edgetrain.errors import ApiRefused, DeviceNotFound, NameTaken, UsageError
from edgetrain.migrations.deployment.device_indexes import index_names
from edgetrain.operating.fleet import devices as commands
from edgetrain.operating.fleet import participants, whole_fleets
from edgetrain.server.api.http import utc
from tests.helpers.api.console import JOINED, Console
from tests.helpers.api.every_route import join
from tests.helpers.fakes.migration import make_stores

REPORT = DeviceReport(task="toy", version=2, pictures=5, errors=0, queued=0, dropped=0, software="0.9")
Change = Callable[[Console, str, str], None]


@pytest.fixture
def console(monkeypatch: pytest.MonkeyPatch) -> Console:
    monkeypatch.setattr(limits, "FLEET_CHANGED_DEVICES", 2)
    return Console()


def code_of(console: Console, name: str, count: int | None = None) -> str:
    return str(console.ask("POST", "/devices", {"name": name, "count": count}).json["code"])


def by_api(console: Console, change: str, fleet: str) -> None:
    following = ""
    body = {"confirm": fleet} if change == "revoke" else None
    while following is not None:
        page = console.ask("POST", f"/fleets/{fleet}/{change}{following}", body).json
        following = page["next"] and f"?next={page['next']}"


def by_command(console: Console, change: str, fleet: str) -> None:
    cloud = console.cloud
    if change == "resume":
        whole_fleets.restore_fleet(console.tickets, cloud.devices, ["toy"], fleet)
    else:
        getattr(whole_fleets, f"{change}_fleet")(cloud.devices, fleet, cloud.clock())


def list_states(console: Console) -> dict[str, str]:
    return {one["device"]: one["state"] for one in console.ask("GET", "/devices").json["devices"]}


def store_as_earlier(console: Console, name: str, device: str) -> str:
    """Store a device's row as release 0.7 did, without an entry in the index of fleets, and migrate it."""
    body = f'{{"device":"{device}","name":"{name}","public_key":"key","enrolled_at":"{JOINED}","revoked_at":null}}'
    console.cloud.table.put_item(Item={"PK": {"S": "DEVICES"}, "SK": {"S": device}, "body": {"S": body}})
    list(index_names(make_stores(console.cloud.table), None))
    return device


def refusal(console: Console, code: str) -> str:
    with pytest.raises(ApiRefused) as refused:
        join(console, code)
    return str(refused.value)


def rename(console: Console, device: str, name: str) -> Any:
    return console.ask("POST", f"/devices/{device}/rename", {"name": name})


# --- whole fleets


@pytest.mark.parametrize("change", [by_api, by_command])
@pytest.mark.parametrize(("what", "state"), [("suspend", "suspended"), ("revoke", "revoked")])
def test_a_change_reaches_all_of_a_fleet_and_nobody_else(
    console: Console, change: Change, what: str, state: str
) -> None:
    members = [store_as_earlier(console, "pump-0a0a0a0a", "0a" * 16), join(console, code_of(console, "pump", 1))]
    code = code_of(console, "pump", 9)
    members += [join(console, code) for _ in range(3)]
    others = [join(console, code_of(console, *one)) for one in (("pump-north", 2), ("pump-12345678",), ("fan",))]
    assert rename(console, members[2], "cellar").json["fleet"] == "pump"
    assert rename(console, others[2], f"pump-{others[2][:8]}").json["fleet"] is None
    change(console, what, "pump")
    assert list_states(console) == dict.fromkeys(members, state) | dict.fromkeys(others, "enrolled")
    assert "was cancelled" in refusal(console, code)


@pytest.mark.parametrize("change", [by_api, by_command])
def test_restoring_a_fleet_lifts_both_kinds_of_suspension_but_no_revocation(console: Console, change: Change) -> None:
    code = code_of(console, "pump", 3)
    cloud = console.cloud
    gone, refused, other = (join(console, code) for _ in range(3))
    row = CheckIn(client=refused, kind="device", availability=Availability(examples=9), seen_at=60, set_aside_at=JOINED)
    console.tickets.check_in("toy", refused, lambda _: row)
    change(console, "suspend", "pump")
    commands.revoke(cloud.devices, gone, cloud.clock())
    change(console, "resume", "pump")
    assert list_states(console) == {gone: "revoked", refused: "enrolled", other: "enrolled"}
    assert console.tickets.checked_in("toy", refused).set_aside_at is None


def test_a_request_reads_only_one_page_of_a_fleet(console: Console) -> None:
    for number in range(200):
        store_as_earlier(console, f"{'pump' if number % 2 else 'fan'}-{number:08x}", f"{number:08x}ff")
    console.cloud.table.reads.clear()
    assert console.ask("POST", "/fleets/pump/suspend").json["devices"] == 2
    assert Counter(console.cloud.table.reads).total() < 12
    page = console.ask("GET", "/devices?fleet=pump&limit=2&next=00000003ff").json
    assert ([one["name"] for one in page["devices"]], page["next"]) == (
        ["pump-00000005", "pump-00000007"],
        "00000007ff",
    )


def test_a_device_that_enrols_while_its_fleet_is_revoked_does_not_stay(console: Console) -> None:
    code = code_of(console, "pump", 2)
    devices = console.cloud.devices

    def add(row: Any) -> bool:
        del devices.add_device
        by_api(console, "revoke", "pump")
        return devices.add_device(row)

    devices.add_device = add
    assert "was cancelled" in refusal(console, code)
    assert list(list_states(console).values()) == ["revoked"]


def test_revoking_a_fleet_needs_its_name(console: Console) -> None:
    device = join(console, code_of(console, "pump", 2))
    assert console.ask("POST", "/fleets/pump/revoke", {"confirm": "pumps"}).error == "not_confirmed"
    assert list_states(console) == {device: "enrolled"}


def test_a_fleets_name_without_the_option_gets_advice(console: Console) -> None:
    cloud = console.cloud
    join(console, code_of(console, "pump", 1))
    for command in (commands.suspend, commands.revoke):
        with pytest.raises(DeviceNotFound, match="pump is a fleet"):
            command(cloud.devices, "pump", cloud.clock())
    with pytest.raises(DeviceNotFound, match="pump is a fleet"):
        participants.restore(console.tickets, cloud.devices, ["toy"], "pump")
    with pytest.raises(DeviceNotFound, match="fleet named 'pumps'"):
        by_command(console, "revoke", "pumps")


@pytest.mark.parametrize("name", [None, "cellar"])
def test_a_revoked_device_cannot_return_with_its_fleets_code(console: Console, name: str | None) -> None:
    code = code_of(console, "pump", 3)
    cloud = console.cloud
    stolen = join(console, code)
    other = join(console, code)
    if name is not None:
        rename(console, stolen, name)
    assert commands.revoke(cloud.devices, stolen, cloud.clock()).fleet == "pump"
    assert "was cancelled" in refusal(console, code)
    later = join(console, code_of(console, "pump", 1))
    assert list_states(console) == {stolen: "revoked", other: "enrolled", later: "enrolled"}


def test_a_tasks_devices_are_listed_until_they_are_revoked_and_then_have_no_health(console: Console) -> None:
    code = code_of(console, "pump", 3)
    cloud = console.cloud
    *reporting, other = (join(console, code) for _ in range(3))
    for device, task in ((reporting[0], "toy"), (reporting[1], "toy"), (other, "fans")):
        report = REPORT.model_copy(update={"task": task})
        cloud.devices.put_report(ReportRow(device=device, report=report, reported_at=utc(cloud.now, "seconds")))

    def list_of_task() -> list[str]:
        return [one["device"] for one in console.ask("GET", "/devices?task=toy").json["devices"]]

    def list_health() -> set[str]:
        in_api = {one["models"][0]["health"] for one in console.ask("GET", "/devices").json["devices"]}
        return in_api | {one.tasks[0].health for one in commands.list_devices(cloud.devices, cloud.clock()).devices}

    assert (list_of_task(), list_health()) == (sorted(reporting), {"healthy"})
    by_api(console, "revoke", "pump")
    assert (list_of_task(), list_health()) == ([], {"revoked"})
    assert not cloud.table.rows[row_keys.dynamo_reporters("toy")]
    assert console.ask("GET", "/devices?task=toy&fleet=pump").error == "parameter_invalid"


# --- names


def test_a_renamed_device_is_found_by_its_new_name_and_frees_the_old_one(console: Console) -> None:
    cloud = console.cloud
    device = join(console, code_of(console, "porch"))
    commands.rename(cloud.devices, "porch", "garden", cloud.clock())
    page = console.ask("GET", "/devices?limit=1").json
    assert ([(one["name"], one["device"]) for one in page["devices"]], page["next"]) == ([("garden", device)], None)
    successor = join(console, code_of(console, "porch"))
    commands.suspend(cloud.devices, "garden", cloud.clock())
    assert list_states(console) == {device: "suspended", successor: "enrolled"}


def test_no_two_devices_get_one_name(console: Console) -> None:
    cloud = console.cloud
    waiting = code_of(console, "cellar")
    first, second = (join(console, code_of(console, name)) for name in ("porch", "garden"))
    assert [rename(console, first, name).error for name in ("garden", second)] == ["name_taken"] * 2
    assert rename(console, first, "porch").status == 200
    assert rename(console, first, "<b>").error == "body_invalid"
    with pytest.raises(UsageError, match="the name is"):
        commands.rename(cloud.devices, "porch", "a b", cloud.clock())

    def meanwhile(device: str, name: str, seen: Any) -> Any:
        del cloud.devices.rename
        with pytest.raises(NameTaken, match="try again in a minute"):
            commands.rename(cloud.devices, second, name, cloud.clock())
        return cloud.devices.rename(device, name, seen)

    cloud.devices.rename = meanwhile
    assert rename(console, first, "cellar").json["name"] == "cellar"
    assert "another device has enrolled as cellar" in refusal(console, waiting)
    commands.revoke(cloud.devices, "cellar", cloud.clock())
    assert rename(console, first, "attic").error == "revoked"
    assert rename(console, second, "cellar").json["name"] == "cellar"


def test_the_name_of_a_migrated_device_is_taken(console: Console) -> None:
    device, *_ = (store_as_earlier(console, name, name[0] * 20) for name in ("ash", "birch", "cedar"))

    def ask(name: str) -> list[int]:
        return [console.ask("POST", path, {"name": name}).status for path in ("/devices", f"/devices/{device}/rename")]

    assert ask("birch") == [409, 409]
