"""Custom resources get the requests that CloudFormation and the CDK's provider framework send."""

import json
import threading
import time
from dataclasses import replace
from typing import Any

import pytest
from botocore.exceptions import ClientError

from localcloud.cloudformation import StackKeeper, worker
from localcloud.cloudformation.custom import handlers
from localcloud.cloudformation.custom.messages import COPIED
from localcloud.functions import InvocationError
from localcloud.tests.helpers.cognito import Browser
from localcloud.tests.helpers.custom_resources import FRAMEWORK, HANDLER, PROVIDER, PYTHON, Bench, allow, custom
from localcloud.tests.helpers.durable import LATEST
from localcloud.tests.helpers.waiting import eventually

OUTPUTS = {"Id": {"Value": {"Ref": "Thing"}}, "Size": {"Value": {"Fn::GetAtt": ["Thing", "Size"]}}}
#: Fails after the custom resource was created or changed.
BROKEN = {"Broken": {"Type": "AWS::SSM::Parameter", "DependsOn": "Thing", "Properties": {"Unknown": 1}}}


@pytest.fixture
def bench(tmp_path) -> Bench:
    return Bench(tmp_path)


def first_failure(bench: Bench) -> str:
    return bench.cloud.failures("S")[0][1]


def test_requests_have_strings_and_results_become_attributes(bench):
    bench.handle = lambda _: {"Data": {"Size": True}}
    bench.cloud.create("S", custom(Deep={"List": [1, 0.5, False]}), Outputs=OUTPUTS)
    bench.cloud.update("S", custom(Deep=2), Outputs=OUTPUTS)
    create, update = bench.events
    assert create["ResourceProperties"] == {"ServiceToken": PROVIDER, "Deep": {"List": ["1", "0.5", "false"]}}
    assert (create["LogicalResourceId"], create["ResourceType"]) == ("Thing", "Custom::Thing")
    assert (update["OldResourceProperties"], update["ResourceProperties"]["Deep"]) == (
        create["ResourceProperties"],
        "2",
    )
    assert bench.cloud.outputs("S") == {"Id": create["RequestId"], "Size": "true"}


def test_only_changed_properties_send_a_request(bench):
    bench.cloud.create("S", custom())
    assert bench.cloud.update("S", custom(), Description="new")["StackStatus"] == "UPDATE_COMPLETE"
    assert len(bench.seen) == 1


CLEAN_UP = "UPDATE_COMPLETE_CLEANUP_IN_PROGRESS"
ROLLBACK = "UPDATE_ROLLBACK_IN_PROGRESS"
ROLLBACK_CLEAN_UP = "UPDATE_ROLLBACK_COMPLETE_CLEANUP_IN_PROGRESS"
UPDATE = ("Update", "a", "UPDATE_IN_PROGRESS")


@pytest.mark.parametrize(
    ("resources", "requests", "left"),
    [
        (custom(Id="b"), [UPDATE, ("Delete", "a", CLEAN_UP)], "b"),
        (custom(Id="a", Fails="Update"), [UPDATE, ("Update", "a", ROLLBACK)], "a"),
        (custom(Id="a", More=1) | BROKEN, [UPDATE, ("Update", "a", ROLLBACK)], "a"),
        (custom(Id="b") | BROKEN, [UPDATE, ("Delete", "b", ROLLBACK_CLEAN_UP)], "a"),
        ({"Topic": {"Type": "AWS::SNS::Topic"}}, [("Delete", "a", CLEAN_UP)], None),
        (custom(Id="a", ServiceToken=HANDLER), [], "a"),
    ],
    ids=["replaced", "failed", "rolled back", "replacement rolled back", "removed", "another token"],
)
def test_the_requests_of_an_update(bench, resources, requests, left):
    bench.cloud.create("S", custom(Id="a"))
    assert bench.cloud.update("S", resources)["StackStatus"].endswith("_COMPLETE")
    assert (bench.seen[1:], bench.cloud.physical("S").get("Thing")) == (requests, left)


def test_a_rollback_swaps_the_properties_and_can_fail(bench):
    bench.cloud.create("S", custom(Fails="Update"))
    assert bench.cloud.update("S", custom(Fails="Update", New=1))["StackStatus"] == "UPDATE_ROLLBACK_FAILED"
    _, forward, back = bench.events
    assert back["OldResourceProperties"] == forward["ResourceProperties"]
    assert back["ResourceProperties"] == forward["OldResourceProperties"]


