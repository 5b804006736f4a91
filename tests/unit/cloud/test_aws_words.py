"""Requests of the clients to AWS, and the conversion of the responses (stubbed, without sockets)."""

from datetime import UTC, datetime
from types import SimpleNamespace

import boto3
import pytest
from botocore.awsrequest import AWSResponse
from botocore.exceptions import ClientError, EndpointConnectionError
from botocore.stub import Stubber

from edgetrain.cloud import logs
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import OPTIONAL, STACKS, Outputs, read_outputs, read_stacks
from edgetrain.documents.general import LogLine
from edgetrain.errors import CloudNotRunning, NotDeployed, TransientError, UsageError
from edgetrain.storage.executions import StepFunctionsExecutions

MACHINE = "arn:aws:states:us-east-1:123456789012:stateMachine:F"
EXECUTION = "arn:aws:states:us-east-1:123456789012:execution:F:run"
NOW = datetime(2026, 1, 2, tzinfo=UTC)


def stubbed(service):
    client = boto3.client(service, region_name="us-east-1", aws_access_key_id="x", aws_secret_access_key="x")
    stub = Stubber(client)
    stub.activate()
    return client, stub


# --- executions


@pytest.fixture
def states():
    client, stub = stubbed("stepfunctions")
    yield StepFunctionsExecutions(client, MACHINE), stub
    stub.assert_no_pending_responses()


def test_start(states):
    executions, stub = states
    answer = {"executionArn": EXECUTION, "startDate": NOW}
    stub.add_response("start_execution", answer, {"stateMachineArn": MACHINE, "name": "run", "input": "{}"})
    assert executions.start("run", "{}") == EXECUTION


def test_one_that_was_just_started_runs_though_it_is_not_known_yet():
    """DescribeExecution is eventually consistent, so a new execution may be reported as missing."""
    client, stub = stubbed("stepfunctions")
    now = [0.0]
    executions = StepFunctionsExecutions(client, MACHINE, clock=lambda: now[0])
    stub.add_response("start_execution", {"executionArn": EXECUTION, "startDate": NOW})
    executions.start("run", "{}")
    for _ in range(3):
        stub.add_client_error("describe_execution", "ExecutionDoesNotExist")
    found = executions.describe(EXECUTION)
    assert (found.arn, found.status, found.input) == (EXECUTION, "RUNNING", "{}")
    assert executions.describe(f"{EXECUTION}-of-somebody") is None
    now[0] = 61.0
    assert executions.describe(EXECUTION) is None


def test_a_name_that_was_used(states):
    executions, stub = states
    stub.add_client_error("start_execution", "ExecutionAlreadyExists")
    assert executions.start("run", "{}") is None


def test_an_execution_is_found_by_its_name(states):
    executions, stub = states
    answer = {
        "executionArn": EXECUTION,
        "stateMachineArn": MACHINE,
        "status": "RUNNING",
        "startDate": NOW,
        "input": "[1]",
    }
    stub.add_response("describe_execution", answer, {"executionArn": EXECUTION})
    found = executions.named("run")
    assert (found.arn, found.status, found.input) == (EXECUTION, "RUNNING", "[1]")


def test_throttling_may_be_tried_again(states):
    executions, stub = states
    stub.add_client_error("start_execution", "ThrottlingException")
    with pytest.raises(TransientError):
        executions.start("run", "{}")


def test_what_we_may_not_do_is_awss_own_error(states):
    executions, stub = states
    stub.add_client_error("start_execution", "AccessDeniedException")
    stub.add_client_error("describe_execution", "AccessDeniedException")
    with pytest.raises(ClientError):
        executions.start("run", "{}")
    with pytest.raises(ClientError):
        executions.describe(EXECUTION)


def test_describe(states):
    executions, stub = states
    answer = {
        "executionArn": EXECUTION,
        "stateMachineArn": MACHINE,
        "status": "FAILED",
        "startDate": NOW,
        "error": "QuorumNotReached",
        "cause": "2 of 8",
    }
    stub.add_response("describe_execution", answer, {"executionArn": EXECUTION})
    found = executions.describe(EXECUTION)
    assert (found.status, found.error, found.cause) == ("FAILED", "QuorumNotReached", "2 of 8")
    stub.add_client_error("describe_execution", "ExecutionDoesNotExist")
    assert executions.describe(EXECUTION) is None


