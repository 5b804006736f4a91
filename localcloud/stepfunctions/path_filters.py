"""Evaluate the conditions of a JSONPath filter, `[?(...)]`, in Step Functions' paths.

`path_syntax.py` parses a filter such as `[?(@.size > 1 && @.name)]` into a tree of these classes. The filter keeps each
*element* for which the tree `holds`. The leaves are *operands*, whose method `of` returns their value for an element.
`root` is the whole document to which the path is applied.
"""

import re
from dataclasses import dataclass
from typing import Any, Final, Protocol

from localcloud.stepfunctions.documents import same_value

# The value of an operand whose path does not exist. It differs from null, and equals nothing.
_ABSENT: Final = object()


class Condition(Protocol):
    """A condition on an element. `root` is the state's data."""

    def holds(self, element: Any, root: Any) -> bool: ...


@dataclass(frozen=True)
class Literal:
    """A constant in the filter's text: a JSON value, or the compiled regular expression after `=~`."""

    value: Any

    def of(self, element: Any, root: Any) -> Any:  # noqa: ARG002 - an operand's signature
        return self.value


@dataclass(frozen=True)
class Relative:
    """A path that starts at the element (`@`), or with `of_root` at the state's data (`$`).

    Each of its `steps` is an object's key or an array's index. A negative index counts from the end.
    """

    of_root: bool
    steps: tuple[str | int, ...]

    def of(self, element: Any, root: Any) -> Any:
        node = root if self.of_root else element
        for step in self.steps:
            named = isinstance(node, dict) and isinstance(step, str) and step in node
            indexed = isinstance(node, list) and isinstance(step, int) and -len(node) <= step < len(node)
            if not (named or indexed):
                return _ABSENT
            node = node[step]
        return node


Operand = Literal | Relative


@dataclass(frozen=True)
class Exists:
    """True if the operand has a value, even null."""

    operand: Operand

    def holds(self, element: Any, root: Any) -> bool:
        return self.operand.of(element, root) is not _ABSENT


@dataclass(frozen=True)
class Not:
    inner: Condition

    def holds(self, element: Any, root: Any) -> bool:
        return not self.inner.holds(element, root)


@dataclass(frozen=True)
class And:
    terms: tuple[Condition, ...]

    def holds(self, element: Any, root: Any) -> bool:
        return all(term.holds(element, root) for term in self.terms)


@dataclass(frozen=True)
class Or:
    terms: tuple[Condition, ...]

    def holds(self, element: Any, root: Any) -> bool:
        return any(term.holds(element, root) for term in self.terms)


@dataclass(frozen=True)
class Comparison:
    """A comparison of two operands. Values of different types are neither equal nor ordered.

    `=~` has to match the whole text, and `nin` means "not in". An absent value equals nothing, so `!=` holds for it.
    """

    left: Operand
    operator: str
    right: Operand

    def holds(self, element: Any, root: Any) -> bool:
        left = self.left.of(element, root)
        right = self.right.of(element, root)
        match self.operator:
            case "==":
                return _equal(left, right)
            case "!=":
                return not _equal(left, right)
            case "=~":
                return isinstance(left, str) and isinstance(right, re.Pattern) and bool(right.fullmatch(left))
            case "in":
                return isinstance(right, list) and any(_equal(left, element) for element in right)
            case "nin":
                return isinstance(right, list) and not any(_equal(left, element) for element in right)
        return _ordered(left, right) and _ORDERS[self.operator](left, right)


_ORDERS: Final = {
    "<": lambda left, right: left < right,
    "<=": lambda left, right: left <= right,
    ">": lambda left, right: left > right,
    ">=": lambda left, right: left >= right,
}


def is_number(value: Any) -> bool:
    """Return whether a value is a JSON number. In Python, booleans are integers, too."""
    return isinstance(value, int | float) and not isinstance(value, bool)


def _equal(left: Any, right: Any) -> bool:
    if left is _ABSENT or right is _ABSENT:
        return False
    # Numbers are compared by value, because `same_value` would tell 1 from 1.0.
    if is_number(left) and is_number(right):
        return bool(left == right)
    return same_value(left, right)


def _ordered(left: Any, right: Any) -> bool:
    """Return whether the two values can be ordered: both are numbers, or both are texts."""
    return (is_number(left) and is_number(right)) or (isinstance(left, str) and isinstance(right, str))
