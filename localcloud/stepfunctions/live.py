"""Track running executions: their tasks, callers that wait for them, and how to stop them.

A `Run` is an execution in memory, and to *play* it is to run its states in an asyncio task. A `Machine` is a parsed
definition, whose `flow` is its top-level sequence of states. A `Lane` writes a flow's events and remembers its
position. The `Journal` keeps executions in SQLite, and collects changes until `flush`. A *map run* is one run of a
Distributed Map state, whose items are executions too.
"""

import asyncio
from collections.abc import Callable

from localcloud.json_api import Refused
from localcloud.stepfunctions.definition import Flow, Machine
from localcloud.stepfunctions.execution import execute
from localcloud.stepfunctions.failures import RUNTIME, InvalidDefinition
from localcloud.stepfunctions.history import Lane
from localcloud.stepfunctions.journal import Journal
from localcloud.stepfunctions.reading_states import read_definition
from localcloud.stepfunctions.run import Run
from localcloud.stepfunctions.tables import ExecutionRow


class Live:
    """The running executions, except for items of map runs, which their map runs manage.
    Used in the loop's thread only.
    """

    def __init__(
        self, loop: asyncio.AbstractEventLoop, journal: Journal, ended: Callable[[ExecutionRow], None]
    ) -> None:
        """`ended` is called with each execution that has ended."""
        self._loop = loop
        self._journal = journal
        self._ended = ended
        # Both dictionaries are keyed by the execution's ARN. `_waiting` has the futures that `ended` has returned.
        self._running: dict[str, tuple[Run, asyncio.Task[None]]] = {}
        self._waiting: dict[str, list[asyncio.Future[ExecutionRow]]] = {}

    # --- playing

    def play(self, run: Run, lane: Lane, program: Machine) -> None:
        """Run an execution, which has begun with `lane`, to its end."""
        # The start is written before the caller gets its answer.
        self._journal.flush()
        task = self._loop.create_task(self._play(run, lane, program.flow, program.timeout))
        self._running[run.row.arn] = (run, task)
        # A callback instead of code in the task, because a task that is cancelled before its first step never runs.
        task.add_done_callback(lambda _: self._over(run.row.arn))

    def play_on(self, run: Run) -> None:
        """Continue an execution from its recorded position."""
        try:
            program = read_definition(self._journal.definition(run.row.definition_id))
        except InvalidDefinition as error:
            # Another version of this program may have accepted a definition that this one does not support.
            run.end("FAILED", error=RUNTIME, cause=str(error))
            self._journal.flush()
        else:
            self.play(run, run.lane(), program)

    async def _play(self, run: Run, lane: Lane, flow: Flow, timeout: int | None) -> None:
        """Run the states in a further task, and end the execution as timed out after any `timeout`, in seconds."""
        around = run.around
        playing = self._loop.create_task(execute(run, flow, lane))
        try:
            # The state machine's TimeoutSeconds counts from the start or the last redrive, also across restarts.
            since = run.row.redriven or run.row.started
            left = None if timeout is None else max(since + timeout - around.clock(), 0)
            # This returns when the task is done or the seconds have passed, and does not cancel the task.
            await around.wait(playing, left)
            if not playing.done():
                # The end is recorded before the task is cancelled, which would otherwise record ABORTED.
                run.end("TIMED_OUT")
        finally:
            if not playing.done():
                playing.cancel()
            await asyncio.gather(playing, return_exceptions=True)

    def _over(self, arn: str) -> None:
        """Forget an execution whose task has finished, and pass its row to the callback and to all who wait for it."""
        del self._running[arn]
        self._journal.flush()
        row = self._journal.execution(arn)
        # After `halt`, the task is over but the execution is still RUNNING in the journal.
        if row is not None and row.status != "RUNNING":
            self._ended(row)
        for future in self._waiting.pop(arn, []):
            if not future.done() and row is not None:
                future.set_result(row)

    # --- methods for states that start other executions

    def find(self, arn: str) -> ExecutionRow | None:
        """Return an execution by ARN, or None."""
        return self._journal.execution(arn)

    def ended(self, arn: str) -> "asyncio.Future[ExecutionRow]":
        """Return a future for an execution's end.

        Raises:
            Refused: ExecutionDoesNotExist.
        """
        row = self.find(arn)
        if row is None:
            raise Refused("ExecutionDoesNotExist", f"Execution Does Not Exist: '{arn}'")
        future: asyncio.Future[ExecutionRow] = self._loop.create_future()
        if row.status == "RUNNING":
            self._waiting.setdefault(arn, []).append(future)
        else:
            future.set_result(row)
        return future

    def abort(self, arn: str) -> None:
        """Stop an execution, if it is running. After `halt`, the journal no longer records that."""
        self.stop(arn, None, None)

    # --- ending

    def stop(self, arn: str, error: str | None, cause: str | None) -> float | None:
        """Abort an execution, and return the time of its end, or None if it is not running here."""
        running = self._running.get(arn)
        if running is None:
            return None
        run, task = running
        at = run.end("ABORTED", error=error, cause=cause)
        task.cancel()
        self._journal.flush()
        return at

    async def halt(self) -> None:
        """Cancel all tasks without recording an end, so that the next engine continues the executions."""
        # A frozen journal ignores all changes, including the ABORTED that a cancelled task records.
        self._journal.freeze()
        for _, task in self._running.values():
            task.cancel()
        await self.settle()

    async def settle(self) -> None:
        """Wait until all tasks have finished. It is meant for the time after `halt`, which has cancelled them."""
        await asyncio.gather(*(task for _, task in self._running.values()), return_exceptions=True)
