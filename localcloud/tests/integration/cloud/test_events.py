"""Rules of a deployed stack: an event starts a state machine and a function, if roles and policies allow it."""

import json
import time
from typing import Any

import pytest

from localcloud.tests.helpers.cloud_functions import resources
from localcloud.tests.helpers.empty_cloud import make_client

STACK = "Events"
CODE = "def handler(event, context): print('given', event)"
EVENTS = "events.amazonaws.com"


def role(service: str, *actions: str) -> dict[str, Any]:
    trusted = {"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"}
    allowed = {"Effect": "Allow", "Action": list(actions), "Resource": {"Ref": "Machine"}}
    policy = {"PolicyName": "Grants", "PolicyDocument": {"Version": "2012-10-17", "Statement": [allowed]}}
    properties = {
        "AssumeRolePolicyDocument": {"Version": "2012-10-17", "Statement": [trusted]},
        "Policies": [policy] if actions else [],
    }
    return {"Type": "AWS::IAM::Role", "Properties": properties}


def rule(pattern: dict[str, Any], *targets: dict[str, Any]) -> dict[str, Any]:
    listed = [{"Id": str(number), **target} for number, target in enumerate(targets)]
    return {"Type": "AWS::Events::Rule", "Properties": {"EventPattern": pattern, "Targets": listed}}


def machine(taking: str, **given: Any) -> dict[str, Any]:
    return {"Arn": {"Ref": "Machine"}, "RoleArn": {"Fn::GetAtt": [taking, "Arn"]}, **given}


def permission(of: str) -> dict[str, Any]:
    properties = {
        "FunctionName": {"Ref": "Function"},
        "Action": "lambda:InvokeFunction",
        "Principal": EVENTS,
        "SourceArn": {"Fn::GetAtt": [of, "Arn"]},
    }
    return {"Type": "AWS::Lambda::Permission", "Properties": properties}


def template() -> dict[str, Any]:
    function = {"Arn": {"Fn::GetAtt": ["Function", "Arn"]}}
    sold = {"InputPathsMap": {"what": "$.detail.what"}, "InputTemplate": '{"sold": <what>}'}
    ended = {"source": ["aws.states"], "detail": {"status": ["SUCCEEDED"], "stateMachineArn": [{"Ref": "Machine"}]}}
    keep = {"StartAt": "Keep", "States": {"Keep": {"Type": "Pass", "End": True}}}
    return {
        **resources(code=CODE),
        "MachineRole": role("states.amazonaws.com"),
        "Machine": {
            "Type": "AWS::StepFunctions::StateMachine",
            "Properties": {"RoleArn": {"Fn::GetAtt": ["MachineRole", "Arn"]}, "DefinitionString": json.dumps(keep)},
        },
        "Starter": role(EVENTS, "states:StartExecution"),
        "Powerless": role(EVENTS, "states:DescribeStateMachine"),
        "Denied": rule({"source": ["shop"]}, machine("Powerless"), function),
        "Sold": rule({"source": ["shop"]}, machine("Starter", InputTransformer=sold)),
        "Ended": rule(ended, {**function, "InputPath": "$.detail.output"}),
        "Permission": permission("Ended"),
    }


@pytest.fixture(scope="module")
def stack(empty_cloud):
    formation = make_client(empty_cloud.endpoint, "cloudformation")
    formation.create_stack(StackName=STACK, TemplateBody=json.dumps({"Resources": template()}))
    events = formation.describe_stack_events(StackName=STACK)["StackEvents"]
    assert [event for event in events if "FAILED" in event["ResourceStatus"]] == []
    listed = formation.list_stack_resources(StackName=STACK)["StackResourceSummaries"]
    yield {resource["LogicalResourceId"]: resource["PhysicalResourceId"] for resource in listed}
    formation.delete_stack(StackName=STACK)


def test_an_event_starts_permitted_targets(client, stack):
    entry = {"Source": "shop", "DetailType": "sold", "Detail": '{"what": "cup"}'}
    assert client("events").put_events(Entries=[entry])["FailedEntryCount"] == 0
    logs = client("logs")
    lines = []
    end = time.monotonic() + 30
    while not lines and time.monotonic() < end:
        found = logs.filter_log_events(logGroupName=stack["Group"], filterPattern="given")["events"]
        lines = [event["message"].strip() for event in found]
    # The function's policy only allows the rule that matches the execution's end.
    assert lines == ['given {"sold":"cup"}']
    states = client("stepfunctions")
    (execution,) = states.list_executions(stateMachineArn=stack["Machine"])["executions"]
    description = states.describe_execution(executionArn=execution["executionArn"])
    assert (description["status"], json.loads(description["input"])) == ("SUCCEEDED", {"sold": "cup"})
