"""Validate a definition in JSON, and compile it to a `Machine`.

Each JSON object is wrapped in `Fields`, whose methods read one field. They do not raise: they add to the shared
`Problems` and return a placeholder, so that one error lists all problems. `done` reports each field that was not read
as unsupported, so reading a field is what allows it.

`_READERS` has a function for each type of state. All take `used_names`, because state names must be unique in the whole
machine, but only those with nested states need it. `path` defaults to `WHOLE`, the path `$`, and `given_path` to None.
"""

from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

from localcloud import limits
from localcloud.stepfunctions import definition
from localcloud.stepfunctions.choices import compile_rule
from localcloud.stepfunctions.definition import Flow, Machine, State
from localcloud.stepfunctions.documents import from_text
from localcloud.stepfunctions.failures import InvalidDefinition
from localcloud.stepfunctions.reading import WHOLE, Fields, Problems
from localcloud.stepfunctions.reading_graph import check_graph
from localcloud.stepfunctions.reading_maps import read_map
from localcloud.stepfunctions.reading_tasks import read_task
from localcloud.stepfunctions.reading_tries import read_catchers, read_retriers
from localcloud.stepfunctions.timestamps import parse_timestamp


@lru_cache(maxsize=256)
def read_definition(text: str) -> Machine:
    """Validate and compile a definition. Results are cached.

    Raises:
        InvalidDefinition: the definition is invalid or uses unsupported features. The message names the state.
    """
    problems = Problems()
    if len(text.encode()) > limits.STATE_MACHINE_DEFINITION_BYTES:
        raise InvalidDefinition(
            "Invalid State Machine Definition: 'MAXIMUM_SIZE: "
            f"longer than {limits.STATE_MACHINE_DEFINITION_BYTES} bytes at /'"
        )
    try:
        value = from_text(text)
    except ValueError as error:
        raise InvalidDefinition(f"Invalid State Machine Definition: 'INVALID_JSON_DESCRIPTION: {error} at /'") from None
    machine = _machine(Fields(value, "", problems))
    problems.raise_any()
    return machine


def _machine(fields: Fields) -> Machine:
    if fields.raw("Version", "1.0") != "1.0":
        fields.wrong("Version", 'Expected "1.0"')
    timeout = fields.whole("TimeoutSeconds", least=1)
    return Machine(flow=read_flow(fields, set()), timeout=timeout)


def read_flow(fields: Fields, used_names: set[str]) -> Flow:
    """Read the states of a state machine, a branch or a processor. `used_names` has the state names already in use."""
    _check_language(fields)
    fields.required("States", "StartAt")
    start_at = fields.text("StartAt") or ""
    # In this object, `Comment` would be the name of a state.
    inner = fields.inner("States", commented=False)
    states = {name: _state(name, inner, used_names) for name in inner.names()}
    fields.done()
    flow = Flow(start_at=start_at, states={name: state for name, state in states.items() if state is not None})
    # A state that could not be read would look like a missing target, so the graph is checked only if all were read.
    if states and len(flow.states) == len(states):
        check_graph(flow, fields)
    elif "States" in fields and not states:
        fields.wrong("States", "Expected at least one state")
    return flow


def _check_language(fields: Fields) -> None:
    if fields.raw("QueryLanguage", "JSONPath") != "JSONPath":
        fields.wrong("QueryLanguage", "Only the query language JSONPath is supported", "NOT_SUPPORTED")


def _state(name: str, states: Fields, used_names: set[str]) -> State | None:
    """Read the state `name` from the object `States`. Return None if its type is unknown."""
    place = f"{states.place}/{name}"
    if len(name) > limits.STATE_NAME_CHARACTERS:
        states.problems.add(
            "SCHEMA_VALIDATION_FAILED", f"A state's name has at most {limits.STATE_NAME_CHARACTERS} characters", place
        )
    if name in used_names:
        states.problems.add("DUPLICATE_STATE_NAME", f"Duplicate state name: {name}", place)
    used_names.add(name)
    fields = Fields(states.raw(name), place, states.problems)
    kind = fields.raw("Type")
    read = _READERS.get(kind) if isinstance(kind, str) else None
    if read is None:
        fields.wrong("Type", f"Expected one of [{', '.join(_READERS)}]")
        return None
    _check_language(fields)
    state = read(name, fields, used_names)
    fields.done()
    return state


