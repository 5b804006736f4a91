"""A running execution: the environment of its states, and its end.

A *flow* is a sequence of states: the whole machine, a branch or an iteration. Its `Place` is its current position,
which is saved so that it can continue after a restart or a *redrive*, the retry of a failed execution. A `Lane` writes
one flow's events into the execution's `History`. A `Document` is a JSON value with its text. An `ExecutionRow` is the
journal's row of an execution, and its `key` is the execution's number there.
"""

import asyncio
import random
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, Protocol

from localcloud.stepfunctions.activities import Activities
from localcloud.stepfunctions.calls import Calls
from localcloud.stepfunctions.documents import Document
from localcloud.stepfunctions.history import History, Lane, failure_details, input_details, output_details
from localcloud.stepfunctions.journal import Journal
from localcloud.stepfunctions.places import Place
from localcloud.stepfunctions.ports import Integrations
from localcloud.stepfunctions.tables import ExecutionRow
from localcloud.stepfunctions.timestamps import show_timestamp
from localcloud.stepfunctions.tokens import Tokens

Wait = Callable[["asyncio.Future[Any] | None", float | None], Awaitable[None]]


class Executions(Protocol):
    """Other executions, for states that wait for one. Used in the loop's thread only."""

    def ended(self, arn: str) -> "asyncio.Future[ExecutionRow]":
        """Return a future for an execution's end.

        Raises:
            Refused: ExecutionDoesNotExist.
        """
        ...

    def find(self, arn: str) -> ExecutionRow | None:
        """Return an execution by ARN, or None."""
        ...

    def abort(self, arn: str) -> None:
        """Stop an execution, if it is running."""
        ...


@dataclass(frozen=True, kw_only=True)
class Surroundings:
    """Objects that all executions share.

    Attributes:
        journal: Stores executions, events and positions in SQLite.
        integrations: The interface to the cloud's services, which Task states call.
        calls: Runs such blocking calls on worker threads.
        clock: Returns epoch seconds.
        wait: Waits until a future is done or some seconds have passed (`calls.until`). Either may be None.
        random: The source of random numbers.
        executions: The other executions.
        tokens: The tasks that wait for a response to their task token.
        activities: The tasks that wait for a worker to poll for them.
    """

    journal: Journal
    integrations: Integrations
    calls: Calls
    clock: Callable[[], float]
    wait: Wait
    random: random.Random
    executions: Executions
    tokens: Tokens
    activities: Activities
    #: The items of map runs (Distributed Map) that were interrupted, by key. A map run removes the ones that it
    #: continues.
    left: "dict[int, Run]" = field(default_factory=dict)
    #: Background tasks. The reference prevents their garbage collection.
    background: "set[asyncio.Task[None]]" = field(default_factory=set)


#: An execution's final status -> the type of its last event.
_EVENTS = {
    "SUCCEEDED": "ExecutionSucceeded",
    "FAILED": "ExecutionFailed",
    "ABORTED": "ExecutionAborted",
    "TIMED_OUT": "ExecutionTimedOut",
}


@dataclass(kw_only=True)
class Run:
    """An execution. Its end is recorded once, and later calls of `end` have no effect."""

    around: Surroundings
    row: ExecutionRow
    input: Document
    #: For a resumed execution: the id of its last event, and the positions of its flows.
    last: int = 0
    places: tuple[Place, ...] = ()
    history: History = field(init=False)
    ended: bool = field(default=False, init=False)
    #: The output of a successful execution.
    output: Document | None = field(default=None, init=False)

    def __post_init__(self) -> None:
        self.history = History(self.around.journal, self.row.key, self.last, self.places)

    def begin(self) -> Lane:
        """Write the execution's row and first event, and return the lane of its flow.

        As in AWS's histories, the first state's event refers to 0 instead of the start event.
        """
        self.around.journal.add_execution(self.row)
        details = {**input_details(self.input), "roleArn": self.row.role_arn}
        self.history.add("ExecutionStarted", 0, self.row.started, details)
        return self.lane()

    def lane(self) -> Lane:
        """Return the lane of its flow."""
        return Lane(self.history, self.around.clock)

    def end(
        self,
        status: str,
        *,
        output: Document | None = None,
        error: str | None = None,
        cause: str | None = None,
        after: int = 0,
    ) -> float:
        """Record the end of the execution, after the event `after`. Return the time in epoch seconds.

        With `after` 0, the event has no predecessor, as for a stop or a timeout.
        """
        at = self.around.clock()
        if self.ended:
            return at
        self.ended = True
        self.output = output
        details = output_details(output) if output is not None else failure_details(error, cause)
        self.history.add(_EVENTS[status], after, at, details)
        # A closed history ignores the events and positions that cancelled flows still write.
        self.history.closed = True
        shown = failure_details(error, cause)
        self.around.journal.end_execution(
            self.row.key, status, at, output.text if output else None, shown.get("error"), shown.get("cause")
        )
        # An unsuccessful execution keeps its positions, because a redrive continues from them.
        if status == "SUCCEEDED":
            self.around.journal.forget_places(self.row.key)
        return at

    def context(self) -> dict[str, Any]:
        """Return the context object (`$$`), without the state."""
        redriven = {} if self.row.redriven is None else {"RedriveTime": show_timestamp(self.row.redriven)}
        return {
            "Execution": {
                "Id": self.row.arn,
                "Input": self.input.value,
                "StartTime": show_timestamp(self.row.started),
                "Name": self.row.name,
                "RoleArn": self.row.role_arn,
                "RedriveCount": self.row.redrives,
                **redriven,
            },
            "StateMachine": {"Id": self.row.machine_arn, "Name": self.row.machine_arn.rsplit(":", 1)[1]},
        }


def run_of_row(around: Surroundings, row: ExecutionRow) -> Run:
    """Return a run that continues an execution from the journal."""
    journal = around.journal
    return Run(
        around=around,
        row=row,
        input=Document.of_text(row.input),
        last=journal.last_event(row.key),
        places=journal.places(row.key),
    )
