"""A `Step` is one entered state of an execution. Its methods process the state's input and output.

The States Language applies InputPath, then Parameters, then the state's own work, and then ResultSelector, ResultPath
and OutputPath. `effective_input` does the first of these, and `output` the last three. `flow.py` creates a step each
time that it enters a state. The code for that kind of state applies Parameters, and does the work.

A `Document` is a JSON value with its text, and a `Path` is a parsed JSONPath.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from localcloud import limits
from localcloud.stepfunctions.definition import State, Working
from localcloud.stepfunctions.documents import Document, to_text
from localcloud.stepfunctions.failures import (
    DATA_LIMIT_EXCEEDED,
    RUNTIME,
    EvaluationFailed,
    PathNotFound,
    StateFailed,
)
from localcloud.stepfunctions.history import Lane
from localcloud.stepfunctions.path_filters import is_number
from localcloud.stepfunctions.paths import Path
from localcloud.stepfunctions.run import Run

#: The class of the step's state, such as a Task or a Wait.
Kind = TypeVar("Kind", bound=State, covariant=True)


@dataclass(kw_only=True)
class Step(Generic[Kind]):  # noqa: UP046 (a type parameter cannot be declared covariant)
    """A state that an execution has entered.

    Attributes:
        run: The execution.
        state: The state's definition.
        lane: The sequence of history events of the branch or iteration in which the state runs.
        raw: The state's input, before InputPath.
        context: The context object, which paths that begin with `$$` read.
        entered: The id of the history event at which the state was entered.
    """

    run: Run
    state: Kind
    lane: Lane
    raw: Document
    context: dict[str, Any]
    entered: int

    @contextmanager
    def explained(self) -> Iterator[None]:
        """Turn an `EvaluationFailed` of the block into a `StateFailed` whose cause names this state."""
        try:
            yield
        except EvaluationFailed as failed:
            place = (
                f"An error occurred while executing the state '{self.state.name}' (entered at the event id "
                f"#{self.entered})."
            )
            raise StateFailed(failed.error, f"{place} {failed.cause}") from failed

    def found(self, path: Path | None, data: Any) -> Any:
        """Return the value in `data` at InputPath, OutputPath or another path of the state.

        `path` is None if the definition has `null` for it, which gives an empty object.

        Raises:
            EvaluationFailed: the path matches nothing.
        """
        if path is None:
            return {}
        try:
            return path.find(data, self.context)
        except PathNotFound:
            shown = "".join(map(str, path.segments))
            raise EvaluationFailed(RUNTIME, f"Invalid path '{path.text}' : No results for path: ${shown}") from None

    def effective_input(self) -> Any:
        """Return the input after InputPath."""
        return self.found(self.state.input_path, self.raw.value)

    def output(self, result: Any) -> Document:
        """Apply ResultSelector, ResultPath and OutputPath to a result, and check its size."""
        state: State = self.state
        # Only a state with a result of its own has ResultSelector and ResultPath. ResultPath puts the result into the
        # raw input, and `null` drops it.
        if isinstance(state, Working):
            if state.selector is not None:
                result = state.selector.fill(result, self.context)
            result = self.raw.value if state.result_path is None else state.result_path.put(self.raw.value, result)
        return self.checked(Document(self.found(state.output_path, result)))

    def checked(self, document: Document, producer: str | None = None) -> Document:
        """Return the document, if it does not exceed the maximum size.

        `producer` is the function or service that the error names, by default the state.

        Raises:
            StateFailed: States.DataLimitExceeded.
        """
        if document.oversized:
            raise StateFailed(
                DATA_LIMIT_EXCEEDED,
                f"The state/task '{producer or self.state.name}' returned a result with a size exceeding the maximum "
                "number of bytes service limit.",
            )
        return document

    def whole(self, field: str, value: int | Path | None, data: Any, most: int = limits.STATE_SECONDS) -> int | None:
        """Return the value of a field such as TimeoutSeconds: an integer, None, or the integer at its path in `data`.

        `field` is the field's name, for errors.

        Raises:
            EvaluationFailed: the value is not an integer, or is above `most`, the limit for a number in the definition.
        """
        if not isinstance(value, Path):
            return value
        number = self.found(value, data)
        if type(number) is not int:
            raise self._no_number(field, number, value, "integer")
        if number > most:
            raise EvaluationFailed(
                RUNTIME, f"The {field} field refers to {number}, which is above {most}: {value.text}"
            )
        return number

    def number(self, field: str, value: float | Path | None, data: Any) -> float | None:
        """Return the value of a field as `whole` does, but accept any number. Raises `EvaluationFailed` otherwise."""
        if not isinstance(value, Path):
            return value
        result = self.found(value, data)
        if is_number(result):
            return float(result)
        raise self._no_number(field, result, value, "float")

    def _no_number(self, field: str, value: Any, path: Path, kind: str) -> EvaluationFailed:
        shown = value if isinstance(value, str) else to_text(value)
        return EvaluationFailed(
            RUNTIME, f'The {field} field refers to value "{shown}" which is not a valid {kind}: {path.text}'
        )
