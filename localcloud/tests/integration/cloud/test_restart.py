"""Kill a cloud (SIGKILL) during writes and a running execution, and start it again on its data directory."""

import json
import os
import signal
import sqlite3
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from localcloud import process
from localcloud.errors import StoreUnreadable
from localcloud.process import RunningCloud
from localcloud.runtimes import name_of_this_python
from localcloud.tests.helpers.empty_cloud import make_client

WRITERS = 6
#: The first call is in progress when the process ends. The repeated one finds the file and returns immediately.
CODE = """
import os, pathlib, time

def handler(event, context):
    seen = pathlib.Path(os.environ["SEEN"])
    first = not seen.exists()
    seen.write_text("called")
    if first:
        time.sleep(120)
    return {"asked": event["n"], "again": not first}
"""


def role_of(service: str, action: str) -> dict[str, Any]:
    trusted = {"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"}
    allowed = {"Effect": "Allow", "Action": action, "Resource": "*"}
    policy = {"PolicyName": "all", "PolicyDocument": {"Version": "2012-10-17", "Statement": [allowed]}}
    properties = {"AssumeRolePolicyDocument": {"Version": "2012-10-17", "Statement": [trusted]}, "Policies": [policy]}
    return {"Type": "AWS::IAM::Role", "Properties": properties}


def template(seen: Path) -> dict[str, Any]:
    ask = {
        "Type": "Task",
        "Resource": "arn:aws:states:::lambda:invoke",
        "Parameters": {"FunctionName": "${Function}", "Payload.$": "$"},
        "OutputPath": "$.Payload",
        "Next": "Pause",
    }
    pause = {"Type": "Wait", "Seconds": 1, "End": True}
    machine = {
        "RoleArn": {"Fn::GetAtt": ["MachineRole", "Arn"]},
        "DefinitionString": json.dumps({"StartAt": "Ask", "States": {"Ask": ask, "Pause": pause}}),
        "DefinitionSubstitutions": {"Function": {"Ref": "Function"}},
    }
    function = {
        "Runtime": name_of_this_python(),
        "Handler": "index.handler",
        "Role": {"Fn::GetAtt": ["FunctionRole", "Arn"]},
        "Code": {"ZipFile": CODE},
        "Timeout": 300,
        "Environment": {"Variables": {"SEEN": str(seen)}},
    }
    table = {
        "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}],
        "AttributeDefinitions": [{"AttributeName": "pk", "AttributeType": "S"}],
        "BillingMode": "PAY_PER_REQUEST",
    }
    kept = {"DeletionPolicy": "Retain"}
    resources = {
        "Data": {
            "Type": "AWS::S3::Bucket",
            "Properties": {"VersioningConfiguration": {"Status": "Enabled"}},
            **kept,
        },
        "Table": {"Type": "AWS::DynamoDB::Table", "Properties": table, **kept},
        "FunctionRole": role_of("lambda.amazonaws.com", "logs:*"),
        "MachineRole": role_of("states.amazonaws.com", "lambda:InvokeFunction"),
        "Function": {"Type": "AWS::Lambda::Function", "Properties": function},
        "Machine": {"Type": "AWS::StepFunctions::StateMachine", "Properties": machine},
        "Daily": {
            "Type": "AWS::Events::Rule",
            "Properties": {
                "ScheduleExpression": "rate(1 day)",
                "Targets": [
                    {"Id": "run", "Arn": {"Ref": "Machine"}, "RoleArn": {"Fn::GetAtt": ["MachineRole", "Arn"]}}
                ],
            },
        },
    }
    return {"Resources": resources}


@dataclass
class Killed:
    """The client's knowledge of a killed cloud, and the cloud that was started after it."""

    running: RunningCloud
    names: dict[str, str]
    execution: str
    #: Acknowledged data: keys of objects with their version ids, and keys of items.
    objects: dict[str, str] = field(default_factory=dict)
    items: set[str] = field(default_factory=set)

    def client(self, service: str) -> Any:
        return make_client(self.running.endpoint, service)


def names_of(endpoint: str) -> dict[str, str]:
    resources = make_client(endpoint, "cloudformation").list_stack_resources(StackName="Kept")
    return {
        resource["LogicalResourceId"]: resource["PhysicalResourceId"]
        for resource in resources["StackResourceSummaries"]
    }


def body_of(key: str) -> bytes:
    return f"{key} ".encode() * (1 + 997 * len(key) % 60_000)


def storm(known: Killed, writer: int) -> Iterator[Callable[[], None]]:
    s3 = known.client("s3")
    dynamodb = known.client("dynamodb")

    def put(key: str) -> None:
        result = s3.put_object(Bucket=known.names["Data"], Key=key, Body=body_of(key))
        known.objects[key] = result["VersionId"]

    def keep(key: str) -> None:
        dynamodb.put_item(TableName=known.names["Table"], Item={"pk": {"S": key}, "of": {"S": key[::-1]}})
        known.items.add(key)

    for number in range(100_000):
        yield lambda number=number: put(f"{writer}/{number}" + "x" * (number % 9))
        yield lambda number=number: keep(f"{writer}/{number}")


