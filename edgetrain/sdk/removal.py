"""Deletes the application with the resources that its stacks retain: data, models, accounts and keys."""

import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from botocore.exceptions import ClientError

from edgetrain.errors import TransientError
from edgetrain.sdk.connection import Connection
from edgetrain.sdk.outputs import MASK_KEEPER, STACKS
from edgetrain.stores.failures import code_of
from edgetrain.stores.s3 import delete_objects

Say = Callable[[str], None]
#: Time limit for deleting one stack, and polling interval, in seconds.
PATIENCE_SECONDS: Final = 1_800
PAUSE_SECONDS: Final = 5.0
#: Shortest waiting period that KMS allows before it deletes a key.
KEY_DAYS: Final = 7
GONE: Final = frozenset(
    {
        "ResourceNotFoundException",
        "NoSuchBucket",
        "404",
        "ValidationError",
        "NotFoundException",
        "KMSInvalidStateException",
    }
)


@dataclass(frozen=True)
class Resource:
    """A resource of a stack, with its type and physical name."""

    kind: str
    name: str


def deployed_stacks(connection: Connection, prefix: str) -> list[str]:
    """Return the application's deployed stacks with this prefix, the last deployed first."""
    formation = connection.client("cloudformation")
    return [
        name
        for name in (prefix + stack for stack in reversed((MASK_KEEPER, *STACKS)))
        if _status(formation, name) is not None
    ]


def kept(connection: Connection, stack: str) -> list[Resource]:
    """Return the resources that may remain after the stack is deleted."""
    return [
        resource for resource in _resources(connection.client("cloudformation"), stack) if resource.kind in REMOVERS
    ]


def remove(connection: Connection, prefix: str, say: Say) -> list[str]:
    """Delete the stacks with this prefix and their retained resources. Returns a message for each one that could not be deleted.

    Can be repeated, and works while a stack is being created.
    """
    formation, resources, left = connection.client("cloudformation"), [], []
    for name in deployed_stacks(connection, prefix):
        say(f"deleting stack {name}")
        _settled(formation, name)
        of_stack = list(_resources(formation, name))
        _stop_executions(connection, of_stack)
        for bucket in (resource.name for resource in of_stack if resource.kind == BUCKET):
            left += _removed(connection, Resource(BUCKET, bucket), _empty_bucket)
        formation.delete_stack(StackName=name)
        status = _settled(formation, name)
        if status is not None:
            left.append(f"stack {name} is {status}")
        resources += of_stack
    for resource in resources:
        left += _removed(connection, resource, REMOVERS.get(resource.kind, _nothing))
    return left


def _removed(connection: Connection, resource: Resource, how: Callable[[Connection, str], None]) -> list[str]:
    """Remove a resource. Returns a message if that fails."""
    try:
        how(connection, resource.name)
    except ClientError as error:
        if code_of(error) not in GONE:
            return [f"{resource.kind} {resource.name}: {error}"]
    return []


def _status(formation: Any, name: str) -> str | None:
    try:
        status: str = formation.describe_stacks(StackName=name)["Stacks"][0]["StackStatus"]
    except ClientError as error:
        if code_of(error) != "ValidationError":  # the stack does not exist
            raise
        return None
    return None if status == "DELETE_COMPLETE" else status


def _settled(formation: Any, name: str) -> str | None:
    """Wait until no operation is in progress, and return the stack's status, or None if it is deleted."""
    pause = 0.1 if formation.meta.endpoint_url.startswith("http://127.0.0.1") else PAUSE_SECONDS
    end = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < end:
        status = _status(formation, name)
        if status is None or status == "REVIEW_IN_PROGRESS" or not status.endswith("_IN_PROGRESS"):
            return status
        time.sleep(pause)
    raise TransientError(f"stack {name} is still {status}: check its events, and try again")


def _resources(formation: Any, stack: str) -> Iterator[Resource]:
    for page in formation.get_paginator("list_stack_resources").paginate(StackName=stack):
        for summary in page["StackResourceSummaries"]:
            if summary.get("PhysicalResourceId"):
                yield Resource(summary["ResourceType"], summary["PhysicalResourceId"])


def _stop_executions(connection: Connection, resources: list[Resource]) -> None:
    """Stop the running executions of state machines, which are not deleted before their executions end."""
    steps = connection.client("stepfunctions")
    for machine in (resource.name for resource in resources if resource.kind == "AWS::StepFunctions::StateMachine"):
        pages = steps.get_paginator("list_executions").paginate(stateMachineArn=machine, statusFilter="RUNNING")
        for execution in [listed for page in pages for listed in page["executions"]]:
            steps.stop_execution(executionArn=execution["executionArn"], cause="the application is being removed")


def _nothing(_connection: Connection, _name: str) -> None:
    """Leave it to CloudFormation."""


def _empty_bucket(connection: Connection, name: str) -> None:
    """Delete every version of every object, because CloudFormation deletes only empty buckets."""
    s3 = connection.client("s3")
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=name):
        entries = [*page.get("Versions", []), *page.get("DeleteMarkers", [])]
        delete_objects(s3, name, [{"Key": entry["Key"], "VersionId": entry["VersionId"]} for entry in entries])


def _remove_bucket(connection: Connection, name: str) -> None:
    _empty_bucket(connection, name)  # functions may have written objects until their stack was deleted
    connection.client("s3").delete_bucket(Bucket=name)


def _remove_table(connection: Connection, name: str) -> None:
    connection.client("dynamodb").delete_table(TableName=name)


def _remove_log_group(connection: Connection, name: str) -> None:
    connection.client("logs").delete_log_group(logGroupName=name)


def _remove_endpoints_log(connection: Connection, arn: str) -> None:
    """Remove the log group that SageMaker created for the endpoint."""
    _remove_log_group(connection, f"/aws/sagemaker/Endpoints/{arn.rpartition('/')[2]}")


def _remove_pool(connection: Connection, pool: str) -> None:
    people = connection.client("cognito-idp")
    people.update_user_pool(UserPoolId=pool, DeletionProtection="INACTIVE")
    people.delete_user_pool(UserPoolId=pool)


def _remove_key(connection: Connection, key: str) -> None:
    """Schedule the deletion of a key. Data encrypted with it are lost, and devices do not accept another publisher."""
    connection.client("kms").schedule_key_deletion(KeyId=key, PendingWindowInDays=KEY_DAYS)


BUCKET: Final = "AWS::S3::Bucket"
#: Type of a resource that may remain after its stack is deleted -> function that removes it.
REMOVERS: Final[Mapping[str, Callable[[Connection, str], None]]] = {
    BUCKET: _remove_bucket,
    "AWS::DynamoDB::Table": _remove_table,
    "AWS::Logs::LogGroup": _remove_log_group,
    "AWS::SageMaker::Endpoint": _remove_endpoints_log,
    "AWS::Cognito::UserPool": _remove_pool,
    "AWS::KMS::Key": _remove_key,
}
