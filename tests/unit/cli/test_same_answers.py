"""The route, the command with `--json` and Python give the same runs, trainings, versions and devices."""

import json
from dataclasses import replace
from functools import partial
from types import SimpleNamespace

import pytest

import edgetrain
from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.contracts import Availability, CheckIn, DeviceReport, DeviceRow, ReportRow
from edgetrain.contracts.listed.runs import BriefRun
from edgetrain.runs.trainings import Trainings
from edgetrain.server.api.fleet.list_fleet import list_devices
from edgetrain.server.api.fleet.members import Fleet
from edgetrain.server.api.http import utc
from edgetrain.server.api.models.list_models import list_models
from edgetrain.server.api.runs.reasons import reason_of
from edgetrain.server.api.trainings import list_trainings
from edgetrain.server.state.lapses import record_lapse
from edgetrain.storage.executions import Execution
from edgetrain.storage.rows import TableRows
from tests.helpers.api.console import JOINED, OPERATOR
from tests.helpers.api.gateway import Api
from tests.helpers.cli.devices import cloud
from tests.helpers.fakes.federation import ARN, OUTPUTS, MemoryExecutions, PlayedRun
from tests.helpers.reports.trainings import ID, begun, promoted

__all__ = ["cloud"]  # fixtures

TRAINING_ARN = f"arn:aws:states:us-east-1:123456789012:execution:CentralTraining:{ID}"


@pytest.fixture
def api(federation, cloud, monkeypatch):
    """Return the API of the deployment that the commands and Python use."""
    made = Api(federation=federation, versions=cloud.versions)
    fleet = Fleet(cloud.devices, made.sites, cloud.versions, lambda: cloud.now)
    more = {
        "GET /devices": partial(list_devices, fleet),
        "GET /models": partial(
            list_models, made.catalogue, {"objects": 1}, cloud.devices, can_roll_out=True, has_endpoints=True
        ),
    }
    made.more = more
    monkeypatch.setattr(made, "routes", lambda routes=made.routes: routes() | more)
    outputs = replace(OUTPUTS, endpoints={"objects": "endpoint"}, shared_endpoint="shared")
    whole = replace(federation, outputs=outputs, models=cloud.versions, devices=cloud.devices)
    monkeypatch.setattr("edgetrain.cloud.federation.connect", lambda _connection: whole)
    monkeypatch.setattr("edgetrain.sdk.connecting.connect_federation", lambda _connection: whole)
    return made


def ask(api, path, claims=OPERATOR):
    answer = api.ask("GET", path, claims=claims)
    assert answer.status == 200, answer.body
    return answer.json


def list_both(edgetrain_, command, in_python):
    """Return the list that a command prints, after checking that Python's is equal."""
    printed = edgetrain_(command, "list", "--json").document[command]
    assert printed == [one.model_dump(mode="json") for one in in_python(edgetrain.connect())]
    return printed


def without(document, *names):
    return {name: value for name, value in document.items() if name not in names}


def test_runs(edgetrain_, api):
    executions = api.federation.executions
    runs = {}
    for name in ("finished", "failed", "stopped", "running"):
        runs[name] = PlayedRun.begin(api.federation, executions.start(name, "{}"), {"task": "digits", "rounds": 2})
        runs[name].evaluated(1, 0.5)
    runs["finished"].evaluated(2, 0.6)
    runs["finished"].publish(0.6)
    runs["failed"].fail("DataInvalid", "client-007 has no label")
    executions.stop(ARN + "stopped", "stopped by hand")
    printed = list_both(edgetrain_, "runs", lambda deployment: deployment.runs())
    answered = ask(api, "/runs")["runs"]
    assert [without(run, "error", "execution_arn") for run in printed] == [
        {name: value for name, value in run.items() if name in BriefRun.model_fields} for run in answered
    ]
    assert {run["run_id"]: (run["status"], run["error"], run["execution_arn"]) for run in printed} == {
        "finished": ("SUCCEEDED", None, ARN + "finished"),
        "failed": ("FAILED", "DataInvalid", ARN + "failed"),
        "stopped": ("ABORTED", "RunStopped", ARN + "stopped"),
        "running": ("RUNNING", None, ARN + "running"),
    }
    assert all(run["created_at"] == run["started_at"] for run in printed)
    # The API's `error` is a sentence, which explains the command's to those who may not read the message.
    explained = [run["error"] for run in ask(api, "/runs", claims={})["runs"]]
    assert explained == [run["error"] and reason_of(run["error"]) for run in printed]
    assert "arn:" not in json.dumps(answered)


@pytest.mark.parametrize(
    ("execution", "status"),
    [("SUCCEEDED", "PROMOTED"), (None, "UNFINISHED")]
    + [(status, status) for status in ("RUNNING", "FAILED", "ABORTED", "TIMED_OUT")],
)
def test_trainings(edgetrain_, api, monkeypatch, execution, status):
    stores = (promoted() if status == "PROMOTED" else begun()).stores
    executions = MemoryExecutions({TRAINING_ARN: Execution(TRAINING_ARN, execution)} if execution else {})
    trainings = Trainings(stores.runs, executions, SimpleNamespace(), stores.data)
    monkeypatch.setattr("edgetrain.runs.trainings.connect_trainings", lambda _: trainings)
    watched = list_trainings.Trainings(stores.runs, executions.describe)
    api.more["GET /trainings"] = partial(list_trainings.list_trainings, watched)
    (printed,) = list_both(edgetrain_, "trainings", lambda deployment: deployment.trainings())
    assert [without(printed, "execution_arn")] == ask(api, "/trainings")["trainings"]
    assert (printed["status"], printed["execution_arn"]) == (status, TRAINING_ARN)
    assert printed["created_at"] == printed["started_at"] == "2026-12-01T10:00:00.000+00:00"
    assert edgetrain_("trainings", "show", ID, "--json").document["status"] == status


