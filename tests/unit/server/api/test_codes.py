"""Only the newest code of a name is valid, and a removal cancels it: by the API and by the commands."""

import hashlib
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.clients.device.enrolling import enrol_key
from edgetrain.common.p256 import new_key, public_pem
from edgetrain.contracts import EnrolmentRow, InvitedSite
from edgetrain.errors import ApiRefused, DeviceNotFound, UsageError
from edgetrain.federated.fleet.codes import new_code, secret_of
from edgetrain.operating.fleet import devices as commands
from edgetrain.server.api.http import utc
from edgetrain.server.state.fleet.enrolling import enrol
from edgetrain.storage.rows import TableRows
from tests.helpers.api.console import Console
from tests.helpers.api.every_route import join
from tests.helpers.fakes.devices import API
from tests.helpers.fakes.migration import migrate

KINDS = pytest.mark.parametrize("kind", ["devices", "sites"])


@pytest.fixture
def console() -> Console:
    return Console()


def code_of(console: Console, kind: str, name: str = "north") -> str:
    body = {"name": name} | ({"tasks": ["toy"], "account": None} if kind == "sites" else {})
    return str(console.ask("POST", f"/{kind}", body).json["code"])


def earlier_code(console: Console, kind: str) -> str:
    """Store a code as releases before 0.4 did, and migrate the table."""
    code = store_single_row(console, kind)
    migrate(console.cloud.table)
    return code


def store_single_row(console: Console, kind: str) -> str:
    cloud = console.cloud
    is_site = kind == "sites"
    code = new_code(cloud.publisher.public_key())
    valid = timedelta(days=limits.INVITATION_DAYS) if is_site else timedelta(seconds=limits.ENROLMENT_SECONDS)
    row = EnrolmentRow(
        name="north",
        expires_at=(cloud.clock() + valid).timestamp(),
        audience=cloud.publisher.key_id,
        publisher_key=public_pem(cloud.publisher.public_key()),
        site=InvitedSite(account=None, tasks=("toy",)) if is_site else None,
    )
    digest = hashlib.sha256(secret_of(code).encode()).hexdigest()
    TableRows(cloud.table, "table").add(row_keys.DYNAMO_ENROLMENTS, digest, row)
    return code


def refusal(console: Console, code: str) -> str:
    with pytest.raises(ApiRefused) as refused:
        join(console, code)
    return str(refused.value)


def before_the_next_device_is_added(console: Console, work: Callable[[], None]) -> None:
    """Do something between the use of a code and the write of its device's row."""
    devices = console.cloud.devices

    def add(row: Any) -> bool:
        del devices.add_device
        work()
        return devices.add_device(row)

    devices.add_device = add


@KINDS
@pytest.mark.parametrize("older", [code_of, earlier_code])
def test_a_new_code_cancels_the_older_ones_of_its_name_only(console: Console, kind: str, older) -> None:
    other_kind = "sites" if kind == "devices" else "devices"
    lost = older(console, kind)
    others = [code_of(console, kind, "south"), code_of(console, other_kind)]
    newest = code_of(console, kind)
    assert "was cancelled" in refusal(console, lost)
    assert len({join(console, code) for code in (newest, *others)}) == 3


@KINDS
def test_a_slow_clock_revives_no_code(console: Console, kind: str) -> None:
    lost = code_of(console, kind)
    console.cloud.now -= 60
    newest = code_of(console, kind)
    assert "was cancelled" in refusal(console, lost)
    join(console, newest)


@KINDS
def test_of_two_stored_codes_only_the_newer_counts(console: Console, kind: str) -> None:
    first = store_single_row(console, kind)
    console.cloud.now += 1
    second = earlier_code(console, kind)
    assert "was cancelled" in refusal(console, first)
    join(console, second)


def test_a_code_that_is_created_while_a_device_enrols_gives_its_name_to_no_other(console: Console) -> None:
    first = code_of(console, "devices")
    seen = []

    def meanwhile() -> None:
        seen.append(code_of(console, "devices"))
        seen.append(refusal(console, seen[0]))

    before_the_next_device_is_added(console, meanwhile)
    device = join(console, first)
    assert "another device is enrolling as north" in seen[1]
    assert "another device has enrolled as north" in refusal(console, seen[0])
    assert [row.device for row in console.cloud.devices.devices()] == [device]


