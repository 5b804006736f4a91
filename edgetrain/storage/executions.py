"""Start, describe and stop the executions of a Step Functions state machine.

`Executions` is the interface that the rest of the code uses, and `StepFunctionsExecutions` implements it with boto3. It
hides one effect of eventual consistency: an execution that it has just started counts as running, even if Step
Functions does not show it yet.

`translated` turns AWS's errors that a retry may overcome into `TransientError`, whose message begins with its argument.
"""

import math
import secrets
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from botocore.exceptions import ClientError

from edgetrain.contracts.executions import Status
from edgetrain.errors import TransientError
from edgetrain.storage.failures import code_of, translated

if TYPE_CHECKING:
    from mypy_boto3_stepfunctions import SFNClient

#: Step Functions is eventually consistent: it may not know an execution that started less than this many seconds ago.
UNSEEN_SECONDS: Final = 60
#: Number of characters of the task's name in a generated run id, which has at most 64.
TASK_CHARACTERS: Final = 32


@dataclass(frozen=True)
class Execution:
    """The state of an execution. `error` and `cause` explain a failure; `input` is JSON; times are UTC, ISO 8601."""

    arn: str
    status: Status
    error: str | None = None
    cause: str | None = None
    input: str | None = None
    started_at: str = ""
    stopped_at: str | None = None


class Executions(Protocol):
    """The calls to Step Functions that Edgetrain makes. Every method raises `TransientError` if a retry may succeed."""

    def start(self, name: str, document: str) -> str | None:
        """Start an execution with this input (JSON), or find the running one with this name and input; return its ARN.

        None: the name belongs to an execution that has ended, or that runs with another input.
        """
        ...

    def named(self, name: str) -> Execution | None:
        """Return the execution with this name, as `describe` does."""
        ...

    def describe(self, arn: str) -> Execution | None:
        """Return the state of an execution, or None if it is no longer known."""
        ...

    def list_newest(self, count: int) -> list[str]:
        """Return the names of the executions that have started or ended last, newest first."""
        ...

    def stop(self, arn: str, cause: str) -> None:
        """Abort an execution; one that has ended stays as it is."""
        ...


def fresh_run_id(task: str, now: datetime, digest: str | None = None) -> str:
    """Generate an id for a run that has none. It is also the name of the run's first execution.

    A run that is resumed keeps its id, but gets another execution. The id ends with random digits, or with the start
    of a hexadecimal `digest`.
    """
    return f"{task[:TASK_CHARACTERS]}-{now:%Y%m%d-%H%M%S}-{(digest or secrets.token_hex())[:8]}"


def start_once(executions: Executions, name: str, document: str) -> str:
    """Start the execution with a `name` that only this caller uses, and return its ARN.

    If the name is taken, an earlier request of the caller has started it, and the reply was lost.
    """
    if (arn := executions.start(name, document)) is not None:
        return arn
    if (earlier := executions.named(name)) is None:
        raise TransientError(f"execution {name} was started, but Step Functions does not show it yet")
    return earlier.arn


class StepFunctionsExecutions:
    """Executions of one state machine."""

    def __init__(
        self, client: "SFNClient", state_machine_arn: str, *, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._client = client
        self._state_machine = state_machine_arn
        self._clock = clock
        #: Executions started by this object that Step Functions has not shown yet, by ARN, with their start times.
        self._unseen: dict[str, tuple[float, Execution]] = {}

    def start(self, name: str, document: str) -> str | None:
        """Start an execution, and return its ARN. None: the name is taken by an ended one, or by another input."""
        try:
            # For the name and input of a running execution, Step Functions returns that one instead of an error.
            with translated(f"execution {name}"):
                reply = self._client.start_execution(stateMachineArn=self._state_machine, name=name, input=document)
        except ClientError as error:
            if code_of(error) == "ExecutionAlreadyExists":
                return None
            raise
        arn = reply["executionArn"]
        now = self._clock()
        started = Execution(arn, "RUNNING", input=document, started_at=_utc(reply["startDate"]))
        # Old entries are dropped here, so that executions which are never described do not accumulate.
        young = {execution: entry for execution, entry in self._unseen.items() if now - entry[0] < UNSEEN_SECONDS}
        self._unseen = {**young, arn: (now, started)}
        return arn

    def named(self, name: str) -> Execution | None:
        """Return the execution with this name, or None. Its ARN follows from that of the state machine."""
        return self.describe(f"{self._state_machine.replace(':stateMachine:', ':execution:', 1)}:{name}")

    def describe(self, arn: str) -> Execution | None:
        """Return an execution's state, or None if it is unknown. AWS deletes an execution 90 days after its end."""
        try:
            with translated(f"execution {arn}"):
                reply: dict[str, Any] = dict(self._client.describe_execution(executionArn=arn))
        except ClientError as error:
            if code_of(error) == "ExecutionDoesNotExist":
                # If this object has just started it, Step Functions merely does not show it yet: it counts as running.
                started_at, started = self._unseen.get(arn, (-math.inf, None))
                return started if self._clock() - started_at < UNSEEN_SECONDS else None
            raise
        self._unseen.pop(arn, None)
        return Execution(
            arn,
            cast("Status", reply["status"]),
            reply.get("error"),
            reply.get("cause"),
            reply.get("input"),
            _utc(reply["startDate"]),
            _utc(reply["stopDate"]) if "stopDate" in reply else None,
        )

    def list_newest(self, count: int) -> list[str]:
        """Return the names of at most `count` executions, newest first."""
        with translated(f"executions of {self._state_machine}"):
            reply = self._client.list_executions(stateMachineArn=self._state_machine, maxResults=count)
        return [one["name"] for one in reply["executions"]]

    def list_running(self) -> list[Execution]:
        """Return the executions in progress."""
        with translated(f"executions of {self._state_machine}"):
            paginator = self._client.get_paginator("list_executions")
            pages = paginator.paginate(stateMachineArn=self._state_machine, statusFilter="RUNNING")
            arns = [one["executionArn"] for page in pages for one in page["executions"]]
        return [*filter(None, map(self.describe, arns))]

    def stop(self, arn: str, cause: str) -> None:
        """Abort an execution, which then has the error `RunStopped` and this `cause`."""
        with translated(f"execution {arn}"):
            self._client.stop_execution(executionArn=arn, error="RunStopped", cause=cause)


def _utc(moment: datetime) -> str:
    return moment.astimezone(UTC).isoformat(timespec="milliseconds")
