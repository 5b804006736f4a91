"""Activities: tasks that wait for external workers, which poll for them.

In Step Functions, a Task state can name an *activity* in place of a service. Its execution then waits in `work`
(called by `activity_task.py`), and a worker's GetActivityTask waits in `ask` (called by `engine.py`), until `_match`
brings the two together. The worker later sends its result with the task's `token`, which is not handled here.

Only the activities themselves are saved, in the `Journal`, the database of executions. The queues are in memory, and
after a restart each execution offers its task again. `Refused` is an error response of the API. `HistoryFull` means
that an execution has reached its maximum number of events.
"""

import asyncio
from collections import defaultdict, deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

from localcloud import limits
from localcloud.json_api import Refused
from localcloud.stepfunctions.failures import HistoryFull
from localcloud.stepfunctions.journal import Journal
from localcloud.stepfunctions.paging import read_token, write_token
from localcloud.stepfunctions.tables import ActivityRow


@dataclass(frozen=True)
class ActivityTask:
    """A task for a worker, scheduled at `since` (epoch seconds).

    `start` gets the worker's name, and adds the event of the task's start to the execution's history.
    `taken` completes when a worker has the task, or when the task is cancelled.
    """

    token: str
    input: str
    since: float
    start: Callable[[str | None], None]
    taken: "asyncio.Future[None]" = field(default_factory=lambda: asyncio.get_running_loop().create_future())


@dataclass(frozen=True)
class Worker:
    """A polling worker. `given` completes with its task, or with None if the cloud is shut down."""

    name: str | None
    given: "asyncio.Future[ActivityTask | None]" = field(
        default_factory=lambda: asyncio.get_running_loop().create_future()
    )


class Activities:
    """All activities. Only the thread of the engine's event loop may use it.

    `wait` returns when a future is done or a number of seconds has passed (`calls.until`).
    """

    def __init__(
        self,
        journal: Journal,
        clock: Callable[[], float],
        wait: Callable[["asyncio.Future[Any] | None", float | None], Awaitable[None]],
    ) -> None:
        self._journal = journal
        self._clock = clock
        self._wait = wait
        # By an activity's ARN: the tasks that wait for a worker, and the workers that wait for a task.
        self._tasks: defaultdict[str, list[ActivityTask]] = defaultdict(list)
        self._workers: defaultdict[str, deque[Worker]] = defaultdict(deque)

    # --- activities

    def create(self, arn: str) -> ActivityRow:
        """Return the activity with this ARN, and create it if necessary."""
        known = self._journal.activity(arn)
        if known is not None:
            return known
        row = ActivityRow(arn=arn, created=self._clock())
        self._journal.add_activity(row)
        return row

    def find(self, arn: str) -> ActivityRow:
        """Return an activity.

        Raises:
            Refused: ActivityDoesNotExist.
        """
        row = self._journal.activity(arn)
        if row is None:
            raise Refused("ActivityDoesNotExist", f"Activity Does Not Exist: '{arn}'")
        return row

    def list(self, limit: int, token: str | None) -> tuple["list[ActivityRow]", str | None]:
        """Return at most `limit` activities, sorted by ARN, and the next page's token or None.

        Raises:
            Refused: InvalidToken.
        """
        # Without a token, the page starts after the empty ARN. The extra row shows whether there is a next page.
        position = read_token(token, "activities", 1) or [""]
        rows = self._journal.activities("arn > ? order by arn limit ?", *position, limit + 1)
        next_token = write_token("activities", [rows[limit - 1].arn]) if len(rows) > limit else None
        return rows[:limit], next_token

    def delete(self, arn: str) -> None:
        """Delete an activity, if it exists. Its waiting tasks continue to wait."""
        self._journal.delete_activity(arn)

    # --- tasks and workers

    async def work(self, arn: str, task: ActivityTask) -> None:
        """Wait until a worker has taken a task of an activity.

        Raises:
            HistoryFull: there was no room for the event of its start.
        """
        self._tasks[arn].append(task)
        # After a restart, tasks arrive in any order, so they are sorted by the time when they were scheduled.
        self._tasks[arn].sort(key=lambda task: task.since)
        self._match(arn)
        try:
            await task.taken
        finally:
            # If the execution was cancelled while it waited, no worker may get its task.
            if task in self._tasks[arn]:
                self._tasks[arn].remove(task)

    async def ask(self, arn: str, name: str | None) -> ActivityTask | None:
        """Return the next task of an activity for the worker `name`, or None after a minute.

        Raises:
            Refused: ActivityDoesNotExist.
        """
        # This raises if the activity does not exist.
        self.find(arn)
        worker = Worker(name)
        self._workers[arn].append(worker)
        self._match(arn)
        if not worker.given.done():
            await self._wait(worker.given, limits.ACTIVITY_POLL_SECONDS)
        if worker.given.done():
            return worker.given.result()
        self._workers[arn].remove(worker)
        return None

    def close(self) -> None:
        """End all polls."""
        for workers in self._workers.values():
            while workers:
                workers.popleft().given.set_result(None)

    def _match(self, arn: str) -> None:
        """Assign tasks to workers, both in order of arrival."""
        tasks = self._tasks[arn]
        workers = self._workers[arn]
        while tasks and workers:
            task = tasks.pop(0)
            try:
                task.start(workers[0].name)
            except HistoryFull as full:
                # Only this task's execution fails. The worker stays first in line for the next task.
                task.taken.set_exception(full)
                continue
            task.taken.set_result(None)
            workers.popleft().given.set_result(task)
