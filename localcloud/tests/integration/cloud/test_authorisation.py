"""Permissions in a running cloud: functions, state machines and stacks can do what their roles allow."""

import json
from typing import Any

from localcloud.tests.helpers.cloud_functions import deploy_function
from localcloud.tests.helpers.cloud_machines import play, run
from localcloud.tests.helpers.empty_cloud import ROLE, Client

WRITES = """
import boto3
from botocore.exceptions import ClientError

def handler(event, context):
    try:
        boto3.client("s3").put_object(Bucket=event["bucket"], Key="k", Body=b"")
    except ClientError as error:
        return error.response["Error"]
"""
TASK = {"Type": "Task", "Resource": "arn:aws:states:::lambda:invoke", "End": True}


def make_role(client: Client, name: str, service: str, *grants: dict[str, Any]) -> str:
    trust = {"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"}
    arn: str = client("iam").create_role(RoleName=name, AssumeRolePolicyDocument=document(trust))["Role"]["Arn"]
    if grants:
        client("iam").put_role_policy(RoleName=name, PolicyName="Grants", PolicyDocument=document(*grants))
    return arn


def document(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def test_a_function_has_its_roles_permissions(client: Client, name: str) -> None:
    client("s3").create_bucket(Bucket=name)
    function = deploy_function(client, f"Writes-{name}", code=WRITES)
    invoked = client("lambda").invoke(FunctionName=function, Payload=json.dumps({"bucket": name}))
    error = json.loads(invoked["Payload"].read())
    assert error["Code"] == "AccessDenied"
    assert f":assumed-role/Writes-{name}" in error["Message"]
    assert error["Message"].endswith("because no identity-based policy allows the s3:PutObject action")


def test_a_state_machine_has_its_roles_permissions(client: Client, name: str) -> None:
    function = deploy_function(client, f"Called-{name}")
    role = make_role(client, name, "states.amazonaws.com")
    machine = {"StartAt": "T", "States": {"T": {**TASK, "Parameters": {"FunctionName": function}}}}
    states = client("stepfunctions")
    arn = states.create_state_machine(name=name, definition=json.dumps(machine), roleArn=role)["stateMachineArn"]

    denied = play(client, arn)
    assert (denied["status"], denied["error"]) == ("FAILED", "Lambda.AWSLambdaException")
    assert f"assumed-role/{name}/" in denied["cause"]
    assert "is not authorized to perform: lambda:InvokeFunction on resource: arn:aws:lambda:" in denied["cause"]
    assert "Status Code: 403; Error Code: AccessDeniedException" in denied["cause"]
    grant = {"Effect": "Allow", "Action": "lambda:InvokeFunction", "Resource": "*"}
    client("iam").put_role_policy(RoleName=name, PolicyName="Grants", PolicyDocument=document(grant))
    assert play(client, arn)["status"] == "SUCCEEDED"


def test_a_role_without_trust_cannot_be_assumed(client: Client, name: str) -> None:
    role = make_role(client, name, "lambda.amazonaws.com", {"Effect": "Allow", "Action": "*", "Resource": "*"})
    states = client("stepfunctions")
    machine = {"StartAt": "T", "States": {"T": {**TASK, "Parameters": {"FunctionName": "f"}}}}
    arn = states.create_state_machine(name=name, definition=json.dumps(machine), roleArn=role)["stateMachineArn"]
    assert "is authorized to assume the provided role" in play(client, arn)["cause"]


def test_a_reader_of_items_is_denied(client: Client, name: str) -> None:
    """The role has all permissions except for reading this bucket."""
    client("s3").create_bucket(Bucket=name)
    client("s3").put_object(Bucket=name, Key="items.json", Body=b"[1]")
    deny = {
        "Effect": "Deny",
        "Principal": {"AWS": ROLE},
        "Action": "s3:GetObject",
        "Resource": f"arn:aws:s3:::{name}/*",
    }
    client("s3").put_bucket_policy(Bucket=name, Policy=document(deny))
    reader = {
        "Resource": "arn:aws:states:::s3:getObject",
        "ReaderConfig": {"InputType": "JSON"},
        "Parameters": {"Bucket": name, "Key": "items.json"},
    }
    processor = {
        "ProcessorConfig": {"Mode": "DISTRIBUTED", "ExecutionType": "STANDARD"},
        "StartAt": "P",
        "States": {"P": {"Type": "Pass", "End": True}},
    }
    machine = {
        "StartAt": "M",
        "States": {"M": {"Type": "Map", "ItemReader": reader, "ItemProcessor": processor, "End": True}},
    }
    described = run(client, machine, name)
    assert (described["status"], described["error"]) == ("FAILED", "States.ItemReaderFailed")
    assert "explicit deny in a resource-based policy" in described["cause"]


def test_a_stack_is_made_under_its_role(client: Client, name: str) -> None:
    formation = client("cloudformation")
    template = json.dumps({"Resources": {"Bucket": {"Type": "AWS::S3::Bucket"}}})
    role = make_role(client, name, "cloudformation.amazonaws.com")
    formation.create_stack(StackName=name, TemplateBody=template, RoleARN=role)
    reasons = [event.get("ResourceStatusReason", "") for event in events(client, name)]
    denial = f"assumed-role/{name}/AWSCloudFormation is not authorized to perform: s3:"
    assert [reason for reason in reasons if denial in reason] != [], reasons
    grant = {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}
    client("iam").put_role_policy(RoleName=name, PolicyName="Grants", PolicyDocument=document(grant))
    formation.create_stack(StackName=f"{name}-2", TemplateBody=template, RoleARN=role)
    assert formation.describe_stacks(StackName=f"{name}-2")["Stacks"][0]["StackStatus"] == "CREATE_COMPLETE"


def events(client: Client, stack: str) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = client("cloudformation").describe_stack_events(StackName=stack)["StackEvents"]
    return found
