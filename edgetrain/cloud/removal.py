"""Delete the application with the resources that its stacks retain: data, models, accounts and keys.

Nothing is remembered between two calls. CloudFormation lists the resources of a deleted stack for 90 days,
so a later call finds whatever an interrupted one has left.

`edgetrain remove` first shows what would go (`list_deployed_stacks`, `list_retained`, `find_leftovers`), and then calls
`remove`. A resource is *retained* if CloudFormation leaves it, or a part of it, when its stack is deleted. `REMOVERS`
(`retained.py`) has, for each such type, the functions that find and delete what remains.

A stack's name is a deployment's `prefix` followed by one of the names in `of`. `formation` is boto3's client of
CloudFormation, and `code_of` returns the code of an AWS error.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from botocore.exceptions import ClientError

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import MASK_KEEPER, STACKS
from edgetrain.cloud.retained import BUCKET, REMOVERS, empty_bucket
from edgetrain.errors import TransientError
from edgetrain.storage.failures import code_of

#: Gets a line of progress for the user.
Say = Callable[[str], None]
#: The application's stacks without their prefix, in the order of deployment.
APPLICATION: Final = (MASK_KEEPER, *STACKS)
#: Time limit for deleting one stack, and polling interval, in seconds.
PATIENCE_SECONDS: Final = 1_800
PAUSE_SECONDS: Final = 5.0
MACHINE: Final = "AWS::StepFunctions::StateMachine"
DELETED: Final = "DELETE_COMPLETE"
#: Errors for a resource that does not exist.
GONE: Final = frozenset(
    {"ResourceNotFoundException", "NoSuchBucket", "404", "NotFoundException", "StateMachineDoesNotExist"}
)


@dataclass(frozen=True)
class Resource:
    """A resource of a stack, with its type and physical name. A stack also lists resources that it has deleted."""

    kind: str
    name: str
    is_deleted: bool = False


def list_deployed_stacks(connection: Connection, prefix: str, of: Sequence[str] = APPLICATION) -> list[str]:
    """Return the application's deployed stacks with this prefix, the last deployed first."""
    return list(_fetch_stack_ids(connection.client("cloudformation"), prefix, of))


def list_retained(connection: Connection, stack: str) -> list[Resource]:
    """Return the resources that may remain after the stack is deleted."""
    resources = _resources(connection.client("cloudformation"), stack)
    return [resource for resource in resources if resource.kind in REMOVERS and not resource.is_deleted]


def find_leftovers(connection: Connection, prefix: str, of: Sequence[str] = APPLICATION) -> list[tuple[str, Resource]]:
    """Return the resources that deleted stacks with this prefix have left, each with its stack's name.

    Resources that another stack has imported since then belong to that stack, and are not among them.
    """
    formation = connection.client("cloudformation")
    names = _names(prefix, of)
    pages = formation.get_paginator("list_stacks").paginate(StackStatusFilter=[DELETED])
    stacks = [stack for page in pages for stack in page["StackSummaries"] if stack["StackName"] in names]
    listed = dict.fromkeys(
        (stack["StackName"], resource) for stack in stacks for resource in _resources(formation, stack["StackId"])
    )
    return [
        (stack, resource)
        for stack, resource in listed
        if _exists(connection, resource) and not _has_stack(formation, resource)
    ]


def remove(connection: Connection, prefix: str, say: Say, of: Sequence[str] = APPLICATION) -> list[str]:
    """Delete the application's stacks, and the resources that they retain.

    This can be repeated after an interruption, and works while a stack is being created or deleted. It returns a
    message for each stack or resource that could not be deleted.

    Args:
        connection: The cloud.
        prefix: The prefix of the stacks' names.
        say: Gets a line for each stack.
        of: The stacks' names without the prefix, in the order of their deployment.
    """
    formation = connection.client("cloudformation")
    left = []
    for name, stack_id in _fetch_stack_ids(formation, prefix, of).items():
        say(f"deleting stack {name}")
        # An operation that is still in progress has to end first.
        _wait_for_stack(formation, name)
        # List the resources while the stack exists, clear what would block its deletion, delete it, and then remove
        # what it has retained.
        resources = list(_resources(formation, stack_id))
        for resource in resources:
            if not resource.is_deleted:
                left += _try_to_remove(connection, resource, _make_deletable)
        formation.delete_stack(StackName=stack_id)
        status = _wait_for_stack(formation, name)
        if status is not None:
            left.append(f"stack {name} is {status}")
        left += _remove_remains(connection, resources)
    # Remove what an earlier, interrupted call has left. This also finds log groups that were deleted above, and that a
    # function has created again by writing its last lines.
    left += _remove_remains(connection, (resource for _, resource in find_leftovers(connection, prefix, of)))
    return list(dict.fromkeys(left))