def test_an_enrolment_that_broke_off_does_not_keep_the_name(console: Console) -> None:
    def crash() -> None:
        raise SystemExit

    before_the_next_device_is_added(console, crash)
    with pytest.raises(SystemExit):
        join(console, code_of(console, "devices"))
    console.cloud.now += limits.API_FUNCTION_SECONDS + 1
    join(console, code_of(console, "devices"))


@KINDS
def test_a_removal_cancels_spare_codes_and_the_name_can_be_used_again(console: Console, kind: str) -> None:
    spare = earlier_code(console, kind)
    member = console.add_site("north").name if kind == "sites" else console.add_device("north", "id").device
    assert console.ask("POST", f"/{kind}/{member}/revoke", {"confirm": "north"}).status == 200
    assert "was cancelled" in refusal(console, spare)
    join(console, code_of(console, kind))


def test_an_invitation_does_not_outlive_a_removal_by_an_earlier_version(console: Console) -> None:
    spare = store_single_row(console, "sites")
    site = console.add_site("north")
    console.cloud.now += 1
    console.sites.change_site("north", lambda _: site.model_copy(update={"left_at": utc(console.cloud.now)}))
    migrate(console.cloud.table)
    assert "was cancelled" in refusal(console, spare)


def test_repeating_a_revocation_keeps_the_code_of_the_next_device(console: Console) -> None:
    path = f"/devices/{join(console, code_of(console, 'devices'))}/revoke"
    console.ask("POST", path, {"confirm": "north"})
    code = code_of(console, "devices")
    console.ask("POST", path, {"confirm": "north"})
    join(console, code)


@pytest.mark.parametrize("made", [code_of, earlier_code])
def test_the_command_cancels_the_code_of_a_device_that_has_not_enrolled(console: Console, made) -> None:
    cloud = console.cloud
    code = made(console, "devices")
    assert commands.revoke(cloud.devices, "north", cloud.clock()).devices == ()
    assert "was cancelled" in refusal(console, code)
    with pytest.raises(DeviceNotFound):
        commands.revoke(cloud.devices, "north", cloud.clock())


def make_fleet_code(console: Console, count: int, name: str = "pump") -> str:
    cloud = console.cloud
    return enrol(cloud.devices, cloud.publisher, name, API, cloud.clock(), count).code


def test_a_fleets_code_enrols_its_count_of_devices_and_each_may_repeat_that(console: Console) -> None:
    code = make_fleet_code(console, 2)
    first = new_key()
    second = new_key()
    enrolled = [enrol_key(console.cloud, API, code, key) for key in (first, first, second, first, second)]
    assert len({one.name for one in enrolled}) == 2
    assert all(one.name == f"pump-{one.device[:8]}" for one in enrolled)
    assert "already used" in refusal(console, code)
    revoked = commands.revoke(console.cloud.devices, enrolled[0].name, console.cloud.clock())
    assert revoked.devices == (enrolled[0].device,)
    assert "already used" in refusal(console, code)


def test_a_fleets_code_ends_by_a_newer_one_a_revocation_or_time(console: Console) -> None:
    cloud = console.cloud
    older = make_fleet_code(console, 3)
    code = make_fleet_code(console, 3)
    assert "cancelled" in refusal(console, older)
    member = join(console, code)
    commands.revoke(cloud.devices, "pump", cloud.clock())
    assert "cancelled" in refusal(console, code)
    assert cloud.devices.device(member).revoked_at is None
    code = make_fleet_code(console, 3)
    cloud.now += limits.ENROLMENT_SECONDS
    assert "expired" in refusal(console, code)


@pytest.mark.parametrize(
    ("count", "name", "remedy"), [(0, "a", "1 to 1,000"), (1001, "a", "1 to 1,000"), (2, "a" * 56, "a shorter one")]
)
def test_an_impossible_fleet_gets_no_code(console: Console, count: int, name: str, remedy: str) -> None:
    with pytest.raises(UsageError, match=remedy):
        make_fleet_code(console, count, name)
