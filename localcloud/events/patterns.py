"""Event patterns, which select the events of a rule in the embedded cloud's EventBridge.

https://docs.aws.amazon.com/eventbridge/latest/userguide/eb-event-patterns.html

A pattern is JSON with the same nesting as an event, and a list of conditions in place of each value, as in `{"detail":
{"status": ["FAILED", {"prefix": "TIMED"}]}}`. `read_pattern` parses it once into a tree, and reports errors and
unsupported parts then. An object becomes a `Pattern`, a list becomes `Values`, and each condition a `Test`. The bus
then calls `Pattern.matches` for each event.

In the parsing functions, `written` is a part of the pattern's JSON, `wanted` the argument of a comparison, and `where`
the name of that part for error messages.
"""

import ipaddress
import json
import operator
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final, Protocol

#: Returns whether a single value (string, number, boolean or null) matches.
Test = Callable[[Any], bool]
OR: Final = "$or"
COMPARISONS: Final[dict[str, Callable[[float, float], bool]]] = {
    "=": operator.eq,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}


class PatternInvalid(ValueError):
    """A text is not a valid event pattern; the message says why."""


class Node(Protocol):
    """A node of a pattern. A field that an event lacks counts as an empty list."""

    def matches(self, value: Any) -> bool: ...


@dataclass(frozen=True)
class Values:
    """A leaf of a pattern: the conditions for one field. At least one test must match one of the field's values.

    With `if_absent`, a field that has no value matches too.
    """

    tests: tuple[Test, ...]
    if_absent: bool

    def matches(self, value: Any) -> bool:
        values = list(_single_values(value))
        if not values:
            return self.if_absent
        return any(test(candidate) for test in self.tests for candidate in values)


@dataclass(frozen=True)
class Pattern:
    """Fields that must all match, and alternatives (`$or`), of which at least one must match."""

    fields: Mapping[str, Node]
    alternatives: tuple["Pattern", ...] = ()

    def matches(self, value: Any) -> bool:
        """Return whether an event, or an object in it, matches. In a list, a single object must match completely."""
        if isinstance(value, list) and value:
            return any(self.matches(element) for element in value)
        # Anything but an object has no fields. It can still match if the pattern only asks for absent ones.
        here = value if isinstance(value, Mapping) else {}
        if self.alternatives and not any(alternative.matches(here) for alternative in self.alternatives):
            return False
        return all(node.matches(here.get(name, [])) for name, node in self.fields.items())


@lru_cache(maxsize=1024)
def read_pattern(text: str) -> Pattern:
    """Parse a pattern from JSON.

    Raises:
        PatternInvalid: the pattern is invalid, or uses something that is not supported.
    """
    try:
        written = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise PatternInvalid("it is not JSON") from error
    try:
        return _pattern(written, "the pattern")
    except RecursionError as error:
        raise PatternInvalid("it is nested too deeply") from error


def _pattern(written: Any, where: str) -> Pattern:
    """Parse an object of a pattern."""
    if not isinstance(written, dict) or not written:
        raise PatternInvalid(f"{where} must be an object that is not empty")
    fields: dict[str, Node] = {}
    for name, value in written.items():
        if name != OR:
            fields[name] = _values(value, name) if isinstance(value, list) else _pattern(value, f"{name!r}")
    groups = written.get(OR, [])
    if OR in written and (not isinstance(groups, list) or len(groups) < 2):
        raise PatternInvalid(f"{OR} must be a list of at least two patterns")
    return Pattern(fields, tuple(_pattern(group, f"a part of {OR}") for group in groups))


def _values(written: list[Any], where: str) -> Values:
    """Parse a field's list of conditions. Each is a filter, or a plain value that must be equal."""
    if not written:
        raise PatternInvalid(f"{where!r} is an empty list")
    tests = []
    if_absent = False
    for condition in written:
        if isinstance(condition, list):
            raise PatternInvalid(f"{where!r} has a list in its list")
        # This is the only condition that matches without a value, so it cannot be a test of values.
        if condition == {"exists": False}:
            if_absent = True
        else:
            tests.append(_filter(condition) if isinstance(condition, dict) else _is_one_of([condition]))
    return Values(tuple(tests), if_absent)


def _filter(written: dict[str, Any]) -> Test:
    """Parse a filter such as `{"prefix": "a"}`."""
    if len(written) != 1:
        raise PatternInvalid(f"{json.dumps(written)} must have exactly one comparison")
    ((name, wanted),) = written.items()
    if name == "exists" and wanted is True:
        return lambda _: True
    if name == "anything-but":
        return _anything_but(wanted)
    if name == "numeric":
        return _numeric(wanted)
    if name == "cidr":
        return _within(wanted)
    return _about_text(name, wanted)


