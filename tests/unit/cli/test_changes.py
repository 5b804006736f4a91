"""Commands and Python are in the record of changes, under the best name that their caller has."""

import getpass
from dataclasses import replace
from types import SimpleNamespace

import pytest

from edgetrain.aws import row_keys
from edgetrain.cloud import federation as federations
from edgetrain.cloud.changes import name_caller
from edgetrain.cloud.session import Session
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import DeviceRow
from edgetrain.errors import TransientError
from edgetrain.runs.recorded import resume_recorded, start_recorded, stop_recorded
from tests.helpers.changes import list_changes, list_sentences, open_record
from tests.helpers.cli.devices import cloud  # noqa: F401
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.fakes.federation import PlayedRun


@pytest.fixture
def recording(cloud, monkeypatch):  # noqa: F811
    """Return a deployment with a record, whose devices run version 2 of `objects` after version 1."""
    connect = federations.connect
    changes = open_record(cloud.table)
    monkeypatch.setattr(federations, "connect", lambda connection: replace(connect(connection), changes=changes))
    monkeypatch.setattr(getpass, "getuser", lambda: "ada")
    cloud.roll_out(1)
    cloud.roll_out(2)
    del cloud.table.rows[row_keys.DYNAMO_CHANGES]
    return cloud


def test_rollouts_and_rollbacks_of_commands_are_recorded(edgetrain_, recording):
    for line in ("rollback objects", "rollback objects", "rollout objects 2 --percent 30"):
        edgetrain_("models", *line.split())
    assert list_sentences(recording.table) == [
        "Rolled the devices of objects back from version 2 to version 1.",
        "Tried to roll the devices of objects back, but was refused. The task's roll-out has no previous version.",
        "Rolled version 2 of objects out to 30 % of the devices, in place of version 1.",
    ]
    assert {(one.kind, one.who) for one in list_changes(recording.table)} == {("command", "ada")}


def test_a_command_has_one_entry_for_all_pages_of_a_fleet(edgetrain_, recording, monkeypatch):
    monkeypatch.setattr("edgetrain.limits.FLEET_CHANGED_DEVICES", 2)
    code = edgetrain_("devices", "enrol", "barn", "--count", "5", "--json").document["code"]
    for number in range(3):
        row = DeviceRow(device=f"{number:08}", name=f"barn-{number:08}", public_key="", enrolled_at="")
        recording.devices.add_device(row)
    lines = (
        "suspend barn --fleet",
        "restore 00000001",
        "rename barn-00000001 gate",
        "suspend gate",
        "suspend typo",
        "revoke gate",
    )
    for line in lines:
        edgetrain_("devices", *line.split())
    assert list_sentences(recording.table) == [
        "Created a code for the fleet barn (5 devices).",
        "Suspended the fleet barn (3 devices), and cancelled its code.",
        "Lifted the suspension of the device barn-00000001.",
        "Renamed the device barn-00000001 to gate.",
        "Suspended the device gate.",
        "Tried to suspend the device typo, but was refused. There is no such device.",
        "Revoked the device gate.",
    ]
    assert len(open_record(recording.table).search({"device": "00000001"}, 9).changes) == 4
    assert code.partition("-")[0] not in str(recording.table.rows[row_keys.DYNAMO_CHANGES])


def test_python_starts_stops_and_resumes_a_run(federation):
    table = MemoryTable()
    session = Session(lambda: None, SILENT)
    session.federation = replace(federation, changes=open_record(table))
    session.caller = "ada"
    started = start_recorded(session, {"task": "digits", "run_id": "r", "rounds": 2})
    PlayedRun.begin(federation, started.execution_arn, {"task": "digits", "run_id": "r", "rounds": 2})
    resume_recorded(session, "r", None, None)
    stop_recorded(session, "r")
    resume_recorded(session, "r", 5, None)
    assert list_sentences(table) == [
        "Started the run r of digits with 2 rounds.",
        "Joined the run r of digits, which was running already.",
        "Stopped the run r.",
        "Resumed the run r of digits, for 5 rounds instead of 2.",
    ]


@pytest.mark.parametrize(("stored", "version", "is_success"), [(0, 2, False), (1, 1, True)])
def test_a_failure_to_record_is_shown(edgetrain_, recording, monkeypatch, stored, version, is_success):
    put_item = recording.table.put_item
    entries = []

    def refuse(**asked):
        if asked["Item"]["PK"]["S"] == row_keys.DYNAMO_CHANGES:
            if len(entries) == stored:
                raise TransientError("the record of changes is away")
            entries.append(asked)
        put_item(**asked)

    monkeypatch.setattr(recording.table, "put_item", refuse)
    outcome = edgetrain_("models", "rollback", "objects")
    assert (recording.devices.rollout("objects").ordered.version, outcome.code == 0) == (version, is_success)
    assert "record of changes" in outcome.stderr


@pytest.mark.parametrize(
    ("arn", "name"),
    [
        ("arn:aws:iam::111122223333:user/ada", "ada"),
        ("arn:aws:sts::111122223333:assumed-role/Admin/ada@example.org", "Admin/ada@example.org"),
        ("arn:aws:iam::111122223333:root", "root"),
    ],
)
def test_on_aws_the_caller_has_the_name_of_its_identity(arn, name):
    sts = SimpleNamespace(get_caller_identity=lambda: {"Arn": arn})
    assert name_caller(SimpleNamespace(is_local=False, client=lambda _: sts)) == name
