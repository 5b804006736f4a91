"""Classify why input got no answer.

A message may quote the input and stays on the device; only its cause is reported.

A *source* reads a device's input, such as a file or a camera, and yields *instances*: single rows, images or windows. A
*version* is the published model that answers them. A *cause* is one of a few fixed words, which the device reports to
the operator. Names of columns are compared in their `plain` form, which ignores letter case and extra spaces.
"""

from collections.abc import Iterable, Sequence

from edgetrain import limits
from edgetrain.common.text.names import plain
from edgetrain.contracts.devices import RefusalCause
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import InputInvalid, ModelDiverged, PictureInvalid
from edgetrain.inputs.refusals import WRONG_INPUT_TYPE


class Refusal(InputInvalid):
    """Input that got no answer: a message for the owner, and a `cause` that may be reported.

    `columns` are those of the version's columns that the input lacks. They are reported too, so their names must never
    be taken from the input.
    """

    #: Its line or row, if it is one instance that a source could not read.
    number: int | None = None

    def __init__(self, message: str, cause: RefusalCause, columns: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.cause: RefusalCause = cause
        self.columns = tuple(name[: limits.DEVICE_COLUMN_CHARACTERS] for name in columns[: limits.DEVICE_NAMED_COLUMNS])


def classify_unread(error: InputInvalid) -> Refusal:
    """Return the refusal for input that a source could not read."""
    if isinstance(error, Refusal):
        return error
    return Refusal(str(error), "wrong_kind" if error.code == WRONG_INPUT_TYPE else "unreadable")


def classify_unanswered(
    message: str,
    error: InputInvalid | PictureInvalid | ModelDiverged,
    interface: ModelInterface,
    header: Iterable[str] | None = None,
) -> Refusal:
    """Return the refusal for an instance on which a version raised `error`.

    `header` has the names of a row's columns.
    """
    if not isinstance(error, InputInvalid):
        return Refusal(message, "model_failed" if isinstance(error, ModelDiverged) else "unreadable")
    if header is not None:
        given = {*map(plain, header)}
        if missing := [column.name for column in interface.columns if plain(column.name) not in given]:
            return Refusal(message, "missing_columns", missing)
    return Refusal(message, "wrong_kind" if error.code == WRONG_INPUT_TYPE else "invalid_values")
