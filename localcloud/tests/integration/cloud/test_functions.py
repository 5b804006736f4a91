"""A function from its template to its response, through AWS's own client."""

import base64
import json
from functools import partial

import pytest
from botocore.exceptions import ClientError

from localcloud import process
from localcloud.settings import Settings
from localcloud.tests.helpers.cloud_functions import deploy_function
from localcloud.tests.helpers.empty_cloud import make_client
from localcloud.tests.helpers.waiting import eventually


@pytest.fixture(scope="module")
def function(empty_cloud) -> str:
    return deploy_function(lambda service: make_client(empty_cloud.endpoint, service), "Functions")


def test_an_answer(client, function):
    reply = client("lambda").invoke(FunctionName=function, Payload=b'{"who": true}', LogType="Tail")
    answer = json.loads(reply["Payload"].read())
    assert (reply["StatusCode"], reply["ExecutedVersion"]) == (200, "$LATEST")
    assert (answer["answer"], answer["name"]) == ("42", function)
    assert ":assumed-role/Functions-Role-" in answer["who"]
    log = base64.b64decode(reply["LogResult"]).decode()
    assert 'event {"who": true}' in log
    assert "REPORT RequestId:" in log


def test_an_exception_is_a_function_error(client, function):
    reply = client("lambda").invoke(FunctionName=function, Payload=b'{"fails": true}')
    assert reply["FunctionError"] == "Unhandled"
    error = json.loads(reply["Payload"].read())
    assert (error["errorType"], error["errorMessage"]) == ("LookupError", "as asked")


def test_by_arn_and_dry(client, function):
    functions = client("lambda")
    arn = functions.get_function_configuration(FunctionName=function)["FunctionArn"]
    assert functions.invoke(FunctionName=arn, Payload=b"{}")["StatusCode"] == 200
    assert functions.invoke(FunctionName=function, InvocationType="DryRun")["StatusCode"] == 204
    with pytest.raises(ClientError) as caught:
        functions.invoke(FunctionName="nobody", Payload=b"{}")
    assert caught.value.response["Error"]["Code"] == "ResourceNotFoundException"


def test_its_log_is_in_its_log_group(client, function):
    functions = client("lambda")
    logs = client("logs")
    group = functions.get_function_configuration(FunctionName=function)["LoggingConfig"]["LogGroup"]
    request_id = functions.invoke(FunctionName=function, Payload=b"{}")["ResponseMetadata"]["RequestId"]
    messages: list[str] = []
    while not any(f"REPORT RequestId: {request_id}" in message for message in messages):
        messages = [event["message"] for event in logs.filter_log_events(logGroupName=group)["events"]]
    assert any(message.startswith(f"START RequestId: {request_id}") for message in messages)


def test_an_updated_stack_runs_the_new_code_and_settings(client):
    function = deploy_function(client, "Changing", answer="old")
    invoke = client("lambda").invoke
    assert json.loads(invoke(FunctionName=function, Payload=b"{}")["Payload"].read())["answer"] == "old"
    deploy_function(client, "Changing", answer="new")
    assert json.loads(invoke(FunctionName=function, Payload=b"{}")["Payload"].read())["answer"] == "new"
    deploy_function(client, "Changing", code="def handler(event, context): return 'another'", answer="new")
    assert json.loads(invoke(FunctionName=function, Payload=b"{}")["Payload"].read()) == "another"


@pytest.mark.parametrize("principal", ["111122223333", "arn:aws:iam::111122223333:role/application"])
def test_a_permission_for_another_account(client, name, principal):
    functions = client("lambda")
    function = deploy_function(client, name)
    functions.add_permission(
        FunctionName=function, StatementId="other", Action="lambda:InvokeFunction", Principal=principal
    )
    assert json.loads(functions.invoke(FunctionName=function, Payload=b"{}")["Payload"].read())["answer"] == "42"
    if principal.isdecimal():
        (statement,) = json.loads(functions.get_policy(FunctionName=function)["Policy"])["Statement"]
        assert statement["Principal"] == {"AWS": "arn:aws:iam::111122223333:root"}


