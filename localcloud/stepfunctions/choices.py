"""Compile the rules of a Choice state to conditions.

A condition is a function of the state's data and the context object. An invalid rule is recorded as a problem of the
definition, and compiles to `_never`, so that reading continues and all problems are reported together.

`Fields` wraps the JSON object of one rule. Its methods do not raise: `wrong` and `required` record a problem, `raw`
returns a field's value and marks the field as read, and `done` reports every unread field as unsupported.
"""

import re
from collections.abc import Callable
from typing import Any, Final

from localcloud.stepfunctions.definition import Condition
from localcloud.stepfunctions.failures import RUNTIME, EvaluationFailed, PathNotFound
from localcloud.stepfunctions.path_filters import is_number
from localcloud.stepfunctions.paths import Path
from localcloud.stepfunctions.reading import Fields
from localcloud.stepfunctions.timestamps import parse_timestamp

#: Converts a value for comparisons of this type, or returns None if it has another type.
_TYPES: Final[dict[str, Callable[[Any], Any]]] = {
    # Strings are ordered as in Java, by their UTF-16 units, and big-endian bytes have that order.
    "String": lambda value: value.encode("utf-16-be", "surrogatepass") if isinstance(value, str) else None,
    "Numeric": lambda value: value if is_number(value) else None,
    "Boolean": lambda value: value if isinstance(value, bool) else None,
    "Timestamp": parse_timestamp,
}
_ORDERS: Final[dict[str, Callable[[Any, Any], bool]]] = {
    "Equals": lambda one, other: one == other,
    "LessThan": lambda one, other: one < other,
    "LessThanEquals": lambda one, other: one <= other,
    "GreaterThan": lambda one, other: one > other,
    "GreaterThanEquals": lambda one, other: one >= other,
}
#: The operators that test a value's type.
_KINDS: Final[dict[str, Callable[[Any], bool]]] = {
    "IsNull": lambda value: value is None,
    "IsNumeric": is_number,
    "IsString": lambda value: isinstance(value, str),
    "IsBoolean": lambda value: isinstance(value, bool),
    "IsTimestamp": lambda value: parse_timestamp(value) is not None,
}
#: An operator such as `NumericLessThan` -> its keys in `_TYPES` and `_ORDERS`. Booleans have only `BooleanEquals`. With
#: the suffix `Path`, an operator compares with the value at a second path instead of a constant.
_COMPARISONS: Final = {
    f"{kind}{order}": (kind, order) for kind in _TYPES for order in _ORDERS if kind != "Boolean" or order == "Equals"
}
_OPERATORS: Final = {
    "And", "Or", "Not", "IsPresent", "StringMatches", *_KINDS, *_COMPARISONS, *(f"{name}Path" for name in _COMPARISONS)
}  # fmt: skip


def compile_rule(fields: Fields) -> Condition:
    """Compile a rule. Errors are recorded with their location. The caller reads any other fields, and calls `done`."""
    operators = [name for name in fields.names() if name in _OPERATORS]
    if len(operators) != 1:
        fields.wrong("", "Expected exactly one comparison operator")
        # These fields are marked as read, so that they are not also reported as unsupported.
        for operator in operators:
            fields.raw(operator)
        fields.raw("Variable")
        return _never
    operator = operators[0]
    if operator in {"And", "Or"}:
        return _compile_and_or(fields, operator)
    if operator == "Not":
        inner = _nested(fields.inner("Not"))
        return lambda data, context: not inner(data, context)
    fields.required("Variable")
    variable = fields.given_path("Variable")
    return _test(fields, operator, variable) if variable is not None else _never_after(fields, operator)


def _never(data: Any, context: Any) -> bool:  # noqa: ARG001 - a condition's signature
    """Return False: this is the condition of an invalid rule."""
    return False


def _never_after(fields: Fields, operator: str) -> Condition:
    """Mark the operator's field as read, so that it is not also reported as unsupported, and return `_never`."""
    fields.raw(operator)
    return _never


def _nested(fields: Fields) -> Condition:
    """Compile a rule inside `And`, `Or` or `Not`, which may have no further fields such as `Next`."""
    condition = compile_rule(fields)
    fields.done()
    return condition


def _compile_and_or(fields: Fields, operator: str) -> Condition:
    inner = [_nested(element) for element in fields.elements(operator)]
    if not inner:
        fields.wrong(operator, "Expected a non-empty array")
    join = all if operator == "And" else any
    return lambda data, context: join(test(data, context) for test in inner)


def _test(fields: Fields, operator: str, variable: Path) -> Condition:
    """Compile an operator that tests the value at the path `variable`."""
    if operator == "IsPresent" or operator in _KINDS:
        return _kind_test(fields, operator, variable)
    if operator == "StringMatches":
        return _match_test(fields, variable)
    of_path = operator.endswith("Path")
    kind, order = _COMPARISONS[operator.removesuffix("Path")]
    # `read` gives None for a value of another type. The comparison is then false, and not an error.
    read = _TYPES[kind]
    compare = _ORDERS[order]
    if of_path:
        other = fields.given_path(operator)
        if other is None:
            return _never

        def paths_compare(data: Any, context: Any) -> bool:
            left = read(_value_at(variable, data, context))
            right = read(_value_at(other, data, context))
            return left is not None and right is not None and compare(left, right)

        return paths_compare
    wanted = read(fields.raw(operator))
    if wanted is None:
        fields.wrong(operator, f"Expected a {kind.lower()}")
        return _never

    def compares(data: Any, context: Any) -> bool:
        left = read(_value_at(variable, data, context))
        return left is not None and compare(left, wanted)

    return compares


def _kind_test(fields: Fields, operator: str, variable: Path) -> Condition:
    """Compile `IsPresent` or one of `_KINDS`. The operator's value is the result that the test must have."""
    wanted = fields.raw(operator)
    if not isinstance(wanted, bool):
        fields.wrong(operator, "Expected true or false")
        return _never
    if operator == "IsPresent":
        return lambda data, context: _present(variable, data, context) is wanted
    is_of_kind = _KINDS[operator]
    return lambda data, context: is_of_kind(_value_at(variable, data, context)) is wanted


def _match_test(fields: Fields, variable: Path) -> Condition:
    pattern = fields.raw("StringMatches")
    if not isinstance(pattern, str):
        fields.wrong("StringMatches", "Expected a string")
        return _never
    expression = re.compile(_wildcards(pattern), re.DOTALL)

    def matches(data: Any, context: Any) -> bool:
        value = _value_at(variable, data, context)
        return isinstance(value, str) and expression.fullmatch(value) is not None

    return matches


def _wildcards(pattern: str) -> str:
    """Convert a pattern to a regular expression. `*` matches any characters, and a backslash escapes it."""
    pieces = []
    characters = iter(pattern)
    for character in characters:
        if character == "*":
            pieces.append(".*")
        else:
            pieces.append(re.escape(next(characters, "\\") if character == "\\" else character))
    return "".join(pieces)


def _present(path: Path, data: Any, context: Any) -> bool:
    try:
        value = path.find(data, context)
    except PathNotFound:
        return False
    # A path with wildcards or filters never fails: it returns a list of matches, which may be empty.
    return path.definite or bool(value)


def _value_at(path: Path, data: Any, context: Any) -> Any:
    """Return the value at a path. A missing one is a runtime error, because only `IsPresent` may ask about it."""
    try:
        return path.find(data, context)
    except PathNotFound:
        raise EvaluationFailed(
            RUNTIME, f"Invalid path '{path.text}': The choice state's condition path references an invalid value."
        ) from None
