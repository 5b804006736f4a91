"""Check the boxes that people or devices have drawn on an image, before they are used for training.

Such a corrected image is *feedback* for a detector. The API's routes call `checked_objects` when feedback is sent, and
when a reviewer replaces its boxes. `edgetrain/operating/feedback.py` does the same for the Python API.
"""

from collections.abc import Sequence
from typing import Any, Final

from edgetrain import limits
from edgetrain.common.text.values import whole_of
from edgetrain.contracts import ObjectRow
from edgetrain.errors import ObjectsInvalid

#: The form of one object, as messages show it.
ROW: Final = "[class, xmin, ymin, xmax, ymax]"
#: How much of an invalid value an error message shows.
SHOWN_CHARACTERS: Final = 60


def checked_objects(objects: Any, labels: Sequence[str]) -> tuple[ObjectRow, ...]:
    """Validate parsed JSON, and return its rows as tuples `(class, xmin, ymin, xmax, ymax)`.

    An empty list means that the image has no objects. A class is an index into `labels`; a whole float such as 0.0 is
    accepted too, because some programs write that. Coordinates are fractions of the width and height of the upright
    image, that is, after its EXIF orientation has been applied.

    Raises:
        ObjectsInvalid: the message names the first invalid row, counted from 1, and `code` gives the kind of error.
    """
    if not isinstance(objects, list):
        raise ObjectsInvalid(f"objects is not a list: expected rows {ROW}, or [] for nothing", code="objects_invalid")
    if len(objects) > limits.FEEDBACK_OBJECTS:
        raise ObjectsInvalid(
            f"there are {len(objects)} objects: expected at most {limits.FEEDBACK_OBJECTS}", code="objects_invalid"
        )
    return tuple(_checked(row, f"object {number}", labels) for number, row in enumerate(objects, 1))


def _checked(row: Any, what: str, labels: Sequence[str]) -> ObjectRow:
    """Validate one row, and return it as a tuple. `what` names the row in errors, such as "object 2"."""
    if not isinstance(row, list) or len(row) != 5 or not all(map(_is_number, row)):
        raise ObjectsInvalid(f"{what} is {_shown(row)}: expected {ROW}, five numbers", code="objects_invalid")
    class_number, *box = row
    class_index = whole_of(class_number)
    if class_index is None or not 0 <= class_index < len(labels):
        raise ObjectsInvalid(
            f"{what} has the class {_shown(class_number)}: expected a whole number from 0 to {len(labels) - 1}",
            code="class_invalid",
        )
    if not all(0 <= edge <= 1 for edge in box):
        raise ObjectsInvalid(
            f"{what} is outside the image: expected fractions of its width and height, from 0 to 1",
            code="box_invalid",
        )
    xmin, ymin, xmax, ymax = map(float, box)
    if xmin >= xmax or ymin >= ymax:
        raise ObjectsInvalid(f"{what} has no area: expected xmin < xmax and ymin < ymax", code="box_invalid")
    return class_index, xmin, ymin, xmax, ymax


def _is_number(value: Any) -> bool:
    """Return whether a value is a JSON number. Python's `bool` is an `int`, and must be excluded."""
    return isinstance(value, int | float) and not isinstance(value, bool)


def _shown(value: Any) -> str:
    """Return a value for an error message: escaped to ASCII, and shortened."""
    text = ascii(value)
    return text if len(text) <= SHOWN_CHARACTERS else text[:SHOWN_CHARACTERS] + "..."
