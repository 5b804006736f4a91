"""`edgetrain doctor --deployed` in a new account.

It has its own cloud, whose data the tests compare and whose functions they break.
"""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from edgetrain import __version__, keys
from edgetrain.aws import row_keys
from edgetrain.aws.row_keys import DYNAMO_DOCTOR
from edgetrain.cloud.logs import DESCRIPTION
from edgetrain.cloud.ticks import invoke_tick
from edgetrain.common.reporter import SILENT
from edgetrain.doctor import examination, lease
from edgetrain.doctor.checks import list_reading_routes
from edgetrain.errors import TransientError
from edgetrain.operating.setup.pretrained import import_pretrained
from edgetrain.operating.users import accounts
from edgetrain.operating.users.sign_in import connect_sign_in
from edgetrain.sdk.deployment import Deployment
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.routes.functions import FUNCTIONS
from edgetrain.storage.rows import TableRows
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.devices import enrolled_device
from tests.helpers.cloud.session import Cloud, DeployedApi, deployed_cloud, folder_of, put_code, throttled_function

#: Before a handler, this gives S3's signer and unsigned payloads to every client.
S3_SIGNER = """
import botocore.config, botocore.session
create = botocore.session.Session.create_client
wrong = botocore.config.Config(signature_version="s3v4", s3={"addressing_style": "virtual", "payload_signing_enabled": False})
botocore.session.Session.create_client = lambda *given, config, **more: create(*given, config=config.merge(wrong), **more)
"""  # noqa: E501


@pytest.fixture(scope="module")
def new(tmp_path_factory) -> Iterator[Cloud]:
    with deployed_cloud(tmp_path_factory.mktemp("doctor"), lambda_concurrency=10) as cloud:
        yield cloud


@pytest.fixture(scope="module")
def used(new, tmp_path_factory) -> Cloud:
    """The same cloud with a detector, and with things of its users that look like the doctor's."""
    import_pretrained(new.federation)
    enrolled_device(new, "doctor-abcdefghijkl", tmp_path_factory.mktemp("device"))
    accounts.add_machine(connect_sign_in(new.connection), "doctor-abcdefghijkl", ["detect"])
    new.federation.data.put(keys.incoming_image("theirs", "png"), examination.make_image())
    return new


def deployment(cloud: Cloud) -> Deployment:
    return Deployment(lambda: cloud.connection, SILENT)


def problems(document) -> dict[str, str]:
    """Return the findings that are not ok, after checking those of the ticks, which this cloud has paused."""
    paused = [finding for finding in document.findings if finding.found == "its rule is disabled"]
    assert {finding.what for finding in paused} == {"tick WatchFleet", "tick RunSchedules", "tick CentralRunSchedules"}
    return {one.what: one.level for one in document.findings if one.level != "ok" and one not in paused}


def read_everything(cloud: Cloud) -> dict:
    """Return the table, the buckets and the users; without the record of changes."""
    s3 = cloud.connection.client("s3")
    sign_in = connect_sign_in(cloud.connection)
    rows = cloud.connection.client("dynamodb").scan(TableName=cloud.federation.outputs.ledger_table)["Items"]
    buckets = [s3.list_object_versions(Bucket=bucket["Name"]) for bucket in s3.list_buckets()["Buckets"]]
    return {
        "rows": {str(row) for row in rows if row["PK"]["S"] != row_keys.DYNAMO_CHANGES},
        "objects": [(bucket.get("Versions"), bucket.get("DeleteMarkers")) for bucket in buckets],
        "users": accounts.list_users(sign_in),
        "audience": sign_in.audience(),
    }


@contextmanager
def leaving_nothing(cloud: Cloud) -> Iterator[dict]:
    before = read_everything(cloud)
    yield before
    assert read_everything(cloud) == before


def start_command(cloud: Cloud) -> subprocess.Popen:
    command = [sys.executable, "-m", "edgetrain", "doctor", "--deployed"]
    settings = cloud.connection.environment()
    return subprocess.Popen(
        command, env=os.environ | settings, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )


@contextmanager
def prepended(cloud: Cloud, code: dict[str, str]) -> Iterator[None]:
    """Put code before the handlers of these functions."""
    listed = cloud.connection.client("lambda").get_paginator("list_functions").paginate().search("Functions")
    names = {found["state"]: one["FunctionName"] for one in listed if (found := DESCRIPTION.match(one["Description"]))}

    def put(name: str, first: str) -> None:
        put_code(cloud.connection, names[name], {"handler.py": first + (folder_of(name) / "handler.py").read_text()})

    try:
        for name, first in code.items():
            put(name, first)
        yield
    finally:
        for name in code:
            put(name, "")


