"""`edgetrain remove` and `make test-aws` delete all of their own resources, and no others."""

import json
from dataclasses import replace

import pytest
from botocore.exceptions import ClientError

from edgetrain.cloud import retained
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.removal import find_leftovers, list_deployed_stacks, remove
from localcloud import process
from localcloud.tests.helpers.empty_cloud import ROLE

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
            "DeletionProtectionEnabled": True,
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
    formation = connection.client("cloudformation")
    names = {}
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
    assert list_deployed_stacks(connection, "Test01234567") == []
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
    assert list_deployed_stacks(connection, "Test00000000") == ["Test00000000EdgetrainStorage"]
    assert remove(connection, "Test00000000", print) == []
    assert list_deployed_stacks(connection, "Test00000000") == []


def interrupt(*_):
    raise KeyboardInterrupt


@pytest.mark.parametrize(("kind", "stays"), [("AWS::Cognito::UserPool", "Pool"), ("AWS::DynamoDB::Table", "Table")])
def test_an_interrupted_removal_ends_with_the_next_call(connection, monkeypatch, name, kind, stays):
    """It is interrupted after the resource's stack is deleted. The table's stack is the last one."""
    names = deployed(connection, name)
    with monkeypatch.context() as patched:
        patched.setitem(retained.REMOVERS, kind, replace(retained.REMOVERS[kind], remove=interrupt))
        with pytest.raises(KeyboardInterrupt):
            remove(connection, name, print)
    assert names[stays] in [resource.name for _, resource in find_leftovers(connection, name)]
    assert remove(connection, name, print) == []
    assert (is_there(connection, names), find_leftovers(connection, name)) == (set(), [])


def test_a_protected_table_is_refused_and_goes_even_if_its_removal_ends_between_the_steps(
    connection, monkeypatch, name
):
    names = deployed(connection, name)
    with pytest.raises(ClientError, match="ValidationException"):
        connection.client("dynamodb").delete_table(TableName=names["Table"])
    with monkeypatch.context() as patched:
        patched.setattr("botocore.waiter.Waiter.wait", lambda *_, **__: interrupt())
        with pytest.raises(KeyboardInterrupt):
            remove(connection, name, print)
    assert is_there(connection, names) == {"Table"}
    assert (remove(connection, name, print), is_there(connection, names)) == ([], set())


def test_a_refused_deletion_is_reported_by_every_call(connection, monkeypatch, name):
    def refuse(*_):
        raise ClientError({"Error": {"Code": "AccessDeniedException"}}, "ScheduleKeyDeletion")

    names = deployed(connection, name)
    kind = "AWS::KMS::Key"
    with monkeypatch.context() as patched:
        patched.setitem(retained.REMOVERS, kind, replace(retained.REMOVERS[kind], remove=refuse))
        for _ in ("with stacks", "without"):
            (message,) = remove(connection, name, print)
            assert names["Key"] in message
    assert remove(connection, name, print) == []
    assert is_there(connection, names) == set()


def test_a_retained_resource_that_another_stack_has_now_stays(connection, name):
    formation = connection.client("cloudformation")
    logs = connection.client("logs")
    group = {"Type": "AWS::Logs::LogGroup", "Properties": {"LogGroupName": name}, **STAYS}
    template = json.dumps({"Resources": {"Logs": group}})
    formation.create_stack(StackName=f"{name}EdgetrainStorage", TemplateBody=template)
    formation.delete_stack(StackName=f"{name}EdgetrainStorage")
    assert [resource.name for _, resource in find_leftovers(connection, name)] == [name]
    logs.delete_log_group(logGroupName=name)  # the embedded cloud has no import, which would have the same result
    formation.create_stack(StackName=f"{name}Other", TemplateBody=template)
    assert remove(connection, name, print) == []
    assert is_there(connection, dict.fromkeys(ALL, name)) == {"Logs"}


def test_a_stack_that_was_rolled_back_lists_deleted_resources_and_is_removed(connection, name):
    formation = connection.client("cloudformation")
    stack = f"{name}EdgetrainFederated"
    invalid = {"RoleArn": ROLE, "DefinitionString": "{}"}
    broken = {"Type": "AWS::StepFunctions::StateMachine", "Properties": invalid, "DependsOn": list(FEDERATED)}
    formation.create_stack(StackName=stack, TemplateBody=json.dumps({"Resources": {**FEDERATED, "Broken": broken}}))
    listed = formation.list_stack_resources(StackName=stack)["StackResourceSummaries"]
    statuses = {resource["LogicalResourceId"]: resource["ResourceStatus"] for resource in listed}
    assert statuses == {"Machine": "DELETE_COMPLETE", "Logs": "DELETE_SKIPPED"}
    (logs,) = (resource["PhysicalResourceId"] for resource in listed if resource["LogicalResourceId"] == "Logs")
    assert remove(connection, name, print) == []
    assert (list_deployed_stacks(connection, name), is_there(connection, dict.fromkeys(ALL, logs))) == ([], set())


def test_the_configurations_of_promotions_go_with_their_endpoint(connection, name):
    sagemaker = connection.client("sagemaker")
    arn = f"arn:aws:sagemaker:us-east-1:123456789012:endpoint/{name}"
    sagemaker.create_model(ModelName=name, ExecutionRoleArn=ROLE, PrimaryContainer={"Image": "image"})
    variant = {
        "VariantName": "one",
        "ModelName": name,
        "ServerlessConfig": {"MemorySizeInMB": 1024, "MaxConcurrency": 1},
    }
    for config in (f"{name}-v2-0123abcd", f"{name}-mine"):
        sagemaker.create_endpoint_config(EndpointConfigName=config, ProductionVariants=[variant])
    connection.client("logs").create_log_group(logGroupName=f"/aws/sagemaker/Endpoints/{name}")
    remover = retained.REMOVERS["AWS::SageMaker::Endpoint"]
    assert remover.exists(connection, arn)
    remover.remove(connection, arn)
    assert not remover.exists(connection, arn)
    configs = sagemaker.list_endpoint_configs(NameContains=name)["EndpointConfigs"]
    assert [config["EndpointConfigName"] for config in configs if name in config["EndpointConfigName"]] == [
        f"{name}-mine"
    ]


def test_the_embedded_cloud_finds_what_a_stack_has_left_after_a_restart(tmp_path):
    try:
        connection = Connection.embedded(process.start(tmp_path, port=0).endpoint)
        formation = connection.client("cloudformation")
        formation.create_stack(StackName="EdgetrainStorage", TemplateBody=json.dumps({"Resources": STORAGE}))
        formation.delete_stack(StackName="EdgetrainStorage")
        before = find_leftovers(connection, "")
        process.stop(tmp_path)
        connection = Connection.embedded(process.start(tmp_path, port=0).endpoint)
        assert (len(before), find_leftovers(connection, "")) == (2, before)
        assert (remove(connection, "", print), find_leftovers(connection, "")) == ([], [])
    finally:
        process.stop(tmp_path)


def test_a_log_group_that_late_lines_create_again_is_removed(connection, name):
    names = deployed(connection, name)

    def write_late(text):
        if text.endswith("EdgetrainStorage"):
            connection.client("logs").create_log_group(logGroupName=names["Logs"])

    assert remove(connection, name, write_late) == []
    assert is_there(connection, names) == set()
