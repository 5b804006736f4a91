"""A change reads as a sentence, with its task, its old and new values, and its effects."""

import re

import pytest

from edgetrain import __version__
from edgetrain.aws import row_keys
from edgetrain.cloud.changes import REFUSALS, USAGE_REFUSALS
from edgetrain.contracts import DeviceReport, DeviceRow, ReportRow
from edgetrain.contracts.changes import StoredChange
from edgetrain.deployment.handlers import route_entry
from edgetrain.server.api.changes.sentences import DEEDS, REASONS
from edgetrain.server.api.http import CHANGES_TABLE
from edgetrain.server.api.refusals import CODES
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.state.change_facts import Facts
from edgetrain.server.state.changes import new_position
from edgetrain.server.state.run_numbers import RunPlace
from edgetrain.storage.rows import TableRows
from tests.helpers.api.console import JOINED, Console
from tests.helpers.changes import list_changes, list_sentences, open_record
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.project import API_PACKAGES, ROOT

RECORDED = [name for name, route in ROUTES.items() if route.is_recorded]


@pytest.fixture
def console(monkeypatch):
    """Return a deployment whose devices run version 2 of `objects` after version 1, with a daily schedule of `toy`."""
    made = Console().for_golden_events()
    del made.cloud.table.rows[row_keys.DYNAMO_CHANGES]
    monkeypatch.setenv(CHANGES_TABLE, "table")
    monkeypatch.setattr(route_entry, "client", lambda *_: made.cloud.table)
    return made


def post(console, path, body=None, **claims):
    """Send a request, and return its sentence, which the route and Python give alike."""
    console.ask("POST", path, body, **claims)
    (change,) = console.ask("GET", "/changes?limit=1").json["changes"]
    assert change == list_changes(console.cloud.table)[-1].model_dump(mode="json")
    return change["sentence"]


def describe(action, details, result="done", error=None):
    """Return a stored row as readers get it, in a table with run 3 of digits and the device porch."""
    table = MemoryTable()
    rows = TableRows(table, "table")
    place = RunPlace(run_id="r", task="digits", created_at=JOINED, number=3)
    rows.put(row_keys.DYNAMO_RUN_INDEX, row_keys.dynamo_run_place("r"), place)
    rows.put(row_keys.DYNAMO_DEVICES, "d", DeviceRow(device="d", name="porch", public_key="", enrolled_at=JOINED))
    fields = {"id": new_position(0), "at": JOINED, "kind": "person", "who": "ada", "result": result, "error": error}
    open_record(table).put(StoredChange(action=action, details=details, **fields))
    return list_changes(table)[0]


@pytest.mark.parametrize("name", RECORDED)
def test_each_recorded_route_has_a_sentence_and_words_for_its_refusals(name):
    assert name in DEEDS, "add it to a table in edgetrain/server/api/changes/deeds/"
    assert set(ROUTES[name].errors) <= CODES.keys() | REASONS.keys()


def test_each_action_and_refusal_of_a_command_has_words():
    files = (path for name in API_PACKAGES for path in (ROOT / "edgetrain" / name).rglob("*.py"))
    sources = (path.read_text() for path in files)
    actions = {action for source in sources for action in re.findall(r'\.record\(\s*"(\w+)"[, ]', source)}
    assert "RollBackModel" in actions
    assert actions <= DEEDS.keys()
    assert {*REFUSALS.values(), *USAGE_REFUSALS.values()} <= CODES.keys() | REASONS.keys()


@pytest.mark.parametrize("action", DEEDS)
@pytest.mark.parametrize("sent", ["x\n\x1b[2J", "all. Revoked the fleet barn", "-1", "inf", "9" * 200, ""])
def test_what_a_refused_caller_has_sent_is_not_shown(action, sent):
    change = describe(action, dict.fromkeys(Facts.model_fields, f"{sent} ;"), "refused", "not_an_operator")
    bare = describe(action, {}, "refused", "not_an_operator")
    assert (change.sentence, change.task, change.subjects) == (bare.sentence, None, ())
    for field in Facts.model_fields:
        sentence = describe(action, {field: sent}, "refused", "not_an_operator").sentence
        assert sentence.isprintable()
        assert "Revoked" not in sentence