def _names(prefix: str, of: Sequence[str]) -> list[str]:
    """Return the stacks' full names in the order of deletion, which is the reverse of their deployment."""
    return [prefix + stack for stack in reversed(of)]


def _fetch_stack_ids(formation: Any, prefix: str, of: Sequence[str]) -> dict[str, str]:
    """Return name -> id of the deployed stacks. An id stays valid after its stack is deleted."""
    return {
        name: stack["StackId"] for name in _names(prefix, of) if (stack := _describe_stack(formation, name)) is not None
    }


def _remove_remains(connection: Connection, resources: Iterable[Resource]) -> list[str]:
    """Remove what is left of resources. Returns a message for each failure."""
    return [message for resource in resources for message in _try_to_remove(connection, resource, _remove_existing)]


def _remove_existing(connection: Connection, resource: Resource) -> None:
    if _exists(connection, resource):
        REMOVERS[resource.kind].remove(connection, resource.name)


def _make_deletable(connection: Connection, resource: Resource) -> None:
    """Do what is needed before CloudFormation can delete a resource."""
    if resource.kind == MACHINE:
        _stop_executions(connection, resource.name)
    elif resource.kind == BUCKET:
        empty_bucket(connection, resource.name)


def _try_to_remove(
    connection: Connection, resource: Resource, how: Callable[[Connection, Resource], None]
) -> list[str]:
    """Apply `how` to a resource. Return one message if AWS refuses, and none if it succeeds or the resource is gone."""
    try:
        how(connection, resource)
    except ClientError as error:
        if code_of(error) not in GONE:
            return [f"{resource.kind} {resource.name}: {error}"]
    return []


def _exists(connection: Connection, resource: Resource) -> bool:
    """Return whether anything remains of a resource."""
    try:
        return resource.kind in REMOVERS and REMOVERS[resource.kind].exists(connection, resource.name)
    except ClientError as error:
        if code_of(error) not in GONE:
            raise
        return False


def _has_stack(formation: Any, resource: Resource) -> bool:
    """Return whether a resource belongs to a stack that is not deleted."""
    try:
        listed = formation.describe_stack_resources(PhysicalResourceId=resource.name)["StackResources"]
    except ClientError as error:
        if code_of(error) != "ValidationError":  # no stack has it
            raise
        return False
    return any(_describe_stack(formation, stack_id) is not None for stack_id in {entry["StackId"] for entry in listed})


def _describe_stack(formation: Any, stack: str) -> Any:
    """Return the description of a stack by its name or id, or None if it is deleted."""
    try:
        described = formation.describe_stacks(StackName=stack)["Stacks"][0]
    except ClientError as error:
        if code_of(error) != "ValidationError":  # the stack does not exist
            raise
        return None
    return None if described["StackStatus"] == DELETED else described


def _wait_for_stack(formation: Any, name: str) -> str | None:
    """Wait until no operation is in progress, and return the stack's status, or None if it is deleted."""
    # An embedded cloud is polled more often.
    pause = 0.1 if formation.meta.endpoint_url.startswith("http://127.0.0.1") else PAUSE_SECONDS
    end = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < end:
        described = _describe_stack(formation, name)
        status: str | None = None if described is None else described["StackStatus"]
        # A stack in review only has a change set that was never executed, so waiting would not end.
        if status is None or status == "REVIEW_IN_PROGRESS" or not status.endswith("_IN_PROGRESS"):
            return status
        time.sleep(pause)
    raise TransientError(f"stack {name} is still {status}: check its events, and try again")


def _resources(formation: Any, stack: str) -> Iterator[Resource]:
    """Yield the resources of a stack, given by its name or id, except those that were never created."""
    for page in formation.get_paginator("list_stack_resources").paginate(StackName=stack):
        for summary in page["StackResourceSummaries"]:
            if summary.get("PhysicalResourceId"):
                is_deleted = summary["ResourceStatus"] == DELETED
                yield Resource(summary["ResourceType"], summary["PhysicalResourceId"], is_deleted)


def _stop_executions(connection: Connection, machine: str) -> None:
    """Stop the running executions of a state machine, which is not deleted before they end."""
    steps = connection.client("stepfunctions")
    pages = steps.get_paginator("list_executions").paginate(stateMachineArn=machine, statusFilter="RUNNING")
    for execution in [listed for page in pages for listed in page["executions"]]:
        steps.stop_execution(executionArn=execution["executionArn"], cause="the application is being removed")
