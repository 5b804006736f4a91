"""Operators list, invite, suspend and revoke devices and sites."""

from collections import Counter
from types import SimpleNamespace

import pytest

from edgetrain.aws import row_keys
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.enrolling import enrol_key
from edgetrain.clients.device.queue import Sighting
from edgetrain.common.p256 import new_key
from edgetrain.contracts import (
    Availability,
    CheckIn,
    DeviceReport,
    DeviceRow,
    Invitation,
    ReportRow,
    SiteJob,
    SiteOutcome,
    SiteResult,
    SiteTerms,
)
from edgetrain.errors import (
    ApiRefused,
    DeviceRefused,
    InvalidRunInput,
    RequestRefused,
    SiteInvalid,
    TransientError,
    UsageError,
)
from edgetrain.operating.fleet import devices as commands
from edgetrain.operating.fleet.participants import restore
from edgetrain.operating.sites.asking import choose_sites
from edgetrain.server.api.devices.get_site_work import get_site_work
from edgetrain.server.api.http import Request
from edgetrain.server.api.rounds.contributions import sender_of
from edgetrain.server.state.fleet.site_work import hand_out
from edgetrain.storage.rows import row_item
from tests.helpers.api.console import JOINED, Console
from tests.helpers.fakes.devices import API
from tests.helpers.fakes.images import jpeg
from tests.helpers.fakes.migration import migrate

REPORT = DeviceReport(task="objects", version=2, pictures=5, errors=0, queued=0, dropped=0, software="0.9")
LARGE = 100_000


@pytest.fixture
def console() -> Console:
    return Console()


def names(console: Console, query: str = "", of: str = "devices") -> list[str]:
    """Return the names on all pages."""
    found = []
    following = ""
    while following is not None:
        page = console.ask("GET", f"/{of}?{query}{following}").json
        found += [entry["name"] for entry in page[of]]
        following = page["next"] and f"&next={page['next']}"
    return found


def enrol(console: Console, name: str) -> tuple[str, DeviceApi]:
    """Enrol a device with a code from the API. Return its id, and its own side of the API."""
    made = console.ask("POST", "/devices", {"name": name}).json
    key = new_key()
    identity = enrol_key(console.cloud, made["api"], made["code"], key)
    return identity.device, DeviceApi(identity, key, console.cloud, clock=lambda: console.cloud.now)


def check_in(console: Console, device: str, **fields: object) -> None:
    row = CheckIn(client=device, kind="device", availability=Availability(examples=9), seen_at=60, **fields)
    console.tickets.check_in("toy", device, lambda _: row)


def job(site: str, run_id: str, at: float, **outcome: object) -> SiteJob:
    terms = SiteTerms(work="train", task="toy", run_id=run_id, round=1, sites=(site,))
    return SiteJob(
        terms=terms, outcome=SiteOutcome(site=site, **outcome), ticket="t" * 43, opened_at=at, deadline=at + 60
    )


# --- pages


@pytest.mark.parametrize("of", ["devices", "sites"])
def test_pages_are_by_name_and_a_prefix_finds_its_names(console: Console, of: str) -> None:
    wanted = ["Porch", "pi", "pi-1", "pi-10", "pi-2", "porch"]
    for number, name in enumerate(reversed(wanted)):
        console.add_device(name, f"id{number}")
        console.add_site(name)
    assert names(console, "limit=2", of) == wanted
    assert names(console, "limit=1&prefix=pi-", of) == ["pi-1", "pi-10", "pi-2"]
    assert names(console, "prefix=x", of) == []
    assert console.ask("GET", f"/{of}?prefix=po&next=pi").error == "parameter_invalid"


