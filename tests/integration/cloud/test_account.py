"""`make test-aws` deletes all of its own resources, and no others."""

import json

import pytest
from botocore.exceptions import ClientError

from edgetrain.sdk.connection import Connection
from edgetrain.sdk.removal import deployed_stacks, remove
from localcloud.tests.integration.cloud.conftest import ROLE

STAYS = {"DeletionPolicy": "Retain"}
STORAGE = {
    "Bucket": {
        "Type": "AWS::S3::Bucket",
        "Properties": {"VersioningConfiguration": {"Status": "Enabled"}},
        **STAYS,
    },
    "Table": {
        "Type": "AWS::DynamoDB::Table",
        "Properties": {
            "BillingMode": "PAY_PER_REQUEST",
            "KeySchema": [{"AttributeName": "PK", "KeyType": "HASH"}],
            "AttributeDefinitions": [{"AttributeName": "PK", "AttributeType": "S"}],
        },
        **STAYS,
    },
}
OWNER = {"AWS": {"Fn::Sub": "arn:aws:iam::${AWS::AccountId}:root"}}
POLICY = {
    "Version": "2012-10-17",
    "Statement": [{"Effect": "Allow", "Principal": OWNER, "Action": "kms:*", "Resource": "*"}],
}
PEOPLE = {
    "Pool": {"Type": "AWS::Cognito::UserPool", "Properties": {"DeletionProtection": "ACTIVE"}, **STAYS},
    "Key": {"Type": "AWS::KMS::Key", "Properties": {"KeyPolicy": POLICY}, **STAYS},
}
WAITS = {"StartAt": "Wait", "States": {"Wait": {"Type": "Wait", "Seconds": 3_600, "End": True}}}
FEDERATED = {
    "Machine": {
        "Type": "AWS::StepFunctions::StateMachine",
        "Properties": {"RoleArn": ROLE, "DefinitionString": json.dumps(WAITS)},
    },
    "Logs": {"Type": "AWS::Logs::LogGroup", "Properties": {"RetentionInDays": 1}, **STAYS},
}


ALL = {"Bucket", "Table", "Machine", "Logs", "Pool", "Key"}


@pytest.fixture
def connection(empty_cloud):
    return Connection.embedded(empty_cloud.endpoint)


def deployed(connection, prefix):
    """Deploy two stacks with resources, and return physical names by logical id."""
    formation, names = connection.client("cloudformation"), {}
    for stack, resources in (
        ("EdgetrainStorage", STORAGE),
        ("EdgetrainIdentity", PEOPLE),
        ("EdgetrainFederated", FEDERATED),
    ):
        formation.create_stack(StackName=prefix + stack, TemplateBody=json.dumps({"Resources": resources}))
        formation.get_waiter("stack_create_complete").wait(StackName=prefix + stack, WaiterConfig={"Delay": 1})
        listed = formation.list_stack_resources(StackName=prefix + stack)["StackResourceSummaries"]
        names |= {resource["LogicalResourceId"]: resource["PhysicalResourceId"] for resource in listed}
    s3 = connection.client("s3")
    for body in (b"one", b"two"):
        s3.put_object(Bucket=names["Bucket"], Key="object", Body=body)
    s3.delete_object(Bucket=names["Bucket"], Key="object")
    connection.client("stepfunctions").start_execution(stateMachineArn=names["Machine"])
    return names


def is_kept(kms, key):
    """Return whether a key exists, and raise for other errors."""
    if kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "PendingDeletion":
        raise ClientError({"Error": {"Code": "NotFoundException"}}, "DescribeKey")


def is_there(connection, names):
    """Return the resources that still exist."""
    asked = {
        "Bucket": lambda name: connection.client("s3").list_objects_v2(Bucket=name),
        "Table": lambda name: connection.client("dynamodb").describe_table(TableName=name),
        "Machine": lambda name: connection.client("stepfunctions").describe_state_machine(stateMachineArn=name),
        "Logs": lambda name: connection.client("logs").list_tags_log_group(logGroupName=name),
        "Pool": lambda name: connection.client("cognito-idp").describe_user_pool(UserPoolId=name),
        "Key": lambda name: is_kept(connection.client("kms"), name),
    }
    found = set()
    for what, ask in asked.items():
        try:
            ask(names[what])
        except ClientError:
            continue
        found.add(what)
    return found


def test_a_sessions_stacks_are_deleted_with_their_retained_resources_only(connection):
    ours, others = (deployed(connection, prefix) for prefix in ("Test01234567", "Test89abcdef"))
    assert is_there(connection, ours) == is_there(connection, others) == ALL
    assert remove(connection, "Test01234567", print) == []
    assert deployed_stacks(connection, "Test01234567") == []
    assert is_there(connection, ours) == set()
    assert is_there(connection, others) == ALL
    assert remove(connection, "Test01234567", print) == []
    assert remove(connection, "Test89abcdef", print) == []
    assert is_there(connection, others) == set()


def test_a_stack_that_was_only_begun_goes_too(connection):
    """A user may interrupt the deployment when only the change set exists."""
    formation = connection.client("cloudformation")
    formation.create_change_set(
        StackName="Test00000000EdgetrainStorage",
        ChangeSetName="first",
        ChangeSetType="CREATE",
        TemplateBody=json.dumps({"Resources": STORAGE}),
    )
    assert deployed_stacks(connection, "Test00000000") == ["Test00000000EdgetrainStorage"]
    assert remove(connection, "Test00000000", print) == []
    assert deployed_stacks(connection, "Test00000000") == []
