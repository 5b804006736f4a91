"""The Distributed Map of the embedded cloud's Step Functions, which runs each item as a child execution.

A *map run* is one attempt of such a state. Its items come from the state's input or from S3 (`item_reader.py`). Each
item, or each *batch* of items if the state has an ItemBatcher, gets an execution with its own history. `engine.py`
imports this module, so that `plays` registers `_distributed_map` as the function that runs this kind of state.

The *journal*, an SQLite database, has the items and each child execution's result. After a restart of the cloud, or a
*redrive*, which continues a failed execution, the same map run therefore continues: successful items keep their output,
interrupted ones are resumed, and failed ones run again only if the map run was redriven after they had started. In
contrast, a Retry begins a new map run.

A `Step` is one visit of a state, and `step.run` is its execution, a `Run`. `step.lane` adds events to the execution's
history. The lane's *notes* are saved in the journal, and record what the state has already done. `step.run.around` has
what all executions share: the journal, the clock, and the worker threads for blocking calls (`calls`).
"""

import asyncio
from dataclasses import dataclass
from typing import Any, Final

from localcloud.limits import DISTRIBUTED_MAP_CONCURRENCY
from localcloud.stepfunctions import definition
from localcloud.stepfunctions.documents import Document, from_text, to_text
from localcloud.stepfunctions.execution import execute
from localcloud.stepfunctions.failures import (
    EXCEED_TOLERATED_FAILURES,
    RUNTIME,
    EvaluationFailed,
    StateFailed,
)
from localcloud.stepfunctions.fan_out import concurrency, given_items, item_context, selected, side_by_side
from localcloud.stepfunctions.flow import Outcome, plays
from localcloud.stepfunctions.history import failure_details
from localcloud.stepfunctions.identities import execution_arn, new_id
from localcloud.stepfunctions.item_batches import Batch, batches
from localcloud.stepfunctions.item_reader import read_items
from localcloud.stepfunctions.ports import ServiceError
from localcloud.stepfunctions.redriving import redriven
from localcloud.stepfunctions.run import Run
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.tables import ExecutionRow, MapRunRow
from localcloud.stepfunctions.tries import with_tries

# The result of a failed item that is tolerated. None would not do, because it is a valid output.
_FAILED: Final = object()


@dataclass(frozen=True)
class Tolerance:
    """The tolerated number or percentage of failed items."""

    count: int
    percentage: float
    #: Whether only the count was given, or only the percentage: the other one is then ignored.
    by_count: bool
    by_percentage: bool

    def exceeded(self, failed: int, total: int) -> bool:
        """Return whether a map run with this number of failed items has failed.

        Without any tolerance, one failure is enough.
        """
        if not (self.by_count or self.by_percentage):
            return failed > 0
        exceeds_count = self.by_count and failed > self.count
        exceeds_percentage = self.by_percentage and failed * 100 > self.percentage * total
        return exceeds_count or exceeds_percentage


@plays(definition.DistributedMap)
async def _distributed_map(step: Step[definition.DistributedMap]) -> Outcome:
    """Run the state with its Retry and Catch, and return its output and the name of the next state."""
    return await with_tries(step, lambda: _attempt(step), failed_event="MapStateFailed")


async def _attempt(step: Step[definition.DistributedMap]) -> Document:
    """Run one map run to its end, record how it ended, and return the state's output."""
    state = step.state
    data = step.effective_input()
    # With an ItemReader, the map run reads the items later, so the start event reports a length of 0.
    items = None if state.reader is not None else given_items(step, data)
    most = concurrency(step, data)
    # The note keeps a resumed state from adding this event again.
    if not step.lane.notes.get("started"):
        step.lane.add("MapStateStarted", {"length": len(items or ())})
        step.lane.note(started=True)
    tolerance = _tolerance(step, data)
    map_run = MapRun(step, data, most, tolerance)
    try:
        results = await map_run.play(items)
    except StateFailed as failed:
        map_run.end("FAILED", failure_details(failed.error, failed.cause))
        raise
    except asyncio.CancelledError:
        map_run.end("ABORTED")
        raise
    map_run.end("SUCCEEDED")
    output = step.output(results)
    step.lane.add_side_event("MapStateSucceeded")
    return output


