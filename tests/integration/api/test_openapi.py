"""The published API description, the collection generated from it, and the documented responses."""

import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from edgetrain.common.application.node import node_environment
from edgetrain.server.api.openapi import SCOPES, document, text_of
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.player import Player
from tests.helpers.cloud.session import throttled_function
from tests.helpers.project import ROOT
from tools import postman

NEWMAN = ROOT / "node_modules" / "newman" / "bin" / "newman.js"
#: Checks of Schemathesis that cannot succeed, with the reason. All others run.
LEFT_OUT = {
    "positive_data_acceptance": "text that fits the schema of `file` is not yet an image: only its bytes say",
    "unsupported_method": "API Gateway answers 404, not 405, to a method that a path has no route for",
    "allow_header_conformance": "and with that no Allow header",
}
#: A run has its details and a report only when the state machine has begun it, a moment after `POST /runs`.
SETTINGS = """
[[operations]]
include-path-regex = "^/runs/.run./(details|report)$"
checks.ensure_resource_availability.enabled = false
"""
EXAMPLES = 20
#: Routes that require tokens signed by a device's own key (tests/integration/devices).
#: Enrolment registers that key, without a token.
DEVICES = "/device/(?!enrolment)"
#: Routes that would change the versions, devices and sites of other tests (tests/unit/server/api/test_every_route.py
#: sends them such requests).
CHANGING = "/(promotions|rollout|rollback|suspend|resume|revoke)"


def test_the_copy_in_the_documentation_equals_the_served_one(api):
    served = api.request("GET", "/openapi.json", headers={}).json()
    assert served == document(api.outputs.require("sign_in_url"))
    assert postman.OPENAPI.read_text(encoding="utf-8") == text_of(document())


def test_the_collection_is_current():
    """If this fails, run `make generate`."""
    assert postman.COLLECTION.read_text(encoding="utf-8") == postman.collection(postman.OPENAPI)


@pytest.fixture
def token(api):
    """Return a token that every route accepts."""
    return api.token_of(api.new_client(*SCOPES))


@pytest.fixture
def waiting_runs(api):
    """Let the runs that a test starts wait before their first round, and stop them afterwards.

    Otherwise they train beside other tests.
    """
    with throttled_function(api, "SelectClients"):
        yield
        states = api.cloud.connection.client("stepfunctions")
        machine = api.outputs.state_machine_arn
        for execution in states.list_executions(stateMachineArn=machine, statusFilter="RUNNING")["executions"]:
            states.stop_execution(executionArn=execution["executionArn"])


@pytest.mark.usefixtures("waiting_runs")
def test_newman_runs_the_collection(api, token, tmp_path):
    Player.with_program(api.cloud).data(clients=10, seed=1)  # the collection starts a run
    report = tmp_path / "report.json"
    settings = {"baseUrl": api.url, "token": token}
    command = ["node", str(NEWMAN), "run", str(postman.COLLECTION), "--reporters", "json"]
    command += ["--reporter-json-export", str(report)]
    command += [word for name, value in settings.items() for word in ("--env-var", f"{name}={value}")]
    with ThreadPoolExecutor(1) as pool, throttled_function(api, "StartRun"):  # as in a cold start, the run begins late
        newman = pool.submit(
            subprocess.run, command, env=node_environment(), capture_output=True, text=True, timeout=180
        )
        eventually(
            lambda: newman.done() or api.request("GET", "/runs/first-run").status_code == 200, "the run is started"
        )
    ended = newman.result()
    run = json.loads(report.read_text())["run"]
    assert [(failure["source"]["name"], failure["error"]["message"]) for failure in run["failures"]] == []
    assert ended.returncode == 0, ended.stdout + ended.stderr
    operations = [operation for path in document()["paths"].values() for operation in path.values()]
    assert run["stats"]["items"]["total"] == sum(
        not set(postman.LEFT_OUT).intersection(operation["tags"]) for operation in operations
    )
    assert run["stats"]["assertions"]["total"] >= 3 * run["stats"]["items"]["total"]


@pytest.mark.timeout(600)
@pytest.mark.usefixtures("waiting_runs")
def test_schemathesis_finds_no_answer_that_was_not_promised(api, token, tmp_path):
    """Send hundreds of valid and invalid requests that are generated from the description,
    the same ones in each test.
    """
    command = [sys.executable, "-m", "schemathesis.cli", "run", f"{api.url}/openapi.json", "--url", api.url]
    command += ["--header", f"Authorization: Bearer {token}", "--seed", "7", "--max-examples", str(EXAMPLES)]
    command += ["--exclude-checks", ",".join(LEFT_OUT), "--continue-on-failure", "--no-color"]
    command += ["--exclude-path-regex", f"^{DEVICES}|{CHANGING}"]
    (tmp_path / "schemathesis.toml").write_text(SETTINGS)
    ended = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=580)
    assert ended.returncode == 0, ended.stdout
    assert "Tested: 44" in ended.stdout, ended.stdout  # all except for the document itself