@pytest.mark.parametrize(
    ("place", "code"),
    [
        ("arn:aws:lambda:us-east-1:111122223333", "AccessDeniedException"),
        ("111122223333", "AccessDeniedException"),
        ("arn:aws:lambda:eu-west-1:123456789012", "ResourceNotFoundException"),
    ],
)
def test_a_function_elsewhere_is_not_the_one_of_its_name_here(client, function, place, code):
    with pytest.raises(ClientError, match=code):
        client("lambda").invoke(FunctionName=f"{place}:function:{function}", Payload=b"{}")
    for here in ("arn:aws:lambda:us-east-1:123456789012", "123456789012"):
        assert client("lambda").invoke(FunctionName=f"{here}:function:{function}", Payload=b"{}")["StatusCode"] == 200


HELD = """
import pathlib, time

def handler(event, context):
    pathlib.Path(event, context.aws_request_id).touch()
    while not pathlib.Path(event, "go").exists():
        time.sleep(0.01)
"""


def test_an_account_with_a_small_quota(tmp_path):
    running = process.start(tmp_path / "cloud", port=0, settings=Settings(lambda_concurrency=2))
    marks = tmp_path / "marks"
    marks.mkdir()
    try:
        client = partial(make_client, running.endpoint)
        functions = client("lambda")
        held = deploy_function(client, "A", code=HELD)
        other = deploy_function(client, "B")
        limit = functions.get_account_settings()["AccountLimit"]
        assert (limit["ConcurrentExecutions"], limit["UnreservedConcurrentExecutions"]) == (2, 2)
        with pytest.raises(ClientError, match=r"below its minimum value of \[2\]"):
            functions.put_function_concurrency(FunctionName=held, ReservedConcurrentExecutions=1)
        for _ in range(2):
            functions.invoke(FunctionName=held, Payload=json.dumps(str(marks)), InvocationType="Event")
        eventually(lambda: len(list(marks.iterdir())) == 2, "both run")
        with pytest.raises(functions.exceptions.TooManyRequestsException) as refused:
            functions.invoke(FunctionName=other)
        assert refused.value.response["Reason"] == "ConcurrentInvocationLimitExceeded"
        (marks / "go").touch()
        assert make_client(running.endpoint, "lambda", attempts=8).invoke(FunctionName=other)["StatusCode"] == 200
    finally:
        process.stop(tmp_path / "cloud")


def test_reserved_concurrency_is_subtracted_from_the_quota(client, function):
    functions = client("lambda")
    functions.put_function_concurrency(FunctionName=function, ReservedConcurrentExecutions=900)
    try:
        assert functions.get_account_settings()["AccountLimit"]["UnreservedConcurrentExecutions"] == 100
        with pytest.raises(ClientError, match=r"below its minimum value of \[100\]"):
            functions.put_function_concurrency(FunctionName=function, ReservedConcurrentExecutions=901)
    finally:
        functions.delete_function_concurrency(FunctionName=function)


def test_an_inactive_function_is_restored_by_an_invocation(client, name):
    functions = client("lambda")
    function = deploy_function(client, name)
    described = partial(functions.get_function_configuration, FunctionName=function)
    functions.tag_resource(Resource=described()["FunctionArn"], Tags={"localcloud:inactive": "2"})
    assert described()["State"] == "Inactive"
    with pytest.raises(ClientError, match="CodeArtifactUserPendingException"):
        functions.invoke(FunctionName=function)
    eventually(lambda: described()["State"] == "Active", "it is restored")
    assert functions.invoke(FunctionName=function)["StatusCode"] == 200

    network = {"SubnetIds": ["subnet-1"], "SecurityGroupIds": ["sg-1"]}
    functions.update_function_configuration(FunctionName=function, VpcConfig=network)
    functions.tag_resource(Resource=described()["FunctionArn"], Tags={"localcloud:inactive": "600"})
    for _ in range(2):
        with pytest.raises(ClientError, match="ResourceNotReadyException"):
            functions.invoke(FunctionName=function)
        assert described()["State"] == "Pending"