def test_versions(edgetrain_, api, cloud):
    private = {"epsilon": 2.0, "delta": 1e-5, "sites": "north,south"}
    cloud.publish(1)
    cloud.publish(2, lineage=private)
    record_lapse(cloud.versions, cloud.publish(3, lineage=private), "it was measured without noise")
    printed = list_both(edgetrain_, "models", lambda deployment: deployment.models.list())
    assert [
        without(version, "task", "is_live") | {"files": [without(file, "key") for file in version["files"]]}
        for version in printed
    ] == ask(api, "/models/objects/versions")["versions"]
    assert [version["epsilon"] and version["epsilon"]["epsilon"] for version in printed] == [None, 2.0, None]
    assert printed[1]["lineage"]["sites"] == "north,south"
    assert "north" not in json.dumps(ask(api, "/models/objects/versions", claims={}))


@pytest.mark.parametrize(
    ("task", "promoted_version", "live"), [("objects", None, [1]), ("objects", 2, [2]), ("own", None, [])]
)
def test_the_live_version(edgetrain_, api, cloud, task, promoted_version, live):
    """The pretrained detector answers without a promotion."""
    for version in (1, 2):
        cloud.publish(version, task=task)
    if promoted_version:
        cloud.versions.promote(task, promoted_version)
    printed = list_both(edgetrain_, "models", lambda deployment: deployment.models.list())
    assert [version["version"] for version in printed if version["is_live"]] == live
    assert [model["endpoint"]["version"] for model in ask(api, "/models")["models"]] == (live or [None])
    assert edgetrain.connect().models.show(task, 1).is_live == (live == [1])


def check_in(cloud, task, client, kind="device", **fields):
    row = CheckIn(client=client, kind=kind, availability=Availability(examples=40), seen_at=cloud.now, **fields)
    TableRows(cloud.table, "table").put(row_keys.dynamo_check_ins(task), client, row)


def test_devices(edgetrain_, api, cloud):
    cloud.versions.put(keys.program_pointer("toy"), b"{}")
    ids = {"absent": "c0", "broken": "a1", "new": "a2", "revoked": "a3", "suspended": "a4"}
    for name, device in ids.items():
        cloud.devices.add_device(DeviceRow(device=device, name=name, public_key="key", enrolled_at=JOINED))
    cloud.roll_out(1)
    report = DeviceReport(task="objects", version=1, pictures=3, errors=0, queued=0, dropped=0, software="0.8.0")
    for name, problems in (("broken", ("disk_full",)), ("revoked", ("disk_full",)), ("suspended", ())):
        sent = report.model_copy(update={"problems": problems})
        cloud.devices.put_report(ReportRow(device=ids[name], report=sent, reported_at=utc(cloud.now - 9, "seconds")))
    cloud.devices.revoke(ids["revoked"], JOINED)
    cloud.devices.suspend(ids["suspended"], JOINED)
    # The browser's row is between those of the devices.
    check_in(cloud, "toy", ids["broken"], counted=2)
    check_in(cloud, "toy", "b-1", kind="browser")
    check_in(cloud, "toy", ids["absent"], is_absent=True)
    printed = list_both(edgetrain_, "devices", lambda deployment: deployment.devices.list().devices)
    assert printed == ask(api, "/devices")["devices"]
    assert all(device["tasks"] == device["models"] for device in printed)
    assert [
        (
            device["name"],
            device["state"],
            [report["health"] for report in device["tasks"]],
            [(training["counted"], training["is_absent"]) for training in device["training"]],
        )
        for device in printed
    ] == [
        ("absent", "enrolled", [], [(0, True)]),
        ("broken", "enrolled", ["unhealthy"], [(2, False)]),
        ("new", "enrolled", [], []),
        ("revoked", "revoked", ["revoked"], []),
        ("suspended", "suspended", ["healthy"], []),
    ]
    # A device that trains, and has never reported, is shown with its task.
    lines = [line.split() for line in edgetrain_("devices", "list").stdout.splitlines()]
    row = next(line for line in lines if line[:2] == ["absent", "c0"])
    assert {"toy", "absent", utc(cloud.now, "seconds")} <= set(row[2:])
    assert "absent, task toy: it has missed a round" in " ".join(map(" ".join, lines))


def test_the_list_of_runs_reads_only_their_rows(api, monkeypatch):
    executions = api.federation.executions
    run = PlayedRun.begin(api.federation, executions.start("one", "{}"), {"task": "digits", "rounds": 2})
    run.evaluated(1, 0.5)
    run.fail("DataInvalid", "no label")
    executions.on_look = pytest.fail
    monkeypatch.setattr(api.federation.runs, "get", pytest.fail)
    assert [run.status for run in edgetrain.connect().runs()] == ["FAILED"]