def test_the_type_cannot_change(bench):
    bench.cloud.create("S", custom())
    with pytest.raises(ClientError, match="Update of resource type is not permitted"):
        bench.cloud.update("S", {"Thing": custom()["Thing"] | {"Type": "AWS::CloudFormation::CustomResource"}})


@pytest.mark.parametrize(
    ("properties", "reason", "deletions"),
    [
        ({"Fails": "Create"}, "Message returned: Error: it is broken", 0),
        ({"Data": {"Size": "x" * 3_900}}, "Response object is too long", 1),
        ({"Id": "x" * 1_025}, "Invalid PhysicalResourceId", 1),
        ({"Data": "text"}, "Data must be an object", 1),
        ({"Data": {"Other": 1}}, "Vendor response doesn't contain Size", 1),
        ({"ServiceTimeout": 3_601}, "from 1 to 3600", 0),
        ({"ServiceToken": f"{HANDLER}-gone"}, "Function not found", 0),
        ({"ServiceToken": "arn:aws:sns:us-east-1:123456789012:topic"}, "only a function's ARN", 0),
    ],
)
def test_a_failed_creation_is_rolled_back(bench, properties, reason, deletions):
    obey = bench.handle
    bench.handle = lambda event: None if event["RequestType"] == "Delete" else obey(event)
    assert bench.cloud.create("S", custom(**properties), Outputs=OUTPUTS)["StackStatus"] == "ROLLBACK_COMPLETE"
    assert reason in first_failure(bench)
    assert [status for action, _, status in bench.seen if action == "Delete"] == ["ROLLBACK_IN_PROGRESS"] * deletions


def test_a_failed_creation_without_rollback_is_repeated(bench):
    body = json.dumps({"Resources": custom(Fails="Create")})
    bench.cloud.cloudformation.create_stack(StackName="S", TemplateBody=body, DisableRollback=True)
    assert bench.cloud.update("S", custom(Id="a"))["StackStatus"] == "UPDATE_COMPLETE"
    assert [action for action, _, _ in bench.seen] == ["Create", "Create"]


@pytest.mark.parametrize(("fails", "reason"), [("Delete", "it is broken"), ("", "cannot change the physical resource")])
def test_a_failed_deletion_keeps_the_stack(bench, fails, reason):
    bench.cloud.create("S", custom(Id="a", Fails=fails))
    obey = bench.handle
    bench.handle = lambda event: obey(event) | {"PhysicalResourceId": "b"}
    bench.cloud.cloudformation.delete_stack(StackName="S")
    assert (bench.cloud.stack("S")["StackStatus"], bench.seen[-1][2]) == ("DELETE_FAILED", "DELETE_IN_PROGRESS")
    assert reason in first_failure(bench)


@pytest.mark.parametrize(
    ("function", "reason"),
    [
        (replace(FRAMEWORK, environment={**FRAMEWORK.environment, "USER_IS_COMPLETE_FUNCTION_ARN": ""}), "is_complete"),
        (replace(FRAMEWORK, handler="index.handler"), "only runs Python functions"),
    ],
)
def test_what_does_not_run_here_is_named(bench, function, reason):
    bench.functions[PROVIDER] = function
    assert bench.cloud.create("S", custom())["StackStatus"] == "ROLLBACK_COMPLETE"
    assert reason in first_failure(bench)


def test_the_framework_needs_the_right_to_invoke(bench):
    bench.cloud.client("iam").delete_role_policy(RoleName="provider", PolicyName="invoke")
    bench.cloud.create("S", custom())
    assert "assumed-role/provider/provider is not authorized to perform: lambda:InvokeFunction" in first_failure(bench)