@pytest.mark.parametrize("name", RECORDED)
@pytest.mark.parametrize("result", ["done", "unknown"])
def test_a_row_without_details_still_reads_as_a_sentence(name, result):
    assert re.fullmatch(r"[A-Z][a-z]+( [A-Za-z.,]+)+\.", sentence := describe(name, {}, result).sentence)
    assert "None" not in sentence


#: Rows as release 0.8 has stored them.
EARLIER = [
    (
        "RollBackModel",
        {"task": "digits", "version": "1", "sequence": "3"},
        "Rolled the devices of digits back to version 1.",
    ),
    (
        "RollOutModel",
        {"task": "digits", "version": "2", "stages": "...", "percent": "10", "sequence": "2"},
        "Rolled version 2 of digits out in stages, now to 10 % of the devices.",
    ),
    (
        "SetSchedule",
        {"task": "digits", "every": "604800s", "monthly_dollars": "5"},
        "Set the schedule of digits (every 7 days, at most $5 a month).",
    ),
    ("LaunchRun", {"run_id": "r", "how": "started"}, "Resumed run 3 of digits."),
    ("LaunchRun", {"run_id": "r", "how": "attached"}, "Joined run 3 of digits, which was running already."),
    (
        "LaunchRun",
        {"task": "digits", "run_id": "r", "rounds": "5", "promote": "true", "how": "started"},
        "Started run 3 of digits with 5 rounds. Its result is promoted if it is good enough.",
    ),
    ("StopRun", {"run": "r"}, "Stopped run 3 of digits."),
    ("StopRun", {"run": "gone"}, "Stopped the run gone."),
    ("RenameDevice", {"device": "d", "name": "porch"}, "Renamed the device d to porch."),
    ("EnrolDevice", {"device": "d", "name": "porch"}, "Enrolled the device porch."),
    ("SuspendFleet", {"fleet": "barn", "devices": "3"}, "Suspended the fleet barn (3 devices)."),
    ("PauseSchedule", {"task": "digits", "name": "evaluate"}, "Paused the measuring schedule of digits."),
    ("ReviewFeedback", {"task": "objects", "id": "7", "decision": "accept"}, "Accepted a correction for objects."),
    ("OfLaterRelease", {}, "Made the change OfLaterRelease."),
]


@pytest.mark.parametrize(("action", "details", "sentence"), EARLIER)
def test_a_row_of_an_earlier_release_reads_from_what_it_has(action, details, sentence):
    assert describe(action, details).sentence == sentence


def test_a_change_has_the_task_of_its_run_and_subjects_that_exist():
    stopped = describe("StopRun", {"run": "r"})
    assert stopped.task == "digits"
    assert [tuple(dict(one).values()) for one in stopped.subjects] == [
        ("task", "digits", "digits"),
        ("run", "r", "Run 3"),
    ]
    assert describe("RollBackModel", {"task": "typo"}, "refused", "task_not_found").subjects == ()
    unknown = describe("SuspendDevice", {"device": "d"}, "unknown")
    assert unknown.sentence == "Tried to suspend the device porch. It is not known whether that took effect."
    assert [(one.kind, one.id) for one in unknown.subjects] == [("device", "d")]


def test_a_rollback_names_both_versions_and_a_refusal_its_reason(console):
    assert (
        post(console, "/models/objects/rollback", {"sequence": 2})
        == "Rolled the devices of objects back from version 2 to version 1."
    )
    assert post(console, "/models/objects/rollback", {"sequence": 3}) == (
        "Tried to roll the devices of objects back, but was refused. The task's roll-out has no previous version."
    )
    assert post(console, "/sites/north/suspend", claims={"scope": "edgetrain/detect", "username": "eve"}) == (
        "Tried to suspend the site north, but was refused. Only operators may do that."
    )