def test_a_request_reads_only_its_page_of_a_large_fleet(console: Console) -> None:
    table = console.cloud.table
    assert console.ask("GET", "/devices").json["is_complete"]
    console.add_device("NAME", "DEVICE-ID")
    console.cloud.devices.put_report(ReportRow(device="DEVICE-ID", report=REPORT, reported_at=JOINED))
    check_in(console, "DEVICE-ID")
    partitions = (
        row_keys.DYNAMO_DEVICES,
        row_keys.DYNAMO_DEVICE_NAMES,
        row_keys.DYNAMO_REPORTS,
        row_keys.dynamo_check_ins("toy"),
    )
    for partition in partitions:
        ((sort, item),) = table.rows.pop(partition).items()
        table.rows[partition] = Copies(partition, sort, item["body"]["S"])

    def reads(method: str, path: str, body: object = None) -> tuple[dict, Counter]:
        table.reads.clear()
        return console.ask(method, path, body).json, Counter(table.reads)

    page, counted = reads("GET", "/devices?limit=5&next=cam-070000~id70000")
    assert [(one["name"], one["software"], len(one["training"])) for one in page["devices"]] == [
        (f"cam-07000{number}", "0.9", 1) for number in range(1, 6)
    ]
    assert [counted[partition] for partition in partitions] == [5, 6, 5, 5]
    page, counted = reads("GET", "/devices?prefix=cam-099999")
    assert (len(page["devices"]), page["next"], counted.total()) == (1, None, 5)
    refusal, counted = reads("POST", "/devices", {"name": "cam-012345"})
    assert (refusal["error"]["code"], counted.total()) == ("name_taken", 2)
    device, counted = reads("POST", "/devices/id7/revoke", {"confirm": "cam-000007"})
    assert (device["state"], counted.total()) == ("revoked", 7)


def test_troubled_devices_include_absent_ones_that_have_never_reported(console: Console) -> None:
    for name in "abcd":
        console.add_device(name, name)
        check_in(console, name, is_absent=name != "b")
    console.cloud.devices.revoke("d", JOINED)
    console.cloud.now = 120
    assert names(console, "health=troubled&limit=1") == ["a", "c"]
    assert names(console, "health=unhealthy") == []


@pytest.mark.parametrize(("days", "expected"), [(0, []), (3, ["a"]), (31, [])])
def test_a_silent_device_is_troubled_until_it_has_left_its_task(console: Console, days: int, expected: list) -> None:
    console.add_device("a", "a")
    console.cloud.devices.put_report(ReportRow(device="a", report=REPORT, reported_at="2027-01-15T08:00:00+00:00"))
    console.cloud.now = 1_800_000_000 + days * 86_400
    assert names(console, "health=troubled") == expected


def test_renaming_to_a_taken_name_does_not_advise_revoking_its_owner(console: Console) -> None:
    console.add_device("north", "a")
    console.add_device("south", "b")
    refusal = console.ask("POST", "/devices/b/rename", {"name": "north"}).json["error"]
    assert refusal["message"] == "device north exists already: choose another name"


