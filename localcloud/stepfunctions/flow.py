"""The interpreter's main loop: run a flow's states one after the other, until one ends it.

A *flow* is a whole state machine, a branch, or a map's processor. Each kind of state has a function that runs it, which
`@plays` registers. The simple kinds are here. Task, Parallel and Map register themselves from their own modules, which
in turn call `run_flow`.

A *lane* is one flow's sequence of events in the execution's history. It also stores the flow's position, and *notes*
about the current state, so that the flow can resume after a restart of the cloud. A `Document` is a JSON value with its
text. A `Step` is one entered state: `raw` is its input, `effective_input` applies InputPath, and `output` applies
ResultSelector, ResultPath and OutputPath.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, Final

from localcloud import limits
from localcloud.stepfunctions import definition
from localcloud.stepfunctions.definition import Flow, State
from localcloud.stepfunctions.documents import Document, to_text
from localcloud.stepfunctions.failures import (
    NO_CHOICE_MATCHED,
    RUNTIME,
    EvaluationFailed,
    PathNotFound,
    StateFailed,
)
from localcloud.stepfunctions.history import Lane, output_details
from localcloud.stepfunctions.intrinsics import Expression
from localcloud.stepfunctions.paths import Path
from localcloud.stepfunctions.run import Run
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.templates import not_found
from localcloud.stepfunctions.timestamps import parse_timestamp, show_timestamp

#: A state's output and the name of the next state, or None.
Outcome = tuple[Document, str | None]
#: Runs a state. Raises StateFailed if it fails and no catcher handles the error.
Player = Callable[[Step[Any]], Awaitable[Outcome]]
_PLAYERS: Final[dict[type[State], Player]] = {}


def plays[Played: Player](kind: type[State]) -> Callable[[Played], Played]:
    """Register a function that runs a kind of state."""

    def register(player: Played) -> Played:
        _PLAYERS[kind] = player
        return player

    return register


async def run_flow(run: Run, flow: Flow, lane: Lane, data: Document, context: dict[str, Any]) -> Document:
    """Run a flow from its first state, or from the position of its lane, and return the last state's output.

    Args:
        run: The execution.
        flow: The states to run.
        lane: Records the flow's events and its position.
        data: The flow's input. A resumed flow uses the data that its lane has recorded instead.
        context: The context object (`$$`), to which each state adds its own entry.

    Raises:
        StateFailed: a state failed.
        HistoryFull: the maximum number of events is reached.
    """
    # The position's state is None if the flow has ended, empty if it has not begun, and otherwise the interrupted one.
    position = lane.position
    if position.state is None:
        return position.data
    next_state: str | None = position.state or flow.start_at
    resumes = position.state != ""
    while next_state is not None:
        state = flow.states[next_state]
        if resumes:
            data = position.data
            entered = lane.resume(state.kind)
        else:
            entered = lane.enter(state.kind, state.name, data)
        resumes = False
        state_context = {"EnteredTime": show_timestamp(lane.notes["entered_at"]), "Name": state.name}
        step: Step[State] = Step(
            run=run, state=state, lane=lane, raw=data, context={**context, "State": state_context}, entered=entered
        )
        # This turns `EvaluationFailed` into a `StateFailed` that names the state.
        with step.explained():
            data, next_state = await _PLAYERS[type(state)](step)
        # A Fail state has no event for its exit. Its function always raises, so this check is only a safeguard.
        if not isinstance(state, definition.Fail):
            lane.leave({"name": state.name, **output_details(data)})
    lane.finish(data)
    return data


@plays(definition.Pass)
async def _pass(step: Step[definition.Pass]) -> Outcome:
    state = step.state
    await asyncio.sleep(0)  # lets other tasks run, even in a loop of states that never wait
    # `result` is a tuple of one value, which distinguishes a Result of null from none.
    if state.result is not None:
        return step.output(state.result[0]), state.next
    data = step.effective_input()
    return step.output(data if state.parameters is None else state.parameters.fill(data, step.context)), state.next


@plays(definition.Succeed)
async def _succeed(step: Step[definition.Succeed]) -> Outcome:
    return step.output(step.effective_input()), None


@plays(definition.Fail)
async def _fail(step: Step[definition.Fail]) -> Outcome:
    state = step.state
    raise StateFailed(_evaluate_text(step, "ErrorPath", state.error), _evaluate_text(step, "CausePath", state.cause))


def _evaluate_text(step: Step[State], field: str, value: str | Expression | None) -> str | None:
    """Return a Fail state's error or cause: a constant, or the string that a path or an intrinsic function gives.

    `field` names it in errors.
    """
    if value is None or isinstance(value, str):
        return value
    try:
        text = value.find(step.raw.value, step.context)
    except PathNotFound:
        path = value.text if isinstance(value, Path) else field
        raise EvaluationFailed(RUNTIME, not_found(path, field, step.raw.value)) from None
    if not isinstance(text, str):
        raise EvaluationFailed(RUNTIME, f"The {field} field must refer to a string, but it is {to_text(text)}.")
    return text


@plays(definition.Choice)
async def _choice(step: Step[definition.Choice]) -> Outcome:
    state = step.state
    await asyncio.sleep(0)  # as in `_pass`
    data = step.effective_input()
    # Each rule is a function that tests the input, and the name of the state that follows if it holds.
    next_state = next((target for holds, target in state.rules if holds(data, step.context)), state.default)
    if next_state is None:
        raise EvaluationFailed(NO_CHOICE_MATCHED, "No choice rule matched, and the state has no Default.")
    return step.output(data), next_state


@plays(definition.Wait)
async def _wait(step: Step[definition.Wait]) -> Outcome:
    state = step.state
    data = step.effective_input()
    # `around` has what all executions share, such as the clock. Its `wait` takes a future to wait for, here none, and a
    # time limit.
    around = step.run.around
    # The note `until` exists after a restart, so that the wait ends at its original time.
    until = step.lane.notes.get("until")
    seconds = _seconds(step, data) if until is None else until - around.clock()
    if seconds > limits.STATE_SECONDS:
        raise EvaluationFailed(RUNTIME, "Wait state delay is too long.")
    if seconds > 0:
        if until is None:
            step.lane.note(until=around.clock() + seconds)
        await around.wait(None, seconds)
    return step.output(data), state.next


def _seconds(step: Step[definition.Wait], data: Any) -> float:
    """Return how long a Wait state has to wait from now on."""
    # A definition has exactly one of seconds and timestamp. A timestamp in the past gives a negative result.
    state = step.state
    if isinstance(state.seconds, Path):
        value = step.found(state.seconds, data)
        path = state.seconds.text
        # `isinstance` would also accept true and false.
        if type(value) is not int:
            raise EvaluationFailed(
                RUNTIME, f"The SecondsPath parameter cannot be parsed as a long value: {path} == {to_text(value)}"
            )
        if value < 0:
            raise EvaluationFailed(RUNTIME, f"The SecondsPath parameter references a negative value: {path} == {value}")
        return value
    if state.seconds is not None:
        return state.seconds
    timestamp = state.timestamp
    if isinstance(timestamp, Path):
        value = step.found(timestamp, data)
        parsed = parse_timestamp(value)
        if parsed is None:
            raise EvaluationFailed(
                RUNTIME,
                "The TimestampPath parameter does not reference a valid ISO-8601 extended offset date-time format "
                f"string: {timestamp.text} == {value if isinstance(value, str) else to_text(value)}",
            )
        timestamp = parsed
    # `timestamp` is in seconds since 1970. It cannot be None here, and `or` only satisfies the type checker.
    return (timestamp or 0.0) - step.run.around.clock()
