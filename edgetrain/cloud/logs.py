"""Reads the logs of the deployed Lambda functions from CloudWatch Logs.

A function is called by the name of its Step Functions state, such as `TrainClient`, or by that of its group of routes.
`state` stands for that name here, and `groups` maps it to the function's log group.
"""

import re
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from edgetrain.aws.telemetry import TICKS
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import MAIN_STACK, MASK_KEEPER, make_deploy_command, stack_names
from edgetrain.deployment.naming import prefix_of
from edgetrain.documents.general import LogLine
from edgetrain.errors import NotDeployed, UsageError
from edgetrain.storage.failures import code_of, translated

if TYPE_CHECKING:
    from mypy_boto3_logs import CloudWatchLogsClient
    from mypy_boto3_logs.type_defs import FilteredLogEventTypeDef

#: The beginnings of the statuses of resources that exist. A stack also lists those that it has not created yet, or has
#: deleted in a rollback.
EXISTING = ("CREATE_COMPLETE", "UPDATE_", "IMPORT_", "DELETE_FAILED")
#: Description of our functions (edgetrain/deployment/constructs/least_privilege_function.py),
#: which ends with the name of their state or route.
DESCRIPTION = re.compile(r"^Edgetrain: [a-z ]+ (?P<state>[A-Z]\w*)$")
#: Lambda's own lines about a call that went well. Those of a crash or a time-out have a status, and do not match.
ROUTINE = re.compile(r"(START|END|REPORT) RequestId: (?!.*Status:)", re.DOTALL)


@dataclass(frozen=True, kw_only=True)
class DeployedFunction:
    """One of our Lambda functions. `name` is that of its state or route, which `edgetrain logs` takes."""

    name: str
    physical_name: str
    log_group: str
    #: In ISO 8601.
    changed_at: str


def list_resources(connection: Connection, kind: str) -> Iterator[tuple[str, str]]:
    """Yield the stack and the physical id of each existing resource of a type, such as `AWS::Lambda::Function`."""
    cloudformation = connection.client("cloudformation")
    # These are the application's stacks with the optional one of the mask keeper, which secure aggregation needs.
    # `connection.stack` is set if a user's own stack with Edgetrain's construct replaces them all.
    for stack in (*stack_names(), prefix_of() + MASK_KEEPER) if connection.stack is None else (connection.stack,):
        try:
            pages = list(cloudformation.get_paginator("list_stack_resources").paginate(StackName=stack))
        except ClientError as error:
            # CloudFormation answers ValidationError for a stack that does not exist, which is skipped.
            if code_of(error) != "ValidationError":
                raise
            continue
        for resource in (summary for page in pages for summary in page["StackResourceSummaries"]):
            if resource["ResourceType"] == kind and resource["ResourceStatus"].startswith(EXISTING):
                yield stack, resource["PhysicalResourceId"]


def find_function(functions: Any, stack: str, name_or_arn: str) -> DeployedFunction | None:
    """Describe a function of a stack, or return None if it is not one of ours. `functions` is a client of Lambda."""
    settings = functions.get_function_configuration(FunctionName=name_or_arn)
    named = DESCRIPTION.match(settings.get("Description", ""))
    if named is None:
        return None
    # `TICKS` names the functions that run each minute. The stacks EdgetrainEdge and EdgetrainCentral may each have one
    # of the same name, so the latter's gets a prefix.
    prefix = "Central" if named["state"] in TICKS and stack.endswith("Central") else ""
    return DeployedFunction(
        name=prefix + named["state"],
        physical_name=settings["FunctionName"],
        log_group=settings.get("LoggingConfig", {}).get("LogGroup", f"/aws/lambda/{settings['FunctionName']}"),
        changed_at=settings["LastModified"],
    )


def log_groups(connection: Connection) -> dict[str, str]:
    """Return state -> log group of its function, in alphabetical order.

    Raises:
        NotDeployed: the application is not deployed.
    """
    functions = connection.client("lambda")
    groups = {}
    for stack, name in list_resources(connection, "AWS::Lambda::Function"):
        if (function := find_function(functions, stack, name)) is not None:
            groups[function.name] = function.log_group
    if not groups:
        raise NotDeployed(
            f"the application is not deployed in {connection.place()}",
            remedy=f"deploy it with `edgetrain up` or, on AWS, `{make_deploy_command(MAIN_STACK)}`",
        )
    return dict(sorted(groups.items()))


def choose(groups: Mapping[str, str], name: str | None) -> dict[str, str]:
    """Select the log group of one state (`TrainClient`, or `train_client` like its folder), or return all.

    Raises:
        UsageError: the function does not exist.
    """
    if name is None:
        return dict(groups)
    wanted = name.replace("_", "").lower()
    chosen = {state: group for state, group in groups.items() if state.lower() == wanted}
    if not chosen:
        raise UsageError(f"no function is named {name!r}: expected one of {', '.join(groups)}")
    return chosen


class LogReader:
    """Reads the events of log groups since `since` (seconds since 1970), each event once.

    Among several functions, it leaves out the routine lines of those that run each minute.
    """

    def __init__(self, client: "CloudWatchLogsClient", groups: Mapping[str, str], *, since: float) -> None:
        self._client = client
        self._groups = groups
        self._since = dict.fromkeys(groups, int(since * 1000))
        self._seen: dict[str, set[str]] = {state: set() for state in groups}

    def read(self) -> list[LogLine]:
        """Return new events by time. Late events that are older than the previous ones are skipped."""
        events = [(event["timestamp"], state, event["message"]) for state in self._groups for event in self._new(state)]
        return [
            LogLine(function=state, timestamp=_iso(timestamp), message=message.rstrip("\n"))
            for timestamp, state, message in sorted(events, key=lambda event: event[0])
            # `endswith` also finds the names with the prefix "Central".
            if len(self._groups) == 1 or not (state.endswith(TICKS) and ROUTINE.match(message))
        ]

    def _new(self, state: str) -> "Sequence[FilteredLogEventTypeDef]":
        """Return the events of one function that have not been returned yet.

        Each request begins at the time of the newest known event, because others may have the same millisecond. The ids
        of the events at that time are remembered, so that none is returned twice.
        """
        group = self._groups[state]
        since = self._since[state]
        seen = self._seen[state]
        events: list[FilteredLogEventTypeDef] = []
        try:
            # `translated` turns throttling and network failures into `TransientError`.
            with translated(f"log group {group}"):
                pages = self._client.get_paginator("filter_log_events").paginate(logGroupName=group, startTime=since)
                events = [event for page in pages for event in page["events"] if event["eventId"] not in seen]
        except ClientError as error:
            if code_of(error) != "ResourceNotFoundException":  # the function has not written any logs yet
                raise
        if events:
            newest = max(event["timestamp"] for event in events)
            if newest > since:
                self._since[state] = newest
                seen = set()
            self._seen[state] = seen | {event["eventId"] for event in events if event["timestamp"] == newest}
        return events


def follow_logs(
    reader: LogReader, *, interval: float, sleep: Callable[[float], None] = time.sleep
) -> Iterator[LogLine]:
    """Yield new lines without end, polling every `interval` seconds."""
    while True:
        yield from reader.read()
        sleep(interval)


def _iso(milliseconds: int) -> str:
    return datetime.fromtimestamp(milliseconds / 1000, UTC).isoformat(timespec="milliseconds")
