"""From a Lambda event to a step and back, and the imports of the handlers."""

import io
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import boto3
import pytest
from botocore.awsrequest import AWSResponse
from botocore.exceptions import ClientError
from botocore.utils import parse_timestamp
from pydantic import ValidationError

from edgetrain import limits
from edgetrain.contracts import RoundRequest, SealedReply
from edgetrain.deployment.handlers.descriptions import timestamp_of
from edgetrain.deployment.handlers.state_entry import SUMMING, AssumedClients, round_stores, serve_state
from edgetrain.errors import KeyUnusable
from edgetrain.storage.s3 import S3ObjectStore
from tests.helpers.fakes.api import FakeContext
from tests.helpers.project import ROOT, find_handler
from tests.helpers.rounds.handlers import NAMES, STATES, Context

ROLE = {
    "CLIENT_ROLE_ARN": "arn:aws:iam::123456789012:role/client-data",
    "NOISE_ROLE_ARN": "arn:aws:iam::123456789012:role/edgetrain-noise/noise",
}
#: Additional variables of the functions for central training.
CENTRAL = {
    "ENDPOINTS": "{}",
    "TRAINING_IMAGE": "image",
    "TRAINING_INSTANCE_TYPE": "ml.m5.xlarge",
    "TRAINING_GPUS": "no",
    "TRAINING_TAGS": '{"edgetrain:deployment": "BlueEdgetrain"}',
    "TRAINING_ROLE_ARN": "arn:aws:iam::123456789012:role/job",
}
#: States that run a model.
TRAINING = {"train_client", "evaluate_model", "score_model", "promote_result", "publish_model"}
IMPORT = """
import importlib.util, json, sys
for path in sys.argv[1:]:
    spec = importlib.util.spec_from_file_location("handler", path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    assert callable(module.handler)
print(json.dumps(sorted(sys.modules)))
"""


SESSION = """<AssumeRoleResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleResult><Credentials>
<AccessKeyId>ASIA</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>{token}</SessionToken>
<Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>"""


class Raw(io.BytesIO):
    """The source from which botocore reads a response's body."""

    def stream(self, **_: Any) -> Iterator[bytes]:
        yield self.read()


def test_a_step_is_called_with_its_request(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    # A logger keeps the standard output that existed when the first one of its service was created,
    # so this service is new.
    monkeypatch.setenv("POWERTOOLS_SERVICE_NAME", "a_step_is_called")
    asked = []

    def step(request: RoundRequest) -> SealedReply:
        asked.append(request)
        return SealedReply(run_id=request.run_id, round=request.round, tiles=(0, 1), max_concurrency=6)

    handler = serve_state(RoundRequest, step)
    event = {"run_id": "r", "round": 2}
    assert handler(event, Context()) == {"run_id": "r", "round": 2, "tiles": [0, 1], "max_concurrency": 6}  # type: ignore[arg-type]
    assert asked == [RoundRequest(run_id="r", round=2)]
    line = json.loads(capsys.readouterr().out.splitlines()[-1])
    assert (line["run_id"], line["round"], line["function_request_id"]) == ("r", 2, "id")


def test_a_mapping_is_a_reply_too() -> None:
    handler = serve_state(RoundRequest, lambda request: {"round": request.round})
    assert handler({"run_id": "r", "round": 2}, Context()) == {"round": 2}  # type: ignore[arg-type]


def test_an_event_that_is_no_request_does_not_reach_the_step() -> None:
    handler = serve_state(RoundRequest, lambda _: pytest.fail("called"))
    with pytest.raises(ValidationError):
        handler({"run_id": "r"}, Context())  # type: ignore[arg-type]


def test_a_missing_name_fails_the_cold_start() -> None:
    with pytest.raises(RuntimeError, match="lacks MODELS_BUCKET, LEDGER_TABLE"):
        round_stores({"DATA_BUCKET": "d", "RUNS_BUCKET": "r", "MODELS_BUCKET": ""})


def test_stores_come_from_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "x")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "eu-west-1")
    monkeypatch.setattr(boto3, "DEFAULT_SESSION", None)  # created by the call, and restored afterwards
    monkeypatch.setattr("platform.machine", lambda: "aarch64")
    stores = round_stores(NAMES)
    assert stores.architecture == "arm64"
    names = []
    for store in (stores.data, stores.runs, stores.models):
        assert isinstance(store, S3ObjectStore)
        names.append(store.bucket)
    assert names == ["d", "r", "m"]