def test_unhealthy_devices_are_found_page_by_page(console: Console, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("edgetrain.limits.FLEET_SEARCHED_DEVICES", 6)  # the reports of three devices
    for name in "abcdefg":
        console.add_device(name, name)
        for task in ("one", "two"):
            problems = ("disk_full",) if task == "two" and name in "defg" else ()
            report = REPORT.model_copy(update={"task": task, "problems": problems})
            console.cloud.devices.put_report(ReportRow(device=name, report=report, reported_at=JOINED))
    console.cloud.devices.revoke("f", JOINED)
    pages = [console.ask("GET", f"/devices?health=unhealthy&limit=2{rest}").json for rest in ("", "&next=c", "&next=e")]
    found = [([one["name"] for one in page["devices"]], page["next"]) for page in pages]
    assert found == [([], "c"), (["d", "e"], "e"), (["g"], None)]
    assert [(one["health"], one["reasons"]) for one in pages[2]["devices"][0]["models"]][1] == (
        "unhealthy",
        ["its disk is full"],
    )


class Copies(dict):
    """A partition with a row for each device of a large fleet. An item is only built when it is read."""

    def __init__(self, partition: str, sort: str, body: str) -> None:
        super().__init__((self._filled(sort, number), number) for number in range(LARGE))
        self._partition = partition
        self._body = body

    @staticmethod
    def _filled(text: str, number: int) -> str:
        return text.replace("NAME", f"cam-{number:06d}").replace("DEVICE-ID", f"id{number}")

    def __getitem__(self, sort: str) -> dict:
        found = super().__getitem__(sort)
        if isinstance(found, dict):
            return found
        return {"PK": {"S": self._partition}, "SK": {"S": sort}, "body": {"S": self._filled(self._body, found)}}

    def get(self, sort: str) -> dict | None:
        return self[sort] if sort in self else None


def test_devices_of_an_earlier_version_are_listed_and_keep_their_names(console: Console) -> None:
    for number in range(7):
        row = DeviceRow(
            device=f"id{number}", name=f"old-{number}", public_key="key", enrolled_at=JOINED, is_site=number == 6
        )
        console.cloud.table.put_item(Item=row_item(row_keys.DYNAMO_DEVICES, row.device, row))
    migrate(console.cloud.table)
    assert names(console) == [f"old-{number}" for number in range(6)]
    assert console.ask("POST", "/devices", {"name": "old-5"}).error == "name_taken"


def test_a_key_that_enrols_again_under_another_name_is_listed_once(console: Console) -> None:
    console.add_device("first", "id")
    console.add_device("second", "id")
    assert names(console) == ["first"]


# --- devices


def test_a_device_shows_when_it_was_seen_what_it_runs_and_its_refusals(console: Console) -> None:
    device, own = enrol(console, "porch")
    assert console.ask("GET", "/devices").json["devices"][0]["seen_at"] is None
    own.report(REPORT)
    check_in(console, device, counted=4, refused=2, reason="UpdateNotFinite: w holds NaN")
    (entry,) = console.ask("GET", "/devices").json["devices"]
    assert (entry["state"], entry["seen_at"], entry["software"]) == ("enrolled", "2027-01-15T08:00:00+00:00", "0.9")
    assert [(model["task"], model["version"]) for model in entry["models"]] == [("objects", 2)]
    assert [(one["counted"], one["refused"], one["reason"]) for one in entry["training"]] == [
        (4, 2, "UpdateNotFinite: w holds NaN")
    ]


def test_a_device_shows_the_version_that_it_has_named_last(console: Console) -> None:
    def software() -> str | None:
        return console.ask("GET", "/devices").json["devices"][0]["software"]

    console.add_device("porch", "id")
    check_in(console, "id", software="1.0")
    assert software() == "1.0", "it only trains"
    console.cloud.devices.put_report(ReportRow(device="id", report=REPORT, reported_at=JOINED))
    assert software() == "1.0", "its report is older"
    check_in(console, "id")
    assert software() == REPORT.software, "earlier versions name it only in reports"


def test_a_suspended_device_contributes_nothing_but_gets_models(console: Console) -> None:
    device, own = enrol(console, "porch")
    console.cloud.roll_out(1)
    sighting = Sighting(id="one", task="objects", version=1, objects=(), seen_at=JOINED)
    first = console.ask("POST", f"/devices/{device}/suspend").json
    console.cloud.now += 5
    assert (first["state"], console.ask("POST", f"/devices/{device}/suspend").json) == ("suspended", first)
    with pytest.raises(ApiRefused, match="operator has suspended"):
        own.feedback(sighting, jpeg())
    with pytest.raises(RequestRefused, match="operator has suspended"):
        sender_of(Request(caller={"device": device, "suspended_at": first["suspended_at"]}))
    assert own.model("objects", "").model.version == 1
    own.report(REPORT)
    check_in(console, device, refused=3, set_aside_at=JOINED)
    resumed = console.ask("POST", f"/devices/{device}/resume").json
    assert (resumed["state"], resumed["training"][0]["suspended_at"], resumed["training"][0]["refused"]) == (
        "enrolled",
        None,
        0,
    )
    own.feedback(sighting, jpeg())


def test_commands_and_routes_lift_each_others_suspensions(console: Console) -> None:
    devices = console.cloud.devices
    console.add_device("porch", "id")
    commands.suspend(devices, "porch", console.cloud.clock())
    assert console.ask("GET", "/devices").json["devices"][0]["state"] == "suspended"
    assert commands.list_devices(devices).devices[0].suspended_at is not None
    assert restore(console.tickets, devices, ["toy"], "porch").client == "id"
    with pytest.raises(UsageError, match="porch is not suspended"):
        restore(console.tickets, devices, ["toy"], "porch")


def test_revoking_needs_the_name_and_is_final(console: Console) -> None:
    device, own = enrol(console, "porch")
    for body, code in (
        (None, "body_invalid"),
        ({"confirm": "Porch"}, "not_confirmed"),
        ({"confirm": device}, "not_confirmed"),
    ):
        assert console.ask("POST", f"/devices/{device}/revoke", body).error == code
    own.report(REPORT)
    assert console.ask("POST", f"/devices/{device}/revoke", {"confirm": "porch"}).json["state"] == "revoked"
    with pytest.raises(DeviceRefused):
        own.report(REPORT)
    assert console.ask("POST", f"/devices/{device}/resume").error == "revoked"
    enrol(console, "porch")
    assert names(console) == ["porch", "porch"]


def test_the_routes_of_devices_do_not_reach_the_key_of_a_site(console: Console) -> None:
    key = console.add_site("north").device
    assert console.ask("POST", f"/devices/{key}/revoke", {"confirm": "north"}).error == "device_not_found"
    assert console.ask("POST", "/sites/south/suspend").error == "site_not_found"


# --- sites


def test_an_invitation_lets_a_site_join(console: Console) -> None:
    wanted = {"name": "north", "tasks": ["toy", "later"], "account": None}
    invitation = Invitation.model_validate(console.ask("POST", "/sites", wanted).json)
    assert [(task, found.program is None) for task, found in invitation.tasks.items()] == [
        ("toy", False),
        ("later", True),
    ]
    enrol_key(console.cloud, API, invitation.code, new_key())
    (site,) = console.ask("GET", "/sites").json["sites"]
    assert (site["name"], site["state"], site["tasks"]) == ("north", "joined", ["toy", "later"])
    assert console.ask("POST", "/sites", wanted).error == "name_taken"
    assert console.ask("POST", "/sites", {**wanted, "tasks": ["third"], "account": "1" * 12}).error == "name_taken"
    assert console.ask("POST", "/sites", {**wanted, "tasks": ["third"]}).json["code"] is None
    (site,) = console.ask("GET", "/sites").json["sites"]
    assert (site["tasks"], site["invited"]) == (["toy", "later"], ["toy", "later", "third"])
    assert console.ask("POST", "/sites", {**wanted, "name": "south", "account": "12"}).error == "body_invalid"
    assert console.ask("POST", "/sites/north/revoke", {"confirm": "south"}).error == "not_confirmed"
    assert console.ask("POST", "/sites/north/revoke", {"confirm": "north"}).json["state"] == "left"
    assert console.cloud.devices.device(console.sites.site("north").device).revoked_at is not None
    assert console.ask("POST", "/sites", {**wanted, "account": "1111-2222-3333"}).json["account"] == "111122223333"


def test_a_site_shows_its_refusals_but_not_its_work_in_progress(console: Console) -> None:
    console.add_site("north")
    jobs = (
        job("north", "done", 100, has_asked=True, result=SiteResult()),
        job("north", "refused", 200, has_asked=True, result=SiteResult(refusal="paused")),
        job("north", "missed", 300),
        job("north", "open", console.cloud.now - 1),
    )
    for one in jobs:
        console.sites.change_job("north", one.terms.run_id, lambda _, one=one: one)
    answer = console.ask("GET", "/sites")
    (site,) = answer.json["sites"]
    assert site["seen_at"] == "1970-01-01T00:03:20+00:00"
    assert [(one["run_id"], one["reason"]) for one in site["refusals"]] == [
        ("missed", "it did not ask for its work in time"),
        ("refused", "paused: its owner has paused it"),
    ]
    assert jobs[0].ticket not in answer.body


def test_a_suspended_site_gets_no_work(console: Console) -> None:
    key = console.add_site("north").device
    since = console.ask("POST", "/sites/north/suspend").json["suspended_at"]
    assert console.cloud.devices.device(key).suspended_at == since
    with pytest.raises(InvalidRunInput, match="north is suspended"):
        console.world.start(sites=["north"], clients_per_round=1)
    assert not hand_out(console.sites, lambda *_: True, {"north": job("north", "run", 100)})
    rounds = SimpleNamespace(now=lambda: 101)
    caller = {"device": key, "site": "north"}
    assert get_site_work(rounds, console.sites, Request(caller={**caller, "suspended_at": since})).status == 204
    assert get_site_work(rounds, console.sites, Request(caller=caller)).status == 200
    assert console.ask("POST", "/sites/north/resume").json["state"] == "joined"
    assert console.cloud.devices.device(key).suspended_at is None
    console.world.start(sites=["north"], clients_per_round=1)


def test_a_site_that_misses_a_round_keeps_its_last_visit_and_its_version(console: Console) -> None:
    def fetch(now: float, agent: str) -> None:
        request = Request(headers={"user-agent": agent}, caller={"device": "key-north", "site": "north"})
        assert get_site_work(SimpleNamespace(now=lambda: now), console.sites, request).status == 200

    def seen() -> tuple[str | None, str | None]:
        (site,) = console.ask("GET", "/sites").json["sites"]
        return site["seen_at"], site["software"]

    row = console.add_site("north")
    first = job("north", "run", 100)
    hand_out(console.sites, lambda *_: True, {"north": first})
    assert seen() == (None, None)
    fetch(120, "edgetrain/1.0")
    stored = console.sites.job("north", "run")
    fetch(130, "edgetrain/1.0")
    assert console.sites.job("north", "run") == stored, "asking again writes nothing"
    second = job("north", "run", 300).model_copy(update={"terms": first.terms.model_copy(update={"round": 2})})
    hand_out(console.sites, lambda *_: True, {"north": second})
    assert seen() == ("1970-01-01T00:02:00+00:00", "1.0")
    successor = row.model_copy(update={"device": "other", "joined_at": "1970-01-01T00:04:00+00:00"})
    console.sites.change_site("north", lambda _: successor)
    assert seen() == (None, None), "that was another site with this name"


def test_questions_go_only_to_sites_that_are_not_suspended(console: Console) -> None:
    console.add_site("north")
    console.ask("POST", "/sites/north/suspend")
    with pytest.raises(SiteInvalid, match="sites restore north"):
        choose_sites(console.sites, "toy", None)
    console.add_site("south")
    assert choose_sites(console.sites, "toy", None) == ("south",)
    with pytest.raises(SiteInvalid, match="north is suspended"):
        choose_sites(console.sites, "toy", ["south", "north"])


@pytest.mark.parametrize("writes_before", [1, 2])
@pytest.mark.parametrize(("first", "second"), [("suspend", "resume"), ("resume", "suspend")])
def test_a_site_and_its_key_agree_after_two_operators_have_changed_them_at_once(
    console: Console, monkeypatch: pytest.MonkeyPatch, first: str, second: str, writes_before: int
) -> None:
    key = console.add_site("north").device
    table = console.cloud.table
    console.ask("POST", f"/sites/north/{second}")
    put_item = table.put_item
    writes = []

    def interrupted(**asked: object) -> None:
        put_item(**asked)
        writes.append(asked)
        if len(writes) == writes_before:
            console.ask("POST", f"/sites/north/{second}")

    monkeypatch.setattr(table, "put_item", interrupted)
    assert console.ask("POST", f"/sites/north/{first}").status == 200
    assert console.cloud.devices.device(key).suspended_at == console.sites.site("north").suspended_at


def test_a_site_is_not_listed_as_revoked_while_its_key_works(console: Console, monkeypatch: pytest.MonkeyPatch) -> None:
    def unavailable(*_: object) -> None:
        raise TransientError("the state table does not answer")

    console.add_site("north")
    monkeypatch.setattr(console.cloud.devices, "revoke", unavailable)
    assert console.ask("POST", "/sites/north/revoke", {"confirm": "north"}).error == "storage_unavailable"
    assert console.ask("GET", "/sites").json["sites"][0]["state"] == "joined"
