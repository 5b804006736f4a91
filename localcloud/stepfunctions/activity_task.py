"""Tasks that a worker of an activity executes.

`step.lane.notes` has the attempt's saved progress, from which it continues after an interruption, such as a restart of
the cloud. The *journal* is the store in which executions and activities are saved.
"""

from localcloud.stepfunctions import definition
from localcloud.stepfunctions.activities import ActivityTask
from localcloud.stepfunctions.attempts import Attempt
from localcloud.stepfunctions.documents import Document
from localcloud.stepfunctions.failures import RUNTIME, EvaluationFailed
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.tokens import TOKEN, Waiting


class ActivityAttempt(Attempt):
    """An attempt that waits for a worker. The task's timeout begins when a worker has taken it."""

    def __init__(self, step: Step[definition.Task]) -> None:
        """Raise as `Attempt` does, and StateFailed if the activity does not exist."""
        self._activity = step.state.resource.arn or ""
        # The note exists if this attempt was interrupted. It then continues even if the activity was deleted since.
        if "parameters" not in step.lane.notes and step.run.around.journal.activity(self._activity) is None:
            raise EvaluationFailed(RUNTIME, f"The activity {self._activity} does not exist.")
        super().__init__(step)

    async def result(self) -> Document:
        """Offer the task to workers, and return the output that one of them sends. Raises as `Attempt.result`."""
        return await self.answered(self._offer)

    async def _offer(self, waiting: Waiting) -> None:  # noqa: ARG002 - what `answered` calls
        """Wait until a worker has the task, unless one took it before an interruption."""
        if not self.has_event("Started"):
            notes = self._step.lane.notes
            task = ActivityTask(notes[TOKEN], self.parameters.text, notes["scheduled_at"], self._start)
            await self._around.activities.work(self._activity, task)

    def _start(self, worker: str | None) -> None:
        self.add_event_once("Started", **({} if worker is None else {"workerName": worker}))
        self._around.journal.flush()  # a task must not be assigned again after a crash