def _about_text(name: str, wanted: Any) -> Test:
    """Parse a comparison of strings."""
    # A prefix or a suffix may be wrapped, as in `{"prefix": {"equals-ignore-case": "a"}}`.
    ignores_case = isinstance(wanted, dict) and list(wanted) == ["equals-ignore-case"] and name in {"prefix", "suffix"}
    text = wanted["equals-ignore-case"] if ignores_case else wanted
    if name not in {"prefix", "suffix", "equals-ignore-case", "wildcard"}:
        raise PatternInvalid(f"there is no comparison {name!r} of {json.dumps(wanted)}")
    if not isinstance(text, str):
        raise PatternInvalid(f"{name!r} compares with {json.dumps(wanted)}: expected a text")
    if name == "wildcard":
        expression = re.compile(_wildcards(text), re.DOTALL)
        return lambda value: isinstance(value, str) and expression.fullmatch(value) is not None
    fold = str.lower if ignores_case or name == "equals-ignore-case" else str
    compare = {"prefix": str.startswith, "suffix": str.endswith}.get(name, str.__eq__)
    sought = fold(text)
    return lambda value: isinstance(value, str) and bool(compare(fold(value), sought))


def _anything_but(wanted: Any) -> Test:
    """Parse `anything-but`: one value, a list of values, or a comparison of strings."""
    if isinstance(wanted, dict):
        if len(wanted) != 1:
            raise PatternInvalid("'anything-but' must have exactly one comparison")
        ((name, texts),) = wanted.items()
        tests = [_about_text(name, text) for text in (texts if isinstance(texts, list) else [texts])]
        return lambda value: not any(test(value) for test in tests)
    listed = wanted if isinstance(wanted, list) else [wanted]
    is_number = [isinstance(value, int | float) and not isinstance(value, bool) for value in listed]
    if not listed or not (all(is_number) or all(isinstance(value, str) for value in listed)):
        raise PatternInvalid("'anything-but' accepts either only text or only numbers")
    is_one = _is_one_of(listed)
    return lambda value: not is_one(value)


def _numeric(wanted: Any) -> Test:
    """Parse `numeric`: a list of operators and limits, such as `[">", 0, "<=", 5]`, which must all hold."""
    if not isinstance(wanted, list) or not wanted or len(wanted) % 2:
        raise PatternInvalid('\'numeric\' must be a list such as [">", 0, "<=", 5]')
    pairs = list(zip(wanted[::2], wanted[1::2], strict=True))
    for comparison, limit in pairs:
        is_comparison = isinstance(comparison, str) and comparison in COMPARISONS
        if not is_comparison or isinstance(limit, bool) or not isinstance(limit, int | float):
            raise PatternInvalid(f"'numeric' has {json.dumps([comparison, limit])}: expected a comparison and a number")
    return lambda value: (
        isinstance(value, int | float)
        and not isinstance(value, bool)
        and all(COMPARISONS[comparison](value, limit) for comparison, limit in pairs)
    )


def _within(wanted: Any) -> Test:
    """Parse `cidr`: the value must be an IP address in this network."""
    try:
        network = ipaddress.ip_network(wanted, strict=False)
    except ValueError as error:
        raise PatternInvalid(f"'cidr' has {json.dumps(wanted)}: expected a network such as 10.0.0.0/24") from error

    def test(value: Any) -> bool:
        try:
            return isinstance(value, str) and ipaddress.ip_address(value) in network
        except ValueError:
            return False

    return test


def _is_one_of(wanted: list[Any]) -> Test:
    """Compare values by their JSON form: 300 differs from 300.0, and 1 from true."""
    written = {json.dumps(value) for value in wanted}
    return lambda value: json.dumps(value) in written


def _wildcards(text: str) -> str:
    """Convert a text with `*` to a regular expression. A backslash escapes `*` and itself."""
    pieces = re.findall(r"\\[*\\]|.", text, re.DOTALL)
    # A piece is one character, or a backslash and the character that it escapes.
    return "".join(".*" if piece == "*" else re.escape(piece[-1]) for piece in pieces)


def _single_values(value: Any) -> Iterator[Any]:
    """List the values to compare: the elements of a list, and none for an object."""
    if isinstance(value, list):
        for member in value:
            yield from _single_values(member)
    elif not isinstance(value, Mapping):
        yield value