def test_stop(states):
    executions, stub = states
    sent = {"executionArn": EXECUTION, "error": "RunStopped", "cause": "enough"}
    stub.add_response("stop_execution", {"stopDate": NOW}, sent)
    executions.stop(EXECUTION, "enough")


# --- outputs


def stack(name, **outputs):
    return {
        "StackName": name,
        "CreationTime": NOW,
        "StackStatus": "CREATE_COMPLETE",
        "Outputs": [{"OutputKey": key, "OutputValue": value} for key, value in outputs.items()],
    }


def answers(stub, *stacks):
    """Stub CloudFormation, which knows these stacks of the application only."""
    standing = {described["StackName"]: described for described in stacks}
    for name in STACKS:
        if name in standing:
            stub.add_response("describe_stacks", {"Stacks": [standing[name]]}, {"StackName": name})
        else:
            stub.add_client_error("describe_stacks", "ValidationError", expected_params={"StackName": name})


def test_outputs_of_all_stacks_without_references_between_stacks():
    client, stub = stubbed("cloudformation")
    answers(
        stub,
        stack("EdgetrainStorage", DataBucket="d", RunsBucket="r", ExportsOutputRefData="d"),
        stack("EdgetrainFederated", StateMachineArn="a"),
        stack("EdgetrainInference", ObjectsEndpoint="e"),
    )
    assert read_outputs(SimpleNamespace(stack=None, client=lambda _: client)) == {
        "DataBucket": "d",
        "RunsBucket": "r",
        "StateMachineArn": "a",
        "ObjectsEndpoint": "e",
    }


def test_the_packed_outputs_of_several_stacks_are_unpacked():
    client, stub = stubbed("cloudformation")
    answers(
        stub,
        stack("EdgetrainStorage", LedgerTable="t", ForCommands='{"DataBucket": "d", "SettingCount": "0"}'),
        stack("EdgetrainEdge", ForCommands='{"ApiId": "a"}'),
    )
    flat = read_outputs(SimpleNamespace(stack=None, client=lambda _: client))
    assert flat == {"LedgerTable": "t", "DataBucket": "d", "SettingCount": "0", "ApiId": "a"}


def test_a_stack_that_is_not_there_adds_nothing():
    client, stub = stubbed("cloudformation")
    answers(stub, stack("EdgetrainFederated"))
    assert read_stacks(SimpleNamespace(stack=None, client=lambda _: client)) == (
        {"EdgetrainFederated": "CREATE_COMPLETE"},
        {},
    )
    stub.add_client_error("describe_stacks", "AccessDenied")
    with pytest.raises(ClientError):
        read_stacks(SimpleNamespace(stack=None, client=lambda _: client))


def test_a_cloud_that_does_not_answer(monkeypatch):
    client, _ = stubbed("cloudformation")

    def refuse(**_words):
        raise EndpointConnectionError(endpoint_url="http://127.0.0.1:1")

    monkeypatch.setattr(client, "describe_stacks", refuse)
    with pytest.raises(CloudNotRunning, match="edgetrain up"):
        read_outputs(SimpleNamespace(stack=None, client=lambda _: client))


def test_outputs_that_are_missing_are_named():
    with pytest.raises(NotDeployed, match="no ModelsBucket, LedgerTable, StateMachineArn"):
        Outputs.parse({"DataBucket": "d", "RunsBucket": "r"})


FLAT = {"DataBucket": "d", "RunsBucket": "r", "ModelsBucket": "m", "LedgerTable": "l", "StateMachineArn": "a"}


def test_without_the_api_the_federated_side_is_all_there_is():
    outputs = Outputs.parse(FLAT)
    assert outputs == Outputs("d", "r", "m", "l", "a")
    with pytest.raises(NotDeployed, match="no api_url"):
        outputs.require("api_url")


