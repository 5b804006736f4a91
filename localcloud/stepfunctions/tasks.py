"""The Task state: run its attempts, and call services in each of the three integration patterns.

A plain call's result is the service's response. With `.sync`, the call starts a job or an execution, and the task waits
for its end. With `.waitForTaskToken`, it waits until the token comes back with SendTaskSuccess or SendTaskFailure.

`@plays` registers `_task` with the interpreter (`flow.py`), which calls it for each Task state. `with_tries` applies
the state's Retry and Catch, and each try is one *attempt*.

- A `Step` is one entered state of an execution, and a `Document` is a JSON value with its text.
- The step's *lane* has its history events, and saved `notes` about its progress. After a restart of the cloud, an
  attempt is created again from these, and repeats nothing that they record (`attempts.py`).
- The base class `Attempt` provides the evaluated `parameters`, the parsed `_resource` with its `pattern`, and
  `_around`, the engine's services.
- A `TaskCall` is the call to one service: `perform` makes it in a worker thread, and `answer` and `refused` convert its
  response or error. `JOBS` has the calls that start a job, whose end `.sync` can wait for.
- `Waiting` belongs to a task token, and its future `answered` completes when the token comes back.
"""

import asyncio
import logging
from typing import Any

from localcloud.stepfunctions import definition
from localcloud.stepfunctions.activity_task import ActivityAttempt
from localcloud.stepfunctions.attempts import Attempt, TimedOut
from localcloud.stepfunctions.definition import ACTIVITY
from localcloud.stepfunctions.documents import Document
from localcloud.stepfunctions.failures import TIMEOUT, StateFailed
from localcloud.stepfunctions.flow import Outcome, plays
from localcloud.stepfunctions.history import failure_details, output_details
from localcloud.stepfunctions.jobs import ServiceJob, job_call
from localcloud.stepfunctions.lambda_task import lambda_call
from localcloud.stepfunctions.nested import nested_call, nested_ended
from localcloud.stepfunctions.ports import ServiceError, Unreachable
from localcloud.stepfunctions.service_task import service_call
from localcloud.stepfunctions.services import JOBS
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.task_calls import TaskCall
from localcloud.stepfunctions.tokens import Waiting
from localcloud.stepfunctions.tries import with_tries

_LOG = logging.getLogger(__name__)


@plays(definition.Task)
async def _task(step: Step[definition.Task]) -> Outcome:
    """Run a Task state, with its retries and catchers."""
    return await with_tries(step, lambda: _attempt(step))


async def _attempt(step: Step[definition.Task]) -> Document:
    """Run one attempt, add its events to the history, and return the state's output. Raises `StateFailed`."""
    kind: type[Attempt] = ActivityAttempt if step.state.resource.service == ACTIVITY else ServiceAttempt
    attempt = kind(step)
    attempt.add_event_once("Scheduled", **attempt.scheduled())
    try:
        result = await attempt.result()
    except TimedOut as timed_out:
        # The history shows a missed heartbeat as a timeout. The raised error keeps its own name for Retry and Catch.
        attempt.add_event("TimedOut", error=TIMEOUT)
        raise StateFailed(timed_out.error) from timed_out
    except StateFailed as failed:
        attempt.add_event("Failed", **failure_details(failed.error, failed.cause))
        raise
    attempt.add_event("Succeeded", **output_details(result))
    return step.output(result.value)


