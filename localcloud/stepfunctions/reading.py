"""Read the fields of a definition, and collect all problems with their locations.

The modules `reading_...` wrap each JSON object of a definition in `Fields`. Its methods do not raise: they record a
problem and return a placeholder, so that one error lists all problems. `Fields` also remembers which fields were read,
and `done` reports the others as unsupported.

A *definition* is a state machine in the Amazon States Language. A *path* is a JSONPath within it, whereas a `place` is
the location of a field in the definition, for messages.
"""

from collections.abc import Callable, Iterable
from typing import Any, Final

from localcloud import limits
from localcloud.stepfunctions.failures import InvalidDefinition
from localcloud.stepfunctions.intrinsics import Expression, compile_expression
from localcloud.stepfunctions.paths import Path, compile_path
from localcloud.stepfunctions.scanning import SyntaxProblem
from localcloud.stepfunctions.templates import Template, compile_template

# The path `$`, which selects the whole document, and is the default of most paths.
WHOLE: Final = compile_path("$")
# Marks a missing field, as opposed to one that is null.
_MISSING: Final = object()


class Problems:
    """The problems in a definition."""

    def __init__(self) -> None:
        self._found: list[str] = []

    def add(self, code: str, sentence: str, place: str) -> None:
        """Add a problem at `place`, which names the state (`/States/Train/Resource`)."""
        self._found.append(f"{code}: {sentence} at {place or '/'}")

    def raise_any(self) -> None:
        """Raise an error if there are any problems."""
        if self._found:
            raise InvalidDefinition(f"Invalid State Machine Definition: '{', '.join(self._found)}'")


