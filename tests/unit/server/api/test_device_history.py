"""A device's page gets its states, its runs and its changes, by reads of a bounded size."""

from datetime import timedelta

import pytest

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import Availability, CheckIn, DeviceReport, ReportRow
from edgetrain.contracts.changes import StoredChange
from edgetrain.federated.fleet.health import summarize_report
from edgetrain.server.state.changes import new_position
from edgetrain.server.state.run_numbers import RunPlace
from edgetrain.storage.rows import TableRows
from tests.helpers.api.console import Console


@pytest.fixture
def console():
    console = Console()
    console.add_device("porch", "one")
    return console


def report(console, second, version, **fields):
    now = console.cloud.clock() + timedelta(seconds=second)
    counts = {"pictures": second, "errors": 0, "queued": 0, "dropped": 0}
    sent = DeviceReport(task="toy", version=version, software="1", **counts, **fields)
    row = ReportRow(device="one", report=sent, reported_at=now.isoformat())
    console.cloud.devices.put_report(row, summarize_report(row, None, now))


def read_device(console):
    (device,) = console.ask("GET", "/devices?id=one").json["devices"]
    return device


def test_only_a_report_that_changes_version_or_health_adds_a_state(console):
    for second, (version, problems) in enumerate([(None, ()), (1, ()), (1, ()), (1, ("disk_full",)), (1, ()), (2, ())]):
        report(console, second, version, problems=problems)
    assert [(one["version"], one["health"], one["causes"]) for one in read_device(console)["history"]["states"]] == [
        (2, "healthy", []),
        (1, "healthy", []),
        (1, "unhealthy", ["its disk is full"]),
        (1, "healthy", []),
        (None, "waiting", []),
    ]


def test_a_long_history_is_cut_to_its_newest_states(console):
    for version in range(1, limits.SHOWN_DEVICE_STATES + 3):
        report(console, version, version)
    states = read_device(console)["history"]["states"]
    assert [one["version"] for one in states] == [*range(limits.SHOWN_DEVICE_STATES + 2, 2, -1)]
    assert "history" not in console.ask("GET", "/devices").json["devices"][0]
    assert console.ask("GET", "/devices?id=other").json["devices"] == []


def test_an_absent_device_is_shown_with_its_latest_runs(console):
    row = CheckIn(client="one", kind="device", availability=Availability(examples=9), seen_at=0, is_absent=True)
    for at, (run_id, is_counted) in enumerate([("a", True), ("b", True), ("c", True), ("b", False)]):
        row = row.with_update(run_id, str(at), is_counted=is_counted, kept_runs=2)
    console.tickets.check_in("toy", "one", lambda _: row)
    place = RunPlace(run_id="b", task="toy", created_at="2026-01-02T03:04:05+00:00", number=7)
    TableRows(console.cloud.table, "table").put(row_keys.DYNAMO_RUN_INDEX, row_keys.dynamo_run_place("b"), place)
    device = read_device(console)
    names = [(one["number"], one["started_at"]) for one in device["history"]["runs"]]
    assert names == [(7, place.created_at), (None, None)]
    runs = [(one["run_id"], one["counted"], one["refused"]) for one in device["history"]["runs"]]
    assert (runs, device["training"][0]["is_absent"]) == ([("b", 1, 1), ("c", 1, 0)], True)
    assert not console.ask("POST", "/devices/one/suspend").json["training"][0]["is_absent"]


@pytest.mark.parametrize("limit", [1, 25])
def test_the_changes_of_a_device_and_its_fleet_are_found_part_by_part(console, monkeypatch, limit):
    monkeypatch.setattr(limits, "SEARCHED_CHANGES", 3)
    targets = [{"device": "one"}, *[{"device": "two"}] * 4, {"fleet": "pumps"}, {"name": "one"}, {"device": "one"}]
    for at, details in enumerate(targets):
        fields = {"kind": "person", "who": "ada", "result": "done", "error": None, "at": "2026-01-01T00:00:00+00:00"}
        console.changes.put(StoredChange(id=new_position(at), action=str(at), details=details, **fields))
    path = f"/changes?device=one&fleet=pumps&limit={limit}"
    pages = [console.ask("GET", path).json]
    while pages[-1]["next"] is not None:
        pages.append(console.ask("GET", f"{path}&next={pages[-1]['next']}").json)
    assert [one["action"] for page in pages for one in page["changes"]] == ["7", "5", "0"]
    assert (len(pages) >= 3, max(len(page["changes"]) for page in pages) <= limit) == (True, True)
