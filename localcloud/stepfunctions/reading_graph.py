"""Check the transitions between the states of a flow, when a state machine's definition is parsed.

This is part of the embedded cloud's Step Functions. A *flow* is a set of states with a first one: a whole state
machine, a branch of a Parallel state, or the processor of a Map state. `reading_states.py` calls `check_graph` for each
flow whose states it could read. A *target* is the state to which a transition leads.
"""

from collections.abc import Iterator

from localcloud.stepfunctions.definition import Choice, Fail, Flow, State, Succeed, Working
from localcloud.stepfunctions.reading import Fields


def check_graph(flow: Flow, fields: Fields) -> None:
    """Record missing targets, unreachable states, and a flow without an end.

    `fields` is the flow's JSON object. Nothing is raised here: each problem is added to `fields.problems`, with AWS's
    error code, a message, and its path in the definition.
    """
    problems = fields.problems
    place = f"{fields.place}/States"
    if flow.start_at not in flow.states:
        # If the field itself is missing, the parser has already recorded that.
        if "StartAt" in fields:
            fields.wrong("StartAt", f"Missing 'StartAt' target: {flow.start_at}", "MISSING_TRANSITION_TARGET")
        return
    missing = False
    for state in flow.states.values():
        for field, target in _targets(state):
            if target not in flow.states:
                missing = True
                problems.add(
                    "MISSING_TRANSITION_TARGET", f"Missing '{field}' target: {target}", f"{place}/{state.name}/{field}"
                )
    # `_reached` looks up every target, so it needs all of them to exist.
    if missing:
        return
    reached = _reached(flow)
    for name in sorted(flow.states.keys() - reached):
        problems.add("MISSING_TRANSITION_TARGET", f'State "{name}" is not reachable.', f"{place}/{name}")
    if not any(_ends(flow.states[name]) for name in reached):
        problems.add("MISSING_TERMINAL_STATE", "No state ends the flow", place)


def _targets(state: State) -> Iterator[tuple[str, str]]:
    """Yield each transition of a state, as the name of its field and its target."""
    if state.next is not None:
        yield "Next", state.next
    if isinstance(state, Choice):
        yield from (("Next", target) for _, target in state.rules)
        if state.default is not None:
            yield "Default", state.default
    # A `Working` state is one with a result, such as a Task. Its catchers are its `Catch` entries for errors.
    if isinstance(state, Working):
        yield from (("Next", catcher.next) for catcher in state.catchers)


def _reached(flow: Flow) -> set[str]:
    """Return the names of the states that can be reached from the first one."""
    reached: set[str] = set()
    ahead = [flow.start_at]
    while ahead:
        name = ahead.pop()
        if name not in reached:
            reached.add(name)
            ahead.extend(target for _, target in _targets(flow.states[name]))
    return reached


def _ends(state: State) -> bool:
    """Return whether a state ends its flow. Apart from a Choice, a state without `next` has `End`."""
    return isinstance(state, Succeed | Fail) or (not isinstance(state, Choice) and state.next is None)