def _common(name: str, fields: Fields, *, ends: bool = False) -> dict[str, Any]:
    """Return the common fields of all states. `ends`: this kind of state has no `Next`."""
    next_state = None
    if not ends:
        next_state = fields.text("Next")
        end = fields.raw("End", False)
        if not isinstance(end, bool):
            fields.wrong("End", "Expected true or false")
        elif (next_state is not None) == end:
            # Either both are present, or neither.
            fields.wrong("", "Expected either 'Next' or 'End': true")
    return {
        "name": name,
        "kind": fields.raw("Type"),
        "next": next_state,
        "input_path": fields.path("InputPath"),
        "output_path": fields.path("OutputPath"),
    }


def working(name: str, fields: Fields, *, selects: bool = True, fails: bool = True) -> dict[str, Any]:
    """Return the common fields of states with a result.

    `selects`: it has a ResultSelector; `fails`: it has Retry and Catch.
    """
    return {
        **_common(name, fields),
        "result_path": fields.reference_path("ResultPath"),
        "selector": fields.template("ResultSelector") if selects else None,
        "retriers": read_retriers(fields) if fails else (),
        "catchers": read_catchers(fields) if fails else (),
    }


def _pass(name: str, fields: Fields, used_names: set[str]) -> State:  # noqa: ARG001 - a reader's signature
    # The one-tuple distinguishes `"Result": null` from a state without Result.
    result = (fields.raw("Result"),) if "Result" in fields else None
    return definition.Pass(
        **working(name, fields, selects=False, fails=False), parameters=fields.template("Parameters"), result=result
    )


def _succeed(name: str, fields: Fields, used_names: set[str]) -> State:  # noqa: ARG001 - a reader's signature
    return definition.Succeed(**_common(name, fields, ends=True))


def _fail(name: str, fields: Fields, used_names: set[str]) -> State:  # noqa: ARG001 - a reader's signature
    fields.at_most_one("Error", "ErrorPath")
    fields.at_most_one("Cause", "CausePath")
    # A Fail state has neither InputPath nor OutputPath, so `_common` is not used.
    return definition.Fail(
        name=name,
        kind=fields.raw("Type"),
        input_path=WHOLE,
        output_path=WHOLE,
        error=fields.text("Error") if "Error" in fields else fields.expression("ErrorPath"),
        cause=fields.text("Cause") if "Cause" in fields else fields.expression("CausePath"),
    )


def _wait(name: str, fields: Fields, used_names: set[str]) -> State:  # noqa: ARG001 - a reader's signature
    ways = ("Seconds", "SecondsPath", "Timestamp", "TimestampPath")
    fields.at_most_one(*ways)
    if not any(way in fields for way in ways):
        fields.wrong("", f"One of these fields is required: [{', '.join(ways)}]")
    timestamp = None
    if "Timestamp" in fields:
        timestamp = parse_timestamp(fields.raw("Timestamp"))
        if timestamp is None:
            fields.wrong("Timestamp", "String does not match RFC3339 timestamp")
    seconds = fields.whole("Seconds")
    return definition.Wait(
        **_common(name, fields),
        seconds=seconds if seconds is not None else fields.given_path("SecondsPath"),
        timestamp=timestamp if timestamp is not None else fields.given_path("TimestampPath"),
    )


def _choice(name: str, fields: Fields, used_names: set[str]) -> State:  # noqa: ARG001 - a reader's signature
    rules = []
    for element in fields.elements("Choices"):
        element.required("Next")
        next_state = element.text("Next") or ""
        rules.append((compile_rule(element), next_state))
        element.done()
    if not rules:
        fields.wrong("Choices", "Expected a non-empty array")
    # A Choice has no `Next` of its own: its rules and `Default` name the next state.
    return definition.Choice(**_common(name, fields, ends=True), rules=tuple(rules), default=fields.text("Default"))


def _task(name: str, fields: Fields, used_names: set[str]) -> State:  # noqa: ARG001 - a reader's signature
    return read_task(fields, working(name, fields))


def _parallel(name: str, fields: Fields, used_names: set[str]) -> State:
    branches = tuple(read_flow(element, used_names) for element in fields.elements("Branches"))
    if not branches:
        fields.wrong("Branches", "Expected a non-empty array")
    return definition.Parallel(**working(name, fields), parameters=fields.template("Parameters"), branches=branches)


def _map(name: str, fields: Fields, used_names: set[str]) -> State:
    return read_map(fields, working(name, fields), lambda processor: read_flow(processor, used_names))


_READERS: Final[dict[str, Callable[[str, Fields, set[str]], State]]] = {
    "Task": _task,
    "Pass": _pass,
    "Choice": _choice,
    "Wait": _wait,
    "Succeed": _succeed,
    "Fail": _fail,
    "Parallel": _parallel,
    "Map": _map,
}