def test_the_role_of_the_stack_needs_the_right_to_invoke(bench):
    trust = allow(Action="sts:AssumeRole", Principal={"Service": "cloudformation.amazonaws.com"})
    role = bench.cloud.client("iam").create_role(RoleName="deploy", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    bench.cloud.cloudformation.create_stack(
        StackName="S", TemplateBody=json.dumps({"Resources": custom()}), RoleARN=role
    )
    assert f"lambda:InvokeFunction on resource: {PROVIDER}" in first_failure(bench)


def test_the_framework_waits_for_an_inactive_function(bench, monkeypatch):
    refusals = [InvocationError("ResourceNotReadyException", 502, "pending")] * 3

    def require_active() -> None:
        if refusals:
            raise refusals.pop()

    monkeypatch.setattr(handlers, "LOOK_SECONDS", 0)
    bench.functions[HANDLER] = replace(PYTHON, require_active=require_active)
    assert bench.cloud.create("S", custom())["StackStatus"] == "CREATE_COMPLETE"


def test_a_framework_that_times_out_repeats_the_request_and_never_responds(bench):
    bench.functions[PROVIDER] = replace(FRAMEWORK, timeout_seconds=0)
    body = json.dumps({"Resources": custom(ServiceTimeout="1")})
    bench.cloud.cloudformation.create_stack(StackName="S", TemplateBody=body, DisableRollback=True)
    assert "did not receive a response" in first_failure(bench)
    assert bench.events == [bench.events[0]] * 3


@pytest.mark.parametrize(
    ("changes", "requests", "status"),
    [
        ({}, ["Create"], "CREATE_COMPLETE"),
        ({"Status": "FAILED"}, ["Create", "Delete"], "ROLLBACK_FAILED"),
        ({"Status": "OK"}, ["Create", "Delete"], "ROLLBACK_FAILED"),
        ({"RequestId": "another"}, ["Create", "Delete"], "ROLLBACK_FAILED"),
    ],
)
def test_a_function_without_the_framework_uploads_its_response(bench, changes, requests, status):
    def upload(event: dict[str, Any]) -> None:
        response = {"Status": "SUCCESS", "PhysicalResourceId": "a", **{name: event[name] for name in COPIED}}
        Browser(LATEST.front).ask("PUT", event["ResponseURL"], json.dumps(response | changes))

    LATEST.front.serve_public("/_cloudformation/.+", bench.responses)
    bench.handle = upload
    assert bench.cloud.create("S", custom(ServiceToken=HANDLER))["StackStatus"] == status
    assert [action for action, _, _ in bench.seen] == requests


def test_a_restart_calls_no_function_even_if_the_clouds_address_has_changed(bench):
    resources = custom(Id="a", Data={"Size": 3}, Url="here")
    bench.cloud.create("S", resources, Outputs=OUTPUTS)
    bench.restart(lambda value: json.loads(json.dumps(value).replace("here", "there")))
    assert (bench.data.stacks, len(bench.seen), bench.cloud.outputs("S")) == ((1, []), 1, {"Id": "a", "Size": "3"})
    bench.cloud.update("S", resources)
    bench.cloud.cloudformation.delete_stack(StackName="S")
    assert bench.seen[1:] == [UPDATE, ("Delete", "a", "DELETE_IN_PROGRESS")]


def test_a_restart_does_not_clean_up_after_a_failed_update(bench):
    bench.cloud.create("S", {"Topic": {"Type": "AWS::SNS::Topic"}})
    body = json.dumps({"Resources": custom(Id="a") | BROKEN})
    bench.cloud.cloudformation.update_stack(StackName="S", TemplateBody=body, DisableRollback=True)
    bench.restart()
    assert (len(bench.seen), bench.cloud.physical("S")["Thing"]) == (1, "a")


@pytest.fixture
def release(bench, monkeypatch):
    """Create a stack whose function waits for the returned event."""
    monkeypatch.setattr(worker, "PATIENCE_SECONDS", 0)
    event = threading.Event()
    bench.handle = lambda _: event.wait(60)
    assert bench.cloud.create("S", custom())["StackStatus"] == "CREATE_IN_PROGRESS"
    eventually(lambda: bench.seen, "the function is called")
    yield event
    event.set()


def test_a_slow_function_does_not_keep_the_client_waiting(bench, release, monkeypatch):
    keep = StackKeeper.keep
    saved = []

    def keep_slowly(*arguments: Any) -> None:
        time.sleep(0.2)
        saved.append(keep(*arguments))

    monkeypatch.setattr(StackKeeper, "keep", keep_slowly)
    release.set()
    eventually(lambda: bench.cloud.stack("S")["StackStatus"] == "CREATE_COMPLETE", "the stack is created")
    assert saved, "the status was shown before the stack was saved"


def test_a_shutdown_neither_rolls_back_nor_saves(bench, release):
    bench.responses.close()
    with pytest.raises(ClientError, match="shut down"):
        bench.cloud.create("Other", custom())
    bench.restart()
    assert (bench.data.stacks, len(bench.seen)) == ((0, []), 1)