class ServiceAttempt(Attempt):
    """An attempt that calls a service."""

    def __init__(self, step: Step[definition.Task]) -> None:
        """Raise as `Attempt` does."""
        super().__init__(step)
        self._job_kind = JOBS.get((self._resource.service, self._resource.action))
        self.call = self._call()

    def _call(self) -> TaskCall:
        """Return the call for the state's resource: a function, a nested execution, a job, or any other service."""
        if self._resource.service == "lambda":
            return lambda_call(self._step, self.parameters)
        if (self._resource.service, self._resource.action) == ("states", "startExecution"):
            return nested_call(self._step, self.parameters)
        if self._job_kind is not None:
            return job_call(self._step, self._job_kind, self.parameters)
        return service_call(self._step, self.parameters)

    async def result(self) -> Document:
        """Call the service in the resource's pattern, and return the task's result. Raises as `Attempt.result`."""
        if self._resource.pattern == "waitForTaskToken":
            return await self.answered(self._submit)
        if self._resource.pattern:  # `.sync`, in any of its forms
            return await self._job()
        # A call that is repeated after an interruption has a new timeout.
        future = await self._begin()
        await self._around.wait(future, self._timeout)
        if not future.done():
            raise TimedOut(TIMEOUT)
        return self._answer(future)

    async def _begin(self) -> "asyncio.Future[Any]":
        """Start the call, and return a future for its result. A resumed attempt may already find the result."""
        known = self.call.found() if self.has_event("Started") else None
        if known is not None:
            answer: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
            answer.set_result(known)
            return answer
        future = await self._around.calls.start(self.call.perform)
        self.add_event_once("Started")
        return future

    def _answer(self, future: "asyncio.Future[Any]") -> Document:
        """Return the result of a finished call, or raise its error as `StateFailed`, for Retry and Catch."""
        try:
            answer = self.call.answer(future.result())
        except ServiceError as error:
            raise self.call.refused(error) from error
        except StateFailed:
            raise
        except Unreachable as error:
            raise StateFailed(self.call.unreachable, str(error)) from error
        except Exception as error:
            _LOG.exception("the call of %s failed outside of the service", self.call.name)
            raise StateFailed(self.call.unreachable, f"{type(error).__name__}: {error}") from error
        # `checked` fails the state if the result exceeds the maximum payload size.
        return self._step.checked(Document(answer), self.call.name)

    async def _submit(self, waiting: Waiting) -> None:
        """Call the service, unless it was called before an interruption or the task token was already answered."""
        if self.has_event("Submitted"):
            return
        future = await self._begin()
        # The token may come back before the call has returned, so this waits for whichever happens first.
        either: asyncio.Future[None] = asyncio.get_running_loop().create_future()

        def done(_: "asyncio.Future[Any]") -> None:
            if not either.done():
                either.set_result(None)

        future.add_done_callback(done)
        waiting.answered.add_done_callback(done)
        await self.wait(either, waiting)
        if future.done() and not waiting.answered.done():
            # `_answer` raises if the call has failed, because the token would then never come back.
            self.add_event_once("Submitted", **output_details(self._answer(future)))

    async def _job(self) -> Document:
        """Start a job or an execution, and wait for its end. If this attempt is cancelled, stop it."""
        lane = self._step.lane
        starting: asyncio.Future[Any] | None = None
        stop = self._stop_job
        try:
            # The note exists if the job was started before a restart. The attempt then only waits for its end.
            if "job" not in lane.notes:
                starting = await self._begin()
                await self.wait(starting)
                submitted = self._answer(starting)
                self.add_event_once("Submitted", **output_details(submitted))
                # The note is the ARN of a nested execution. A service's job is found by the name in the parameters, so
                # True only records that it was started.
                lane.note(job=submitted.value.get("ExecutionArn", True))
            ended = self._ended()
            try:
                await self.wait(ended)
            finally:
                ended.cancel()  # has no effect if it has ended
        except TimedOut, asyncio.CancelledError:
            if "job" in lane.notes:
                stop(lane.notes["job"])
            elif starting is not None:
                # If it is still being started, stop it as soon as it exists.
                starting.add_done_callback(
                    lambda done: None if done.exception() else stop(done.result().get("ExecutionArn"))
                )
            raise
        return self._step.checked(ended.result(), self._resource.service)

    def _ended(self) -> "asyncio.Future[Document]":
        """Return a future for the end of the started job or execution."""
        if self._job_kind is not None:
            return asyncio.ensure_future(ServiceJob(self._step, self._job_kind, self.parameters, self.call).ended())
        return asyncio.ensure_future(nested_ended(self._step, self._step.lane.notes["job"]))

    def _stop_job(self, arn: Any) -> None:
        """Stop the service's job, or else abort the nested execution with this ARN. A job does not need `arn`."""
        if self._job_kind is not None:
            ServiceJob(self._step, self._job_kind, self.parameters, self.call).stop()
        else:
            self._around.executions.abort(arn)