def test_the_apis_outputs_are_fields():
    flat = {**FLAT, **{name: name for name in OPTIONAL}, "ObjectsEndpoint": "e", "Other": "x"}
    outputs = Outputs.parse(flat)
    assert outputs.endpoints == {"objects": "e"}
    assert (outputs.require("api_url"), outputs.distribution_id) == ("ApiUrl", "DistributionId")
    named = {outputs.user_pool_id, outputs.sign_in_url, outputs.api_id, outputs.authorizer_id, outputs.web_client_id}
    assert named | {outputs.web_url, outputs.web_bucket} == set(OPTIONAL) - {"ApiUrl", "DistributionId"}


# --- logs


class Functions:
    """Responses of CloudFormation and Lambda for `log_groups`."""

    is_local = True
    stack = None

    def __init__(self, resources):
        self.resources = resources

    def client(self, service):
        return {"cloudformation": self, "lambda": self}[service]

    def place(self):
        return "this cloud"

    def get_paginator(self, name):
        assert name == "list_stack_resources"
        return self

    def paginate(self, *, StackName):  # noqa: N803 (boto3's name)
        if StackName not in self.resources:
            raise ClientError({"Error": {"Code": "ValidationError"}}, "ListStackResources")
        return [{"StackResourceSummaries": self.resources[StackName]}]

    def get_function_configuration(self, *, FunctionName):  # noqa: N803
        given = {"LoggingConfig": {"LogGroup": "/given"}} if FunctionName == "train" else {}
        state = {"train": "TrainClient", "start": "StartRun"}.get(FunctionName)
        return {
            "FunctionName": FunctionName,
            "LastModified": "",
            "Description": f"Edgetrain: state {state}" if state else "",
            **given,
        }


def resource(logical, physical, kind="AWS::Lambda::Function", status="CREATE_COMPLETE"):
    return {
        "LogicalResourceId": logical,
        "PhysicalResourceId": physical,
        "ResourceType": kind,
        "ResourceStatus": status,
    }


def test_idle_ticks_do_not_fill_the_logs_of_all_functions():
    lines = [
        "START RequestId: 1",
        "REPORT RequestId: 1\tDuration: 9 ms",
        "dropped",
        "REPORT RequestId: 2\tStatus: timeout",
    ]
    events = Events(a=list(enumerate(lines)), b=[(9, lines[0])])
    for groups, shown in (({"StartRun": "b"}, [*lines[2:], lines[0]]), ({}, lines)):
        assert [line.message for line in logs.LogReader(events, {"WatchFleet": "a"} | groups, since=0).read()] == shown


def test_log_groups_by_state():
    resources = [
        resource("TrainClientFunction0A1B2C3D", "train"),
        resource("StartRunFunctionFFFFFFFF", "start"),
        resource("TrainClientFunctionRole0A1B2C3D", "role", "AWS::IAM::Role"),
        resource("SomethingElse", "other"),
    ]
    found = logs.log_groups(Functions({"EdgetrainFederated": resources}))
    assert found == {"StartRun": "/aws/lambda/start", "TrainClient": "/given"}


def test_a_function_that_a_rollback_has_deleted_is_not_deployed():
    deleted = resource("TrainClientFunction0A1B2C3D", "train", status="DELETE_COMPLETE")
    with pytest.raises(NotDeployed):
        logs.log_groups(Functions({"EdgetrainFederated": [deleted]}))


def test_without_functions_nothing_is_deployed():
    with pytest.raises(NotDeployed):
        logs.log_groups(Functions({}))


@pytest.mark.parametrize("name", ["TrainClient", "train_client", "trainclient"])
def test_a_function_goes_by_its_state_or_its_folder(name):
    assert logs.choose({"StartRun": "/a", "TrainClient": "/b"}, name) == {"TrainClient": "/b"}


