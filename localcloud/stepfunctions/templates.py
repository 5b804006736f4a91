"""Payload templates (`Parameters`, `ResultSelector`, `ItemSelector`): JSON with computed fields named `x.$`.

`compile_template` turns a template of a state machine's definition into a tree, whose `fill(data, context)` returns the
JSON with the computed values. Paths that begin with `$` read `data`, and those with `$$` read `context`, the
execution's context object.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from localcloud.stepfunctions.documents import to_text
from localcloud.stepfunctions.failures import RUNTIME, EvaluationFailed, PathNotFound
from localcloud.stepfunctions.intrinsics import Call, Expression, Format, compile_expression
from localcloud.stepfunctions.paths import Path
from localcloud.stepfunctions.scanning import SyntaxProblem


@dataclass(frozen=True)
class Constant:
    """A part without computed fields."""

    value: Any

    def fill(self, data: Any, context: Any) -> Any:  # noqa: ARG002 - a template's signature
        return self.value


@dataclass(frozen=True)
class Computed:
    """The value of a field `x.$`. `field` is its name in the definition."""

    field: str
    expression: Expression

    def fill(self, data: Any, context: Any) -> Any:
        """Return the expression's value. A missing one is the error States.Runtime, which names the path."""
        try:
            return self.expression.find(data, context)
        except PathNotFound:
            path = next(_list_missing_paths(self.expression, data, context))
            shown = context if path.of_context else data
            raise EvaluationFailed(RUNTIME, not_found(path.text, self.field, shown)) from None


def _list_missing_paths(expression: Expression, data: Any, context: Any) -> Iterator[Path]:
    """Yield the paths of an expression that have no value, also those among the arguments of intrinsic functions."""
    if isinstance(expression, Call | Format):
        for argument in expression.arguments:
            yield from _list_missing_paths(argument, data, context)
        if isinstance(expression, Format):
            yield from _list_missing_paths(expression.template, data, context)
    elif isinstance(expression, Path):
        try:
            expression.find(data, context)
        except PathNotFound:
            yield expression


@dataclass(frozen=True)
class Fields:
    """An object with something computed in it. `parts` has each field's name, without `.$`, and its template."""

    parts: "tuple[tuple[str, Template], ...]"

    def fill(self, data: Any, context: Any) -> Any:
        return {name: part.fill(data, context) for name, part in self.parts}


@dataclass(frozen=True)
class Elements:
    """An array with something computed in it."""

    parts: "tuple[Template, ...]"

    def fill(self, data: Any, context: Any) -> Any:
        return [part.fill(data, context) for part in self.parts]


Template = Constant | Computed | Fields | Elements


def not_found(path: str, field: str, data: Any) -> str:
    """Return AWS's message for a path without a value."""
    return f"The JSONPath '{path}' specified for the field '{field}' could not be found in the input '{to_text(data)}'"


def compile_template(value: Any) -> Template:
    """Compile a template.

    Raises:
        SyntaxProblem: a computed field is neither a path nor a call, or occurs twice.
    """
    if isinstance(value, dict):
        return _compile_fields(value)
    if isinstance(value, list):
        parts = tuple(map(compile_template, value))
        return Constant(value) if _constant(parts) else Elements(parts)
    return Constant(value)


def _compile_fields(value: dict[str, Any]) -> Template:
    parts: list[tuple[str, Template]] = []
    for field, inner in value.items():
        if not field.endswith(".$"):
            parts.append((field, compile_template(inner)))
            continue
        name = field[:-2]
        if name in value:
            raise SyntaxProblem(f"The fields '{name}' and '{field}' are both there")
        try:
            if not isinstance(inner, str):
                raise SyntaxProblem(f"met {to_text(inner)}")
            parts.append((name, Computed(field, compile_expression(inner))))
        except SyntaxProblem as problem:
            raise SyntaxProblem(
                f"The value for the field '{field}' must be a valid JSONPath or a valid intrinsic function "
                f"call ({problem})"
            ) from None
    return Constant(value) if _constant(tuple(part for _, part in parts)) else Fields(tuple(parts))


def _constant(parts: tuple[Template, ...]) -> bool:
    return all(isinstance(part, Constant) for part in parts)