def write_until_it_is_gone(known: Killed, writer: int) -> None:
    try:
        for write in storm(known, writer):
            write()
    except BotoCoreError, ClientError:
        return


@pytest.fixture(scope="module")
def killed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Killed]:
    data_dir = tmp_path_factory.mktemp("killed")
    seen = data_dir / "seen"
    running = process.start(data_dir, port=0)
    try:
        formation = make_client(running.endpoint, "cloudformation")
        formation.create_stack(StackName="Kept", TemplateBody=json.dumps(template(seen)))
        assert formation.describe_stacks(StackName="Kept")["Stacks"][0]["StackStatus"] == "CREATE_COMPLETE"
        make_client(running.endpoint, "s3").create_bucket(Bucket="beside-all-stacks")
        make_client(running.endpoint, "ssm").put_parameter(Name="beside-all-stacks", Type="String", Value="kept")
        names = names_of(running.endpoint)
        states = make_client(running.endpoint, "stepfunctions")
        execution = states.start_execution(stateMachineArn=names["Machine"], name="one", input='{"n": 1}')
        known = Killed(running, names, execution["executionArn"])
        writers = [threading.Thread(target=write_until_it_is_gone, args=(known, n)) for n in range(WRITERS)]
        for thread in writers:
            thread.start()
        while not seen.exists() or len(known.objects) < 40 or len(known.items) < 40:
            time.sleep(0.01)
        os.kill(running.pid, signal.SIGKILL)
        os.waitpid(running.pid, 0)
        for thread in writers:
            thread.join()
        known.running = process.start(data_dir, port=0)
        yield known
    finally:
        process.stop(data_dir)


def test_everything_that_was_acknowledged_is_there(killed):
    s3 = killed.client("s3")
    bucket = killed.names["Data"]
    for key, version in killed.objects.items():
        found = s3.get_object(Bucket=bucket, Key=key)
        assert (found["VersionId"], found["Body"].read()) == (version, body_of(key))
    pages = killed.client("dynamodb").get_paginator("scan").paginate(TableName=killed.names["Table"])
    items = {item["pk"]["S"]: item["of"]["S"] for page in pages for item in page["Items"]}
    assert killed.items <= items.keys()
    assert all(of == key[::-1] for key, of in items.items())
    # Each writer's last, unacknowledged item may exist. If so, it is complete.
    assert len(items) <= len(killed.items) + WRITERS
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    listed = {entry["Key"]: entry["Size"] for page in pages for entry in page["Contents"]}
    assert len(listed) <= len(killed.objects) + WRITERS
    assert all(size == len(body_of(key)) for key, size in listed.items())


def test_stacks_and_buckets_keep_their_names_and_the_restoration_is_reported(killed):
    assert names_of(killed.running.endpoint) == killed.names
    assert "beside-all-stacks" in [bucket["Name"] for bucket in killed.client("s3").list_buckets()["Buckets"]]
    assert killed.client("ssm").get_parameter(Name="beside-all-stacks")["Parameter"]["Value"] == "kept"
    assert killed.running.restored.startswith("1 stack, ")
    assert killed.running.restored.endswith("1 execution (1 continues)")
    assert killed.running.failures == ()


def test_rules_are_there_again(killed):
    events = killed.client("events")
    rule = killed.names["Daily"]
    assert events.describe_rule(Name=rule)["State"] == "ENABLED"
    assert [target["Arn"] for target in events.list_targets_by_rule(Rule=rule)["Targets"]] == [killed.names["Machine"]]


def test_an_execution_continues_automatically(killed):
    states = killed.client("stepfunctions")
    while (description := states.describe_execution(executionArn=killed.execution))["status"] == "RUNNING":
        time.sleep(0.05)
    assert (description["status"], json.loads(description["output"])) == ("SUCCEEDED", {"asked": 1, "again": True})
    kinds = [event["type"] for event in states.get_execution_history(executionArn=killed.execution)["events"]]
    assert kinds.count("ExecutionStarted") == kinds.count("ExecutionSucceeded") == 1


@pytest.mark.parametrize("name", ["store.sqlite", "executions.sqlite"])
def test_what_cannot_be_read_is_refused_with_one_sentence(tmp_path, name):
    database = sqlite3.connect(tmp_path / name)
    database.execute("pragma user_version = 99")
    database.close()
    with pytest.raises(StoreUnreadable, match=rf"{name}.* 99 .*--data-dir"):
        process.start(tmp_path, port=0)
    assert process.status(tmp_path) is None