def test_the_call_of_the_mask_keeper_outlasts_the_keeper() -> None:
    assert SUMMING.read_timeout > limits.LAMBDA_TIMEOUT_SECONDS
    assert SUMMING.tcp_keepalive


def test_a_function_that_acts_for_clients_needs_the_role() -> None:
    with pytest.raises(RuntimeError, match="lacks CLIENT_ROLE_ARN"):
        AssumedClients(NAMES)


def test_each_client_has_its_own_session_and_all_share_boto3_clients(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "own")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "eu-west-1")
    monkeypatch.setattr(boto3, "DEFAULT_SESSION", None)
    sent: list[tuple[str, str]] = []

    def answer(request: Any, **_: Any) -> AWSResponse:
        token = request.headers.get("X-Amz-Security-Token", b"none")
        sent.append((urlsplit(request.url).netloc, token.decode() if isinstance(token, bytes) else token))
        if "sts" in request.url:
            form = dict(parse_qsl(request.body.decode() if isinstance(request.body, bytes) else request.body))
            assert form["RoleArn"] == ROLE["CLIENT_ROLE_ARN"]
            tags = {form[f"Tags.member.{n}.Key"]: form[f"Tags.member.{n}.Value"] for n in (1, 2)}
            assert form["RoleSessionName"] == f"client-{tags['client']}"
            return AWSResponse(request.url, 200, {}, Raw(SESSION.format(token="/".join(tags.values())).encode()))
        return AWSResponse(request.url, 200, {}, Raw(b"{}"))

    clients = AssumedClients({**NAMES, **ROLE})
    made = []
    real = boto3.Session.client

    def watched(session: boto3.Session, *given: Any, **options: Any) -> Any:
        client = real(session, *given, **options)
        client.meta.events.register("before-send", answer)
        made.append(client)
        return client

    monkeypatch.setattr(boto3.Session, "client", watched)
    for client in ("c3", "c4", "c3"):
        stores = clients.open_stores("r", client)
        assert stores.runs.get("runs/r/run.json") == b"{}"
        assert stores.state_table.receipt("r", 1, client) is None
    asked = [token for _, token in sent]
    assert asked == ["none", "c3/r", "c3/r", "none", "c4/r", "c4/r", "c3/r", "c3/r"]
    assert len(made) == 3


def modules_of(states: set[str]) -> set[str]:
    """Return the modules that a new process has imported when the handlers of `states` are ready."""
    environment = {**os.environ, **NAMES, **ROLE, **CENTRAL, "AWS_DEFAULT_REGION": "eu-west-1", "PYTHONPATH": str(ROOT)}
    paths = [str(find_handler(state)) for state in sorted(states)]
    command = [sys.executable, "-c", IMPORT, *paths]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=True)
    return set(json.loads(done.stdout.splitlines()[-1]))


def test_handlers_that_do_not_train_import_no_runtime() -> None:
    assert len(STATES - TRAINING) == 16
    found = modules_of(STATES - TRAINING)
    assert not {"tensorflow", "keras", "ai_edge_litert", "sklearn", "scipy", "typer", "aws_cdk"} & found
    assert "edgetrain.models.runtime" not in found


def test_handlers_that_train_import_no_tensorflow() -> None:
    assert TRAINING <= STATES
    found = modules_of(TRAINING)
    assert not {"tensorflow", "keras", "sklearn", "typer", "aws_cdk"} & found


@pytest.mark.parametrize(
    "value", ["Sun, 27 Dec 2026 05:14:36 GMT", "2026-12-27 05:14:36 GMT", "2026-12-27T05:14:36.250Z", 1798348476.25]
)
def test_times_in_responses_are_botocores(value: Any) -> None:
    assert timestamp_of(value) == parse_timestamp(value)


@pytest.mark.parametrize(("action", "raised"), [("kms:Decrypt", KeyUnusable), ("s3:GetObject", ClientError)])
def test_a_denied_key_has_its_cause_and_the_remedy(action: str, raised: type[Exception]) -> None:
    message = f"User: x is not authorized to perform: {action} on resource: y"

    def step(_: RoundRequest) -> SealedReply:
        raise ClientError({"Error": {"Code": "AccessDenied", "Message": message}}, "GetObject")

    with pytest.raises(raised, match=message) as failed:
        serve_state(RoundRequest, step)({"run_id": "r", "round": 1}, FakeContext())
    assert ("from_bucket_attributes" in str(failed.value)) == (raised is KeyUnusable)
