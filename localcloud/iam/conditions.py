"""Condition blocks of policies: operators, quantifiers, and absent keys.

A condition compares what a request has under a key (`value`) with what the policy lists (`wanted`). A `Context` has the
request's values by key. A *quantifier* (`ForAllValues`, `ForAnyValue`) says how a key with several values is judged.

`filled` replaces policy variables such as `${aws:username}`. It masks any `*`, `?` and `:` in their values, so that
these do not act as wildcards or separators. Tests without wildcards call `plain`, which undoes that.

https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html
"""

import ipaddress
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final

from localcloud.iam.patterns import ARN_PARTS, Context, filled, has_variable, matches, matches_arn, plain

IF_EXISTS: Final = "IfExists"
FOR_ALL: Final = "ForAllValues"
FOR_ANY: Final = "ForAnyValue"
NULL: Final = "Null"
#: The test of an operator: compares a request's value with a policy's value, in which variables are filled in.
Test = Callable[[str, str], bool]


class UnknownOperator(ValueError):
    """IAM has no such operator."""


def _moment(text: str) -> float:
    """Convert seconds since the epoch or an ISO 8601 time to seconds."""
    try:
        return float(text)
    except ValueError:
        parsed = datetime.fromisoformat(text)
        return (parsed if parsed.tzinfo else parsed.replace(tzinfo=UTC)).timestamp()


def _in_network(value: str, wanted: str) -> bool:
    return ipaddress.ip_address(value) in ipaddress.ip_network(wanted, strict=False)


def _is_arn(value: str, wanted: str) -> bool:
    """Compare ARNs. A pattern without all parts of an ARN never matches."""
    return (wanted == "*" or wanted.count(":") >= ARN_PARTS - 1) and matches_arn(wanted, value)


def _ordered(read: Callable[[str], float], compare: Callable[[float, float], bool]) -> Test:
    return lambda value, wanted: compare(read(value), read(plain(wanted)))


COMPARISONS: Final[dict[str, Callable[[float, float], bool]]] = {
    "Equals": lambda value, wanted: value == wanted,
    "LessThan": lambda value, wanted: value < wanted,
    "LessThanEquals": lambda value, wanted: value <= wanted,
    "GreaterThan": lambda value, wanted: value > wanted,
    "GreaterThanEquals": lambda value, wanted: value >= wanted,
}
TESTS: Final[dict[str, Test]] = {
    "StringEquals": lambda value, wanted: value == plain(wanted),
    "StringEqualsIgnoreCase": lambda value, wanted: value.lower() == plain(wanted).lower(),
    "StringLike": lambda value, wanted: matches(wanted, value),
    **{f"Numeric{name}": _ordered(float, compare) for name, compare in COMPARISONS.items()},
    **{f"Date{name}": _ordered(_moment, compare) for name, compare in COMPARISONS.items()},
    "Bool": lambda value, wanted: value.lower() == plain(wanted).lower(),
    "BinaryEquals": lambda value, wanted: value == plain(wanted),
    "IpAddress": lambda value, wanted: _in_network(value, plain(wanted)),
    "ArnEquals": _is_arn,
    "ArnLike": _is_arn,
}
#: Negated operators -> their positive form.
NEGATED: Final = {
    **{f"{kind}Not{name}": f"{kind}{name}" for kind, name in (("String", "Equals"), ("String", "EqualsIgnoreCase"))},
    "StringNotLike": "StringLike",
    "NumericNotEquals": "NumericEquals",
    "DateNotEquals": "DateEquals",
    "NotIpAddress": "IpAddress",
    "ArnNotEquals": "ArnEquals",
    "ArnNotLike": "ArnLike",
}


@dataclass(frozen=True)
class Condition:
    """An operator on a key, which is in lower case.

    `operator` has neither the `quantifier`, which is empty if there is none, nor the suffix `IfExists`, which sets
    `if_exists`. `wanted` has the policy's values, and `has_variables` says whether they need `filled`.
    """

    operator: str
    quantifier: str
    if_exists: bool
    key: str
    wanted: tuple[str, ...]
    has_variables: bool

    def holds(self, context: Context) -> bool:
        """Return whether the condition is true for a request. A value that the operator cannot parse does not match."""
        value = context.get(self.key)
        # `Null` with `true` asks that the key is absent, and with `false` that it is present.
        if self.operator == NULL:
            return any((text.lower() == "true") == (value is None) for text in self.wanted)
        if value is None or value == ():
            return self._holds_without_value()
        values = (value,) if isinstance(value, str) else value
        negated = self.operator in NEGATED
        test = TESTS[NEGATED.get(self.operator, self.operator)]
        wanted = self._wanted(context)
        # For each of the request's values: whether it matches any of the policy's, or none for a negated operator.
        met = (any(_meets(test, candidate, pattern) for pattern in wanted) != negated for candidate in values)
        # Without a quantifier, a negated operator is the opposite of the positive one: none of the values may match.
        if self.quantifier == FOR_ALL or (negated and not self.quantifier):
            return all(met)
        return any(met)

    def _holds_without_value(self) -> bool:
        """Return IAM's result for an absent key: true for `ForAllValues`, `IfExists` and plain negated operators."""
        if self.quantifier:
            return self.quantifier == FOR_ALL or self.if_exists
        return self.if_exists or self.operator in NEGATED

    def _wanted(self, context: Context) -> list[str]:
        """Return the policy's values with their variables filled in, without those whose variable the request lacks."""
        if not self.has_variables:
            return list(self.wanted)
        return [text for pattern in self.wanted if (text := filled(pattern, context)) is not None]


def _meets(test: Test, value: str, wanted: str) -> bool:
    try:
        return test(value, wanted)
    except ValueError:
        return False


def read_conditions(block: Mapping[str, Mapping[str, Any]], *, with_variables: bool) -> Iterator[Condition]:
    """Parse the conditions of a statement.

    `with_variables` says whether the policy's version of the language has variables. If not, `${...}` is ordinary text.

    Raises:
        UnknownOperator: IAM has no such operator.
        ValueError: a value is invalid for the operator.
    """
    for written, keys in block.items():
        quantifier, _, operator = written.rpartition(":")
        if_exists = operator.endswith(IF_EXISTS)
        operator = operator.removesuffix(IF_EXISTS)
        known = operator in TESTS or operator in NEGATED or (operator == NULL and not if_exists)
        if not known or quantifier not in {"", FOR_ALL, FOR_ANY}:
            raise UnknownOperator(written)
        for key, values in keys.items():
            wanted = tuple(texts(values))
            varies = with_variables and any(map(has_variable, wanted))
            yield Condition(operator, quantifier, if_exists, key.lower(), wanted, varies)


def texts(value: Any) -> Iterator[str]:
    """List one or several values as strings; booleans as in JSON."""
    for item in value if isinstance(value, list | tuple) else [value]:
        if isinstance(item, dict) or item is None:
            raise ValueError(f"expected a text or a number, not {item!r}")
        yield str(item).lower() if isinstance(item, bool) else str(item)
