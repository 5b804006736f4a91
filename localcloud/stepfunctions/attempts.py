"""The base class for one attempt of a Task state: its parameters, its events and its timeout.

The cloud may be restarted in the middle of an attempt. So the attempt writes its progress to the lane's notes: the
evaluated parameters, the task token, the deadline, and the events that it has added. After a restart it is created
again from those notes, and repeats nothing that they record. `tasks` and `activity_task` have the subclasses.

A *lane* is the sequence of history events of one flow, branch or iteration, with the saved notes of its current state.
The *engine* runs the executions, and `around` has its services, such as the clock and the task tokens. A resource is
`answered` if its result comes from SendTaskSuccess or SendTaskFailure, and its `pattern` is its suffix, such as
`waitForTaskToken`.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from typing import Any

from localcloud.stepfunctions import definition
from localcloud.stepfunctions.documents import Document
from localcloud.stepfunctions.failures import HEARTBEAT_TIMEOUT, RUNTIME, TIMEOUT, EvaluationFailed, StateFailed
from localcloud.stepfunctions.history import input_details
from localcloud.stepfunctions.paths import Path
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.tokens import TOKEN, Waiting


class TimedOut(Exception):
    """The timeout expired. An invoked function continues, but its response is ignored."""

    def __init__(self, error: str) -> None:
        super().__init__(error)
        self.error = error


class Attempt(ABC):
    """An attempt of a task. Its progress is recorded, so that another engine can continue it."""

    def __init__(self, step: Step[definition.Task]) -> None:
        """Evaluate the parameters, or take those of the interrupted attempt.

        Raises:
            StateFailed: the parameters cannot be evaluated, or a number is invalid.
        """
        self._step = step
        self._around = step.run.around
        self._resource = step.state.resource
        data = step.effective_input()
        self._timeout = self._seconds("TimeoutSeconds", step.state.timeout, data)
        self._heartbeat = self._seconds("HeartbeatSeconds", step.state.heartbeat, data)
        if "parameters" in step.lane.notes:
            self.parameters = Document.of_text(step.lane.notes["parameters"])
            return
        if self._heartbeat is not None and self._timeout is not None and self._heartbeat >= self._timeout:
            raise EvaluationFailed(
                RUNTIME, f"HeartbeatSeconds ({self._heartbeat}) must be smaller than TimeoutSeconds ({self._timeout})"
            )
        token = self._around.tokens.new(step.run.row.key) if self._resource.answered else None
        # Only `.waitForTaskToken` shows the token as `$$.Task.Token`. An activity has no pattern, and its worker gets
        # the token from GetActivityTask.
        context = {**step.context, "Task": {"Token": token}} if self._resource.pattern and token else step.context
        template = step.state.parameters
        self.parameters = step.checked(Document(data if template is None else template.fill(data, context)))
        step.lane.note(parameters=self.parameters.text, scheduled_at=self._around.clock(), **{TOKEN: token})

    def _seconds(self, field: str, value: int | Path | None, data: Any) -> int | None:
        seconds = self._step.whole(f"{field}Path", value, data)
        if seconds is not None and seconds < 1:
            path = value.text if isinstance(value, Path) else seconds
            raise EvaluationFailed(RUNTIME, f"The {field}Path field must refer to a positive integer: {path}")
        return seconds

    @abstractmethod
    async def result(self) -> Document:
        """Return the task's result.

        Raises:
            StateFailed: the task failed.
            TimedOut: the timeout expired.
        """

    # --- events

    def add_event(self, moment: str, **details: Any) -> None:
        """Add the event for a step of the task: `Scheduled`, `Started`, `Submitted`, ..."""
        resource = self._resource
        # A resource with an ARN is a function or an activity, whose events do not name a service.
        named = {} if resource.arn is not None else {"resourceType": resource.service, "resource": resource.shown}
        # The start of a function is the only event without details.
        event_details = {**named, **details} or (None if resource.service == "lambda" else {})
        self._step.lane.add(resource.events + moment, event_details)

    def has_event(self, moment: str) -> bool:
        """Return whether the event was added, by this engine or before an interruption."""
        # The note `told` lists the events that `add_event_once` has added for this attempt.
        return moment in self._step.lane.notes.get("told", [])

    def add_event_once(self, moment: str, **details: Any) -> None:
        """Add the event, unless it was added before an interruption."""
        if not self.has_event(moment):
            self.add_event(moment, **details)
            self._step.lane.note(told=[*self._step.lane.notes.get("told", []), moment])

    def scheduled(self) -> dict[str, Any]:
        """Return the details of the first event."""
        limits = {"timeoutInSeconds": self._timeout, "heartbeatInSeconds": self._heartbeat}
        limited = {name: seconds for name, seconds in limits.items() if seconds is not None}
        if self._resource.arn is not None:
            return {"resource": self._resource.arn, **input_details(self.parameters), **limited}
        # The fourth part of an ARN is its region.
        region = self._step.run.row.arn.split(":")[3]
        return {"region": region, "parameters": self.parameters.text, **limited}

    # --- waiting

    async def answered(self, begin: Callable[[Waiting], Awaitable[None]]) -> Document:
        """Let `begin` pass on the task token, and wait for the response.

        Raises:
            StateFailed: the response is an error.
            TimedOut: the timeout expired.
        """
        lane = self._step.lane
        tokens = self._around.tokens
        waiting = tokens.wait(lane.position, self._step.run.history)
        try:
            await begin(waiting)
            await self.wait(waiting.answered, waiting)
        finally:
            tokens.close(lane.notes[TOKEN])
        answer = waiting.answer or {}
        if "output" not in answer:
            raise StateFailed(answer.get("error"), answer.get("cause"))
        return Document.of_text(answer["output"])

    async def wait(self, future: "asyncio.Future[Any]", waiting: Waiting | None = None) -> None:
        """Wait for `future` until the timeout. A heartbeat restarts the heartbeat timeout of `waiting`.

        Raises:
            TimedOut: the timeout expired.
        """
        deadline = self._deadline()
        # The heartbeat timeout starts afresh with each wait, and so after a restart, whereas the deadline is saved.
        if waiting is not None and not future.done():
            waiting.beat = self._around.clock()
        while not future.done():
            now = self._around.clock()
            # Each limit as the seconds that remain, and the error that it causes. The earlier one applies.
            time_limits = [] if deadline is None else [(deadline - now, TIMEOUT)]
            if waiting is not None and self._heartbeat is not None:
                time_limits.append((waiting.beat + self._heartbeat - now, HEARTBEAT_TIMEOUT))
            seconds, error = min(time_limits, default=(None, ""))
            if seconds is not None and seconds <= 0:
                raise TimedOut(error)
            await self._around.wait(future, seconds)

    def _deadline(self) -> float | None:
        """Return the deadline of the whole attempt in epoch seconds, which is recorded when it begins to wait."""
        if self._timeout is None:
            return None
        if "deadline" not in self._step.lane.notes:
            self._step.lane.note(deadline=self._around.clock() + self._timeout)
        deadline: float = self._step.lane.notes["deadline"]
        return deadline