def _tolerance(step: Step[definition.DistributedMap], data: Any) -> Tolerance:
    """Return the state's tolerance, whose numbers are in the definition or at a path in the input `data`."""
    state = step.state
    count = step.whole("ToleratedFailureCountPath", state.tolerated_count, data)
    if count is not None and count < 0:
        raise EvaluationFailed(RUNTIME, "ToleratedFailureCount cannot be negative.")
    percentage = step.number("ToleratedFailurePercentagePath", state.tolerated_percentage, data)
    if percentage is not None and not 0 <= percentage <= 100:
        raise EvaluationFailed(RUNTIME, "ToleratedFailurePercentage must be between 0 and 100.")
    return Tolerance(count or 0, percentage or 0.0, count is not None, percentage is not None)


class MapRun:
    """One attempt of a Distributed Map: it runs the child executions, and counts the items that fail."""

    def __init__(self, step: Step[definition.DistributedMap], data: Any, most: int, tolerance: Tolerance) -> None:
        """Begin a map run, or continue the one in the state's notes.

        `data` is the state's input after InputPath, and `most` its MaxConcurrency (0: no limit).
        """
        state = step.state
        self._step = step
        self._state = state
        self._data = data
        self._tolerance = tolerance
        self._most = most or DISTRIBUTED_MAP_CONCURRENCY
        # The numbers of failed and of all items. They count items, not batches.
        self._failed = 0
        self._total = 0
        #: The executions' inputs, if items are batched.
        self._batches: list[Batch] | None = None
        # A child execution's state machine has the ARN of the deployed one, followed by `/` and the map's label. If
        # this map is itself within a child, that child's label is removed first.
        machine = step.run.row.machine_arn.split("/", 1)[0]
        self._machine_arn = f"{machine}/{state.label}"
        # For a continued map run: the executions that it has started, by their index, and the time of its last redrive.
        self._earlier_children: dict[int, ExecutionRow] = {}
        self._redriven: float | None = None
        if "map_run" in step.lane.notes:
            self.arn: str = step.lane.notes["map_run"]
            self._resume()
        else:
            self.arn = f"{machine.replace(':stateMachine:', ':mapRun:')}/{state.label}:{new_id()}"
            self._begin(most)

    def _begin(self, most: int) -> None:
        """Record a new map run in the journal, the history and the notes. `play` fills in its size later."""
        step = self._step
        around = self._step.run.around
        around.journal.add_map_run(
            MapRunRow(
                arn=self.arn,
                execution_arn=step.run.row.arn,
                machine_arn=self._machine_arn,
                label=self._state.label,
                state=self._state.name,
                status="RUNNING",
                started=around.clock(),
                items=0,
                executions=0,
                max_concurrency=most,
                tolerated_count=self._tolerance.count,
                tolerated_percentage=self._tolerance.percentage,
            )
        )
        step.lane.add("MapRunStarted", {"mapRunArn": self.arn})
        step.lane.note(map_run=self.arn)

    def _resume(self) -> None:
        """Read the child executions that the map run has started before.

        If it is still RUNNING in the journal, a restart has interrupted it. Otherwise it had ended, and this is a
        redrive, whose time is recorded.
        """
        around = self._step.run.around
        row = around.journal.map_runs("arn = ?", self.arn)[0]
        self._redriven = row.redriven
        if row.status != "RUNNING":
            self._redriven = around.clock()
            around.journal.redrive_map_run(self.arn, self._redriven)
            self._step.lane.add("MapRunRedriven", {"mapRunArn": self.arn, "redriveCount": row.redrives + 1})
        children = around.journal.executions("map_run_arn = ? order by key", self.arn)
        self._earlier_children = {child.item: child for child in children if child.item is not None}

    def end(self, status: str, details: dict[str, Any] | None = None) -> None:
        """Record the end of the map run."""
        around = self._step.run.around
        around.journal.end_map_run(self.arn, status, around.clock())
        self._step.lane.add(
            {"SUCCEEDED": "MapRunSucceeded", "FAILED": "MapRunFailed"}.get(status, "MapRunAborted"), details
        )

    async def play(self, items: list[Any] | None) -> list[Any]:
        """Run the items, and return the outputs of the successful executions in order.

        If `items` is None, the state's ItemReader reads them first.

        Raises:
            StateFailed: the items cannot be read, or more of them failed than is tolerated.
        """
        if items is None and self._state.reader is not None:
            items = await self._read(self._state.reader)
        items = items or []
        self._total = len(items)
        if self._state.batcher is not None:
            values = [self._selected(index, item) for index, item in enumerate(items)]
            with self._step.explained():
                self._batches = batches(self._step, self._state.batcher, self._data, values)
        executions = self._total if self._batches is None else len(self._batches)
        self._step.run.around.journal.size_map_run(self.arn, self._total, executions)
        if executions:
            await self._ask_to_start()

        async def play(index: int) -> Any:
            return await self._execution(index, items)

        # No more children run at once than there are worker threads for their calls. Otherwise an item that only waits
        # for a thread would count as started.
        most = min(self._most, self._step.run.around.calls.limit)
        outputs = await side_by_side(executions, most, play)
        return [output for output in outputs if output is not _FAILED]

    async def _ask_to_start(self) -> None:
        """Check once that the role may start the child executions. AWS checks this for each of them.

        Raises:
            StateFailed: the role may not start executions of its own state machine.
        """
        run = self._step.run
        # Without `/label`, this is the ARN of the deployed state machine.
        machine = self._machine_arn.rsplit("/", 1)[0]
        around = run.around
        role = run.row.role
        future = await around.calls.start(lambda: around.integrations.allow_executions(machine, role=role))
        await around.wait(future, None)
        try:
            future.result()
        except ServiceError as error:
            raise StateFailed(f"StepFunctions.{error.code}", error.message) from error

    async def _read(self, reader: definition.ItemReader) -> list[Any]:
        """Return the reader's items. The journal keeps them, so a continued map run does not read S3 again."""
        journal = self._step.run.around.journal
        kept = journal.items(self.arn)
        if kept is not None:
            items: list[Any] = from_text(kept)
            return items
        items = await read_items(self._step, reader, self._data)
        journal.keep_items(self.arn, to_text(items))
        return items

    async def _execution(self, index: int, items: list[Any]) -> Any:
        """Run the execution of an item or a batch, and return its output, or `_FAILED`."""
        around = self._step.run.around
        earlier = self._earlier_children.pop(index, None)
        if earlier is None:
            child = self._new(index, items)
            lane = child.begin()
        elif earlier.status == "SUCCEEDED":
            return from_text(earlier.output or "null")
        elif earlier.status == "RUNNING":
            # After the restart, `resuming.take_up` has put the interrupted items into `left`.
            child = around.left.pop(earlier.key)
            lane = child.lane()
        elif self._redriven is not None and max(earlier.started, earlier.redriven or 0) < self._redriven:
            # An unsuccessful item runs again once for each redrive: only if its last start was before that redrive.
            child = redriven(around, earlier)
            lane = child.lane()
        else:
            return self._count_failure(earlier.items or 1)
        await execute(child, self._state.processor, lane)
        # Only a successful execution has an output. For a failed batch, all its items count as failed.
        return self._count_failure(child.row.items or 1) if child.output is None else child.output.value

    def _count_failure(self, items: int) -> Any:
        """Add this number of items to the failed ones, and return `_FAILED`.

        Raises:
            StateFailed: more items failed than is tolerated.
        """
        self._failed += items
        if self._tolerance.exceeded(self._failed, self._total):
            raise StateFailed(EXCEED_TOLERATED_FAILURES, "The specified tolerated failure threshold was exceeded")
        return _FAILED

    def _selected(self, index: int, item: Any) -> Any:
        """Return the input for an item: the result of the state's ItemSelector, or the item itself without one."""
        context = item_context(self._step, index, item)
        with self._step.explained():
            return selected(self._state, self._data, item, context)

    def _new(self, index: int, items: list[Any]) -> Run:
        """Return the new child execution number `index`, for that item or that batch."""
        if self._batches is None:
            return self._child(index, Document(self._selected(index, items[index])), 1)
        batch = self._batches[index]
        return self._child(index, batch.given, batch.items)

    def _child(self, index: int, document: Document, items: int) -> Run:
        """Return a child execution that is not started yet, with the input `document`, for this number of `items`."""
        around = self._step.run.around
        row = self._step.run.row
        name = new_id()
        return Run(
            around=around,
            input=document,
            row=ExecutionRow(
                key=around.journal.new_key(),
                arn=execution_arn(self._machine_arn, name),
                machine_arn=self._machine_arn,
                name=name,
                role_arn=row.role_arn,
                definition_id=row.definition_id,
                input=document.text,
                status="RUNNING",
                started=around.clock(),
                map_run_arn=self.arn,
                item=index,
                items=items,
            ),
        )