class Events:
    """Log events by group. `filter_log_events` returns those after a given time."""

    def __init__(self, **groups):
        self.groups = groups

    def get_paginator(self, name):
        assert name == "filter_log_events"
        return self

    def paginate(self, *, logGroupName, startTime):  # noqa: N803
        if logGroupName not in self.groups:
            raise ClientError({"Error": {"Code": "ResourceNotFoundException"}}, "FilterLogEvents")
        events = [
            {"eventId": f"{logGroupName}{number}", "timestamp": time, "message": text}
            for number, (time, text) in enumerate(self.groups[logGroupName])
        ]
        yield {"events": [event for event in events if event["timestamp"] >= startTime]}


def test_each_event_is_read_once_and_in_order():
    events = Events(a=[(1000, "one\n"), (3000, "three")], b=[(2000, "two")])
    reader = logs.LogReader(events, {"A": "a", "B": "b", "C": "never written"}, since=0)
    assert [(line.function, line.message) for line in reader.read()] == [("A", "one"), ("B", "two"), ("A", "three")]
    assert reader.read() == []
    events.groups["a"] += [(3000, "same moment"), (4000, "four")]
    assert [line.message for line in reader.read()] == ["same moment", "four"]
    assert reader.read() == []


def test_nothing_older_than_asked_for():
    reader = logs.LogReader(Events(a=[(1000, "old"), (5000, "new")]), {"A": "a"}, since=2)
    (line,) = reader.read()
    assert line == LogLine(function="A", timestamp="1970-01-01T00:00:05.000+00:00", message="new")


def test_following_reads_after_each_pause():
    events = Events(a=[(1000, "first")])
    pauses = []

    def sleep(seconds):
        pauses.append(seconds)
        if len(pauses) == 2:
            raise KeyboardInterrupt
        events.groups["a"].append((2000, "second"))

    lines = logs.follow_logs(logs.LogReader(events, {"A": "a"}, since=0), interval=7, sleep=sleep)
    assert [next(lines).message, next(lines).message] == ["first", "second"]
    with pytest.raises(KeyboardInterrupt):
        next(lines)
    assert pauses == [7, 7]


# --- connection


def test_an_embedded_cloud_needs_no_settings_of_the_users(monkeypatch):
    monkeypatch.delenv("no_proxy", raising=False)
    monkeypatch.setenv("NO_PROXY", "a.example")
    connection = Connection.embedded("http://127.0.0.1:4566")
    client = connection.client("s3")
    assert client.meta.endpoint_url == "http://127.0.0.1:4566"
    assert client.meta.region_name == "us-east-1"
    assert connection.is_local
    assert connection.environment() == {
        "AWS_ENDPOINT_URL": "http://127.0.0.1:4566",
        "AWS_ACCESS_KEY_ID": "edgetrain",
        "AWS_SECRET_ACCESS_KEY": "edgetrain",
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_REGION": "us-east-1",
        "no_proxy": "a.example,127.0.0.1,localhost",
        "NO_PROXY": "a.example,127.0.0.1,localhost",
    }


def test_an_embedded_cloud_is_used_without_a_proxy(monkeypatch):
    monkeypatch.delenv("no_proxy", raising=False)
    monkeypatch.delenv("NO_PROXY", raising=False)
    monkeypatch.setenv("https_proxy", "http://proxy.example:3128")
    assert Connection.embedded("http://127.0.0.1:4566").client("sts").meta.config.proxies == {}
    keys = {
        "region": "us-east-1",
        "access_key": "x",
        "secret_key": "x",
    }  # set explicitly, or boto3 would search for them
    for aws in (Connection(**keys), Connection("https://aws.example", **keys)):
        assert aws.client("sts").meta.config.proxies is None  # botocore then uses the environment's proxies


def test_a_proxy_that_refuses_is_named():
    class Page:
        def stream(self):
            yield b"<html>denied by policy</html>"

    def answer(request, **_):
        return AWSResponse(request.url, 403, {"Content-Type": "text/html"}, Page())

    client = Connection.embedded("http://127.0.0.1:4566").client("cloudformation")
    client.meta.events.register("before-send", answer)
    with pytest.raises(UsageError, match="a proxy answered instead of AWS"):
        client.describe_stacks()


def test_aws_gets_no_settings_of_an_embedded_cloud():
    assert Connection().environment() == {}
    assert not Connection().is_local