def test_an_empty_deployment_works_and_only_its_record_of_changes_grows(new):
    with leaving_nothing(new):
        document = deployment(new).doctor()
    assert (document.healthy, problems(document)) == (True, {"web app": "warn", "detection": "warn"}), document
    assert {ROUTES[name].key for name in list_reading_routes()} < {finding.what for finding in document.findings}
    assert (document.release.oldest, document.release.steps) == (__version__, ())
    assert "round" in {finding.what for finding in document.findings}
    recorded = sorted(change.action for change in deployment(new).users.changes().changes)
    assert recorded == ["DownloadModel", "EnrolDevice", "InviteDevice", "RevokeDevice"]


def test_a_second_check_waits_for_the_first_which_renews_its_lease(used):
    rows = TableRows(used.connection.client("dynamodb"), used.federation.outputs.ledger_table)
    order = []

    def note(finding) -> None:
        if finding.what in ("sign-in", "detection"):
            order.append(finding.what)
            eventually(lambda: rows.get(*DYNAMO_DOCTOR, lease.Lease).beats > 0, "the check renews its lease")

    with leaving_nothing(used), ThreadPoolExecutor(2) as pool:
        documents = list(pool.map(lambda _: deployment(used).doctor(note), range(2)))
    assert [problems(document) for document in documents] == [{"web app": "warn"}] * 2
    assert order == ["sign-in", "detection"] * 2


def test_ctrl_c_leaves_nothing(used):
    def interrupt(finding) -> None:
        if finding.what == "device, polls":
            raise KeyboardInterrupt

    with leaving_nothing(used), pytest.raises(KeyboardInterrupt):
        deployment(used).doctor(interrupt)


def test_the_next_check_cleans_up_after_a_kill(used, monkeypatch):
    monkeypatch.setattr(lease, "SILENT_SECONDS", 1)
    script = (
        "import edgetrain, os; edgetrain.connect().doctor(lambda one: one.what == 'round' and os.kill(os.getpid(), 9))"
    )
    with leaving_nothing(used) as before:
        killed = subprocess.run([sys.executable, "-c", script], env=os.environ | used.connection.environment())
        assert killed.returncode == -signal.SIGKILL
        assert all(now != before[kind] for kind, now in read_everything(used).items())
        assert deployment(used).doctor().healthy


def test_crashes_and_throttling_are_named(used, monkeypatch):
    monkeypatch.setattr(examination, "PATIENCE_SECONDS", 0)
    monkeypatch.setattr("edgetrain.doctor.diagnosis.LOG_SECONDS", 2)
    broken = {
        "Rounds": "import lost\n",
        "AggregateTile": "import averages\n",
        "WatchFleet": "import watches\n",
        "AuthoriseDevice": f"raise OSError('no bucket-{used.connection.account}')\n",
    }
    with leaving_nothing(used), prepended(used, broken), throttled_function(DeployedApi(used), "Control"):
        with pytest.raises(TransientError):
            invoke_tick(used.connection, "WatchFleet")
        failed = {finding.what: finding for finding in deployment(used).doctor().findings if finding.level == "fail"}
    assert failed.keys() == {
        "GET /tasks",
        "GET /rounds/{id}/outcome",
        "GET /models/{task}/promotions/{id}",
        "GET /trainings",
        "GET /plans/options",
        "POST /plans",
        "device, polls",
        "round",
        "tick WatchFleet",
    }
    assert "No module named 'averages'" in failed["round"].found
    assert "No module named 'watches'" in failed["tick WatchFleet"].found
    assert "No module named 'lost'" in failed["GET /tasks"].found
    assert "AuthoriseDevice: OSError: no bucket-<account>" in failed["device, polls"].found
    assert "throttled" in failed["POST /plans"].do, failed["POST /plans"]


def test_it_fails_with_the_functions_own_error_if_every_client_signs_as_for_s3(used):
    with leaving_nothing(used), prepended(used, dict.fromkeys(FUNCTIONS, S3_SIGNER)):
        command = start_command(used)
        printed, _ = command.communicate()
    assert command.returncode == 1, printed
    lines = printed.splitlines()
    for what, function in {
        "GET /runs": "Viewing",
        "GET /devices": "Monitoring",
        "device, enrolment": "Fleet",
    }.items():
        (at,) = [at for at, line in enumerate(lines) if line.startswith(f"fail  {what}: 503")]
        assert f"{function}: ClientError: An error occurred (InvalidSignatureException)" in lines[at]
        assert "signs its requests wrongly" in lines[at + 1]
    assert "ok    GET /openapi.json: answers" in lines
    assert used.connection.account not in printed
    assert "x-amz-security-token" not in printed.lower()
