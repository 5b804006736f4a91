"""Jobs of services, such as SageMaker's training jobs, whose end a task waits for by polling (`.sync`).

A `Job` describes one kind of job in its service's API: `name`, `arn` and `status` are the names of members, `describe`
and `stop` are actions, and `taken` is the error for a name that is in use. The *engine* runs the executions, and saves
them in its *journal*. After an *interruption*, such as a restart of the cloud, a new engine continues from the notes
that each state has saved in `step.lane`.
"""

import asyncio
import logging
from dataclasses import replace
from typing import Any

from localcloud.stepfunctions import definition
from localcloud.stepfunctions.documents import Document, to_text
from localcloud.stepfunctions.failures import TASK_FAILED, StateFailed
from localcloud.stepfunctions.ports import ServiceError
from localcloud.stepfunctions.service_task import service_call
from localcloud.stepfunctions.services import Job
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.task_calls import TaskCall

_LOG = logging.getLogger(__name__)


def job_call(step: Step[definition.Task], job: Job, parameters: Document) -> TaskCall:
    """Return the call that starts a job. If it is repeated after an interruption, it finds the job that it started.

    As on AWS, such a job is identified by its tags, so the role needs permission to add them.
    """
    integrations = step.run.around.integrations
    role = step.run.row.role
    # Without `.sync`, the task does not wait for the job, and only makes the plain call.
    if not step.state.resource.pattern:
        return service_call(step, parameters)
    tags = [{"Key": name, "Value": value} for name, value in _tags(step, parameters).items()]
    call = service_call(step, Document({**parameters.value, "Tags": tags}))
    # The note `told` lists the events that this attempt has added, also before an interruption.
    is_resumed = "Started" in step.lane.notes.get("told", [])

    def perform() -> Any:
        try:
            return call.perform()
        except ServiceError as error:
            # In a resumed attempt, a name that is taken means that the first call had already created the job.
            if not is_resumed or error.code != job.taken:
                raise
        described = integrations.call(job.service, job.describe, {job.name: parameters.value[job.name]}, role=role)
        return {job.arn: described[job.arn]}

    return replace(call, perform=perform)


def _tags(step: Step[definition.Task], parameters: Document) -> dict[str, str]:
    """Return the requested tags, and those of Step Functions."""
    requested = {tag["Key"]: tag["Value"] for tag in parameters.value.get("Tags") or ()}
    return {
        **requested,
        "AWS_STEP_FUNCTIONS_EXECUTION_ARN": step.run.row.arn,
        "MANAGED_BY_AWS": "STARTED_BY_STEP_FUNCTIONS",
    }


class ServiceJob:
    """A job that a task has started with `call`."""

    def __init__(self, step: Step[definition.Task], job: Job, parameters: Document, call: TaskCall) -> None:
        self._job = job
        self._call = call
        self._around = step.run.around
        self._role = step.run.row.role
        self._named = {job.name: parameters.value[job.name]}
        self._tags = _tags(step, parameters)

    async def ended(self) -> Document:
        """Poll until the job has ended, and return its description.

        Raises:
            StateFailed: the job did not complete (the cause has its description), or it does not exist.
        """
        while True:
            described = {**await self._ask(self._job.describe), "Tags": self._tags}
            status = described.get(self._job.status)
            if status in self._job.completed:
                return Document(described)
            if status in self._job.failed:
                raise StateFailed(TASK_FAILED, to_text(described))
            # Without a future to wait for, this only sleeps until the next poll.
            await self._around.wait(None, self._job.seconds)

    async def _ask(self, action: str) -> dict[str, Any]:
        integrations = self._around.integrations
        service = self._job.service
        future = await self._around.calls.start(
            lambda: integrations.call(service, action, self._named, role=self._role)
        )
        await asyncio.wait((future,))
        try:
            answer: dict[str, Any] = self._call.answer(future.result())
        except ServiceError as error:
            raise self._call.refused(error) from error
        # The metadata of the HTTP response (`SdkHttpMetadata`, `SdkResponseMetadata`) is not part of the description.
        return {name: value for name, value in answer.items() if not name.startswith("Sdk")}

    def stop(self) -> None:
        """Request that the job stops, without waiting. If the engine is halting, the job continues."""
        # The journal is frozen when the engine halts. The next engine then waits for the same job.
        if not self._around.journal.frozen:
            task = asyncio.get_running_loop().create_task(self._stop())
            self._around.background.add(task)
            task.add_done_callback(self._around.background.discard)

    async def _stop(self) -> None:
        try:
            await self._ask(self._job.stop)
        except StateFailed as failed:
            _LOG.warning("%s of %s: %s", self._job.stop, self._named, failed)
