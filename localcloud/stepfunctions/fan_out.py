"""The states Parallel and inline Map, which run several flows concurrently within one execution's history.

A *flow* is a sequence of states. A *lane* is one flow's chain of events in the history, with its saved position, and
`lane.last` is the event that the next one names as its predecessor. Each branch or iteration has its own lane. After a
restart, a lane whose flow has ended returns its saved output, and the others continue from their positions. A lane's
*notes* are saved too, and record what its current state has already done.

A `Step` is one visit of a state. `step.checked` fails if a document is too large, and `step.output` makes the state's
output from its result. `plays` registers the function that runs a kind of state, and `with_tries` applies Retry and
Catch.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from localcloud.limits import INLINE_MAP_CONCURRENCY
from localcloud.stepfunctions import definition
from localcloud.stepfunctions.definition import State
from localcloud.stepfunctions.documents import Document, to_text
from localcloud.stepfunctions.failures import RUNTIME, EvaluationFailed, StateFailed
from localcloud.stepfunctions.flow import Outcome, plays, run_flow
from localcloud.stepfunctions.paths import Path
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.tries import with_tries


async def side_by_side(count: int, most: int, play: Callable[[int], Awaitable[Any]]) -> list[Any]:
    """Run `play(0)` to `play(count - 1)`, at most `most` at a time, and return their results in order.

    If one raises, the others are cancelled and its exception is raised.
    """
    results: list[Any] = [None] * count
    indexes: Iterator[int] = iter(range(count))

    # The workers share one iterator, so each takes the next index when it is free.
    async def work() -> None:
        for index in indexes:
            results[index] = await play(index)

    try:
        async with asyncio.TaskGroup() as group:
            for _ in range(min(most, count)):
                group.create_task(work())
    except BaseExceptionGroup as raised:
        raise raised.exceptions[0] from None
    return results


@plays(definition.Parallel)
async def _parallel(step: Step[definition.Parallel]) -> Outcome:
    return await with_tries(step, lambda: _branches(step), failed_event="ParallelStateFailed")


async def _branches(step: Step[definition.Parallel]) -> Document:
    state = step.state
    data = _branch_input(step)
    lanes = [step.lane.branch(str(index)) for index in range(len(state.branches))]

    async def play(index: int) -> Any:
        lane = lanes[index]
        try:
            output = await run_flow(step.run, state.branches[index], lane, data, _without_state(step.context))
        except StateFailed:
            # The failing branch gets an Aborted event only if it failed in a Task. The Parallel's own failure event
            # then follows this branch's last event.
            lane.abort(frozenset({"Task"}))
            step.lane.last = lane.last
            raise
        except asyncio.CancelledError:
            lane.abort()
            raise
        return output.value

    results = await side_by_side(len(lanes), len(lanes), play)
    # Events are numbered in order, so the next event follows the branch that ended last.
    step.lane.last = max(lane.last for lane in lanes)
    output = step.output(results)
    # A side event does not become the lane's last one: the state's exit event has the same predecessor.
    step.lane.add_side_event("ParallelStateSucceeded")
    return output


def _branch_input(step: Step[definition.Parallel]) -> Document:
    """Return the branches' input. It is the same for branches that start after an interruption."""
    notes = step.lane.notes
    data = step.effective_input()
    parameters = step.state.parameters
    if notes.get("started"):
        # The result of Parameters is saved as `given`, because it may contain random values.
        return Document(data if parameters is None else notes["given"])
    document = step.checked(Document(data if parameters is None else parameters.fill(data, step.context)))
    step.lane.add("ParallelStateStarted")
    step.lane.note(started=True)
    if parameters is not None:
        step.lane.note(given=document.value)
    return document


@plays(definition.Map)
async def _map(step: Step[definition.Map]) -> Outcome:
    return await with_tries(step, lambda: _iterations(step), failed_event="MapStateFailed")


async def _iterations(step: Step[definition.Map]) -> Document:
    state = step.state
    data = step.effective_input()
    items = given_items(step, data)
    most = concurrency(step, data) or INLINE_MAP_CONCURRENCY
    if not step.lane.notes.get("started"):
        step.lane.add("MapStateStarted", {"length": len(items)})
        step.lane.note(started=True)
    lanes = [step.lane.branch(str(index)) for index in range(len(items))]

    async def play(index: int) -> Any:
        lane = lanes[index]
        details = {"name": state.name, "index": index}
        context = item_context(step, index, items[index])
        if lane.position.state is None:  # this iteration had ended before an interruption
            return lane.position.data.value
        # An interrupted iteration continues with the saved input of its current state.
        document = lane.position.data
        if not lane.position.state:  # it has not begun yet
            document = step.checked(Document(selected(state, data, items[index], context)))
            lane.add("MapIterationStarted", details)
        try:
            output = await run_flow(step.run, state.processor, lane, document, _without_state(context))
        except StateFailed:
            lane.add_side_event("MapIterationFailed", details)
            # The Map's own failure event follows the last event of the failed iteration.
            step.lane.last = lane.last
            raise
        except asyncio.CancelledError:
            lane.abort()
            lane.add_side_event("MapIterationAborted", details)
            raise
        lane.add("MapIterationSucceeded", details)
        return output.value

    results = await side_by_side(len(items), min(most, INLINE_MAP_CONCURRENCY), play)
    # Events are numbered in order, so the next event follows the iteration that ended last, if there is any.
    step.lane.last = max([step.lane.last, *(lane.last for lane in lanes)])
    output = step.output(results)
    step.lane.add_side_event("MapStateSucceeded")
    return output


def _without_state(context: dict[str, Any]) -> dict[str, Any]:
    # The inner flow inherits the context object, and `run_flow` adds `State` for each of its own states.
    return {name: value for name, value in context.items() if name != "State"}


# --- common to the inline and the distributed Map


def given_items(step: Step[definition.Map], data: Any) -> list[Any]:
    """Return the array at ItemsPath.

    Raises:
        EvaluationFailed: the value is not an array.
    """
    state = step.state
    items = step.found(state.items_path, data)
    if not isinstance(items, list):
        raise EvaluationFailed(RUNTIME, f'Reference path "{state.items_path.text}" must point to array.')
    return items


def concurrency(step: Step[definition.Map], data: Any) -> int:
    """Return the maximum number of concurrent items; 0 means no limit.

    Raises:
        EvaluationFailed: the path does not lead to an integer.
    """
    state = step.state
    most = step.whole("MaxConcurrencyPath", state.max_concurrency, data) or 0
    if most < 0:
        path = state.max_concurrency.text if isinstance(state.max_concurrency, Path) else most
        raise EvaluationFailed(
            RUNTIME, f"The MaxConcurrencyPath field refers to a negative value: {path} == {to_text(most)}"
        )
    return most


def item_context(step: Step[State], index: int, item: Any) -> dict[str, Any]:
    """Return the context object with an item."""
    return {**step.context, "Map": {"Item": {"Index": index, "Value": item}}}


def selected(state: definition.Map, data: Any, item: Any, context: dict[str, Any]) -> Any:
    """Return an item's input: the item itself, or the result of ItemSelector."""
    return item if state.item_selector is None else state.item_selector.fill(data, context)