class Fields:
    """An object of the definition. `done` reports the fields that were not read."""

    def __init__(self, value: Any, place: str, problems: Problems, *, commented: bool = True) -> None:
        """With `commented`, a field `Comment` is allowed and ignored. Without it, that name has no special meaning."""
        self.place = place
        self.problems = problems
        if not isinstance(value, dict):
            problems.add("SCHEMA_VALIDATION_FAILED", "Expected an object", place)
            value = {}
        self._value: dict[str, Any] = value
        self._read_names: set[str] = {"Comment"} if commented else set()
        if commented and not isinstance(value.get("Comment", ""), str):
            self.wrong("Comment", "Expected a string")

    def __contains__(self, name: str) -> bool:
        return name in self._value

    def names(self) -> Iterable[str]:
        """Return the names of the fields."""
        return self._value.keys()

    def wrong(self, name: str, sentence: str, code: str = "SCHEMA_VALIDATION_FAILED") -> None:
        """Record a problem with a field, or with the whole object if `name` is empty."""
        self.problems.add(code, sentence, f"{self.place}/{name}" if name else self.place)

    def raw(self, name: str, default: Any = None) -> Any:
        """Return a field's value without validation."""
        self._read_names.add(name)
        return self._value.get(name, default)

    def required(self, *names: str) -> None:
        """Record missing fields as problems."""
        absent = [name for name in names if name not in self._value]
        if absent:
            self.wrong("", f"These fields are required: [{', '.join(absent)}]")

    def at_most_one(self, *names: str) -> None:
        """Record a problem if more than one of these fields is present."""
        present = [name for name in names if name in self._value]
        if len(present) > 1:
            self.wrong("", f"Only one of these fields is allowed: [{', '.join(present)}]")

    def done(self) -> None:
        """Record a problem for every field that was not read, so that unsupported features are never ignored."""
        for name in sorted(self._value.keys() - self._read_names):
            self.wrong(name, f"Field '{name}' is not supported", "NOT_SUPPORTED")

    # --- typed fields

    def text(self, name: str, default: str | None = None) -> str | None:
        """Return a string, or `default` if the field is missing or invalid."""
        value = self.raw(name, default)
        if value is not default and not isinstance(value, str):
            self.wrong(name, "Expected a string")
            return default
        return value

    def whole(self, name: str, *, least: int = 0, most: int = limits.STATE_SECONDS) -> int | None:
        """Return an integer, or None if the field is missing or invalid.

        The default of `most` bounds every integer without a limit of its own, not only durations.
        """
        value = self.raw(name, _MISSING)
        if value is _MISSING:
            return None
        # `isinstance` would also accept True and False.
        if type(value) is not int or not least <= value <= most:
            self.wrong(name, f"Expected an integer from {least} to {most}")
            return None
        return value

    def number(self, name: str, *, least: float, most: float) -> float | None:
        """Return a number, or None if the field is missing or invalid."""
        value = self.raw(name, _MISSING)
        if value is _MISSING:
            return None
        if isinstance(value, bool) or not isinstance(value, int | float) or not least <= value <= most:
            self.wrong(name, f"Expected a number from {least} to {most}")
            return None
        return value

    def path(self, name: str, default: Path | None = WHOLE) -> Path | None:
        """Return a path: `default` if the field is missing, and None if it is null or invalid."""
        value = self.raw(name, _MISSING)
        if value is _MISSING or value is None:
            return default if value is _MISSING else None
        return self._compiled(name, value, compile_path, "a valid JSONPath")

    def given_path(self, name: str) -> Path | None:
        """Return a path, or None if the field is missing. Null is invalid."""
        if name not in self._value:
            return None
        return self._compiled(name, self.raw(name), compile_path, "a valid JSONPath")

    def whole_or_path(self, name: str, *, least: int = 0, most: int = limits.STATE_SECONDS) -> int | Path | None:
        """Return an integer, or the path in its twin field, such as `SecondsPath` for `Seconds`, or else None."""
        self.at_most_one(name, f"{name}Path")
        value = self.whole(name, least=least, most=most)
        return value if value is not None else self.given_path(f"{name}Path")

    def reference_path(self, name: str) -> Path | None:
        """Return a path at which a result can be stored, or None if the field is null."""
        path = self.path(name)
        # A reference path names exactly one node. A path into the context object (`$$`) cannot be written to.
        if path is not None and (not path.is_reference or path.of_context):
            self.wrong(name, "Value is not a Reference Path")
        return path

    def expression(self, name: str) -> Expression | None:
        """Return a path or a call of an intrinsic function, or None if the field is missing."""
        if name not in self._value:
            return None
        return self._compiled(name, self.raw(name), compile_expression, "a valid JSONPath or intrinsic function")

    def template(self, name: str) -> Template | None:
        """Return a payload template, or None if the field is missing."""
        if name not in self._value:
            return None
        value = self.raw(name)
        if not isinstance(value, dict):
            self.wrong(name, "Expected an object")
            return None
        try:
            return compile_template(value)
        except SyntaxProblem as problem:
            self.wrong(name, str(problem))
            return None

    def _compiled[Read](self, name: str, value: Any, compiled: Callable[[str], Read], wanted: str) -> Read | None:
        """Compile a field's text, or record a problem and return None. `wanted` describes a valid value."""
        try:
            if isinstance(value, str):
                return compiled(value)
            self.wrong(name, f"Expected a string that is {wanted}")
        except SyntaxProblem as problem:
            self.wrong(name, f"Value is not {wanted} ({problem})")
        return None

    def elements(self, name: str) -> "list[Fields]":
        """Return the objects of an array, or an empty list if the field is missing."""
        value = self.raw(name, [])
        if not isinstance(value, list):
            self.wrong(name, "Expected an array")
            return []
        return [Fields(element, f"{self.place}/{name}[{index}]", self.problems) for index, element in enumerate(value)]

    def inner(self, name: str, *, commented: bool = True) -> "Fields":
        """Return a nested object, which is empty if the field is missing."""
        return Fields(self.raw(name, {}), f"{self.place}/{name}", self.problems, commented=commented)