def test_a_rollout_names_its_stages_and_what_it_replaces(console):
    for version in (3, 4):
        console.cloud.publish(version)
    report = DeviceReport(task="objects", version=2, software=__version__, pictures=0, errors=0, queued=0, dropped=0)
    console.cloud.devices.put_report(
        ReportRow(device="0" * 32, report=report, reported_at=console.cloud.clock().isoformat())
    )
    stages = {"percents": [10, 50, 100], "wait_seconds": 86_400, "needs_counts": False}
    assert re.fullmatch(
        r"Rolled version 3 of objects out in stages of 10, 50 and 100 % \(at least 1 day each\), "
        r"now to .* \(1 device\), in place of version 2\.",
        post(console, "/models/objects/rollout", {"version": 3, "stages": stages}),
    )
    assert post(console, "/models/objects/rollout", {"version": 4}) == (
        "Rolled version 4 of objects out to all devices (1 device), in place of version 2. "
        "That ended the roll-out of version 3."
    )


def test_a_schedule_names_each_old_and_new_value(console):
    weekly = {"every": "604800s", "monthly_dollars": 1}
    assert post(console, "/schedules/toy", weekly) == "Changed the schedule of toy: every 7 days instead of every day."
    assert post(console, "/schedules/toy/pause", {}) == "Paused the schedule of toy."
    assert post(console, "/schedules/toy/resume", {}) == "Resumed the schedule of toy."
    assert post(console, "/schedules/toy", weekly) == "Set the schedule of toy again, with the same values."
    changed = {**weekly, "monthly_dollars": 2.5, "at": "03:00", "input": {"rounds": 3, "seed": 4711}}
    assert post(console, "/schedules/toy", changed) == (
        "Changed the schedule of toy: at 03:00 UTC instead of at 08:00 UTC; "
        "at most $2.50 a month instead of at most $1 a month; 3 rounds instead of the default number of rounds; "
        "a different value for seed."
    )
    assert "4711" not in str(list_changes(console.cloud.table)[-1].details)
    stages = {"percents": [50, 100], "wait_seconds": 3_600, "needs_counts": False}
    assert post(console, "/schedules/toy/stages", {"stages": stages}) == (
        "Changed the schedule of toy: stages of 50 and 100 % (at least 1 hour each) instead of no roll-out."
    )


def test_a_fleet_counts_its_devices_and_names_only_a_code_that_was_valid(console):
    assert post(console, "/devices", {"name": "barn", "count": 5}) == "Created a code for the fleet barn (5 devices)."
    for number in range(3):
        row = DeviceRow(device=f"{number:08}", name=f"barn-{number:08}", public_key="", enrolled_at=JOINED)
        console.cloud.devices.add_device(row)
    assert post(console, "/fleets/barn/suspend") == "Suspended the fleet barn (3 devices), and cancelled its code."
    assert post(console, "/fleets/barn/resume") == "Lifted the suspension of the fleet barn (3 devices)."
    assert (
        post(console, "/fleets/barn/suspend?next=00000000")
        == "Suspended further devices of the fleet barn (2 devices)."
    )
    console.ask("POST", "/devices", {"name": "barn", "count": 5})
    assert post(console, "/devices/00000000/revoke", {"confirm": "barn-00000000"}) == (
        "Revoked the device barn-00000000, and cancelled the code of barn."
    )
    console.ask("POST", "/devices", {"name": "barn", "count": 5})
    console.cloud.now += 86_400
    assert post(console, "/fleets/barn/suspend") == "Suspended the fleet barn (2 devices)."


def test_a_renamed_device_keeps_the_name_that_it_had_in_earlier_sentences(console):
    path = f"/devices/{'0' * 32}"
    console.ask("POST", f"{path}/suspend")
    console.ask("POST", f"{path}/rename", {"name": "gate"})
    assert list_sentences(console.cloud.table) == ["Suspended the device porch.", "Renamed the device porch to gate."]
    assert [one.subjects[0].name for one in list_changes(console.cloud.table)] == ["gate", "gate"]
