"""Report every fault in a predictor's input as `InputInvalid`, and word its message.

An *instance* is one item of a prediction's input, such as a row or an image. A `ModelInterface` says what a model takes
and answers. A `Note` is a string that also has a code. By that code, a caller that knows the input's file can recognise
a stand-in such as "the input", and word the message again with the file's name.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from edgetrain.common.text.option_groups import QUERY_READING
from edgetrain.common.text.option_words import as_flag
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import DataFileInvalid, InputInvalid, PictureInvalid
from edgetrain.inputs.declarations import (
    find_served_kind,
    find_served_settings,
)
from edgetrain.inputs.images.spec import is_like_image
from edgetrain.inputs.tables.line_limits import TooWide
from edgetrain.notes import Note, describe_fault, read_message

TOO_LARGE: Final = "input_too_large"
WRONG_INPUT_TYPE: Final = "input_type"
#: The options for a log that a request sets in its query.
LOG_OPTIONS: Final = ("rate", "time_column")
#: For reading options that a query cannot set: what the sender of a request can do instead.
REQUEST_ALTERNATIVES: Final = {"missing": "null in place of a cell", "encoding": "a charset in Content-Type"}
#: What messages call an input that has no file's name.
UNNAMED_INPUT: Final = Note("the input", "unnamed_input")
#: The codes of an image's errors that mean it is too large. Any other becomes "input_invalid".
IMAGE_CODES: Final = {"picture_too_large": TOO_LARGE, "picture_dimensions": TOO_LARGE}


@contextmanager
def as_input_invalid(image: str = "the image") -> Iterator[None]:
    """Convert the errors of table and image readers into `InputInvalid`. `image` names the image in the message."""
    try:
        yield
    except InputInvalid:
        raise
    except TooWide as error:
        raise InputInvalid(str(error), code=TOO_LARGE) from error
    except DataFileInvalid as error:
        # `read_message` keeps the code of a message that is a `Note`, which `str` would lose.
        raise InputInvalid(read_message(error)) from error
    except PictureInvalid as error:
        raise InputInvalid(
            describe_fault(image, f": {error}"), code=IMAGE_CODES.get(error.code, "input_invalid")
        ) from error


def name_unnamed_example(row: int) -> Note:
    """Return what messages call an example of which only the position in the input is known."""
    return Note(f"{UNNAMED_INPUT}, row {row}", "unnamed_example", amount=row)


def name_request_option(name: str, value: str) -> str:
    """Return how the sender of an HTTP request would set a table-reading option, for an error message.

    If a request has no way to set it, the text names the command that has one.
    """
    if name in QUERY_READING:
        return f"the query {name}={value}"
    if name in LOG_OPTIONS:
        return f"the query {name}={value or '...'}"
    return REQUEST_ALTERNATIVES.get(name) or f"`edgetrain predict {as_flag(name, value)}`"


def name_instances(interface: ModelInterface) -> str:
    """Return the plural noun for a model's instances in messages, such as rows."""
    return find_served_kind(interface).short_noun


def describe_expected_instance(interface: ModelInterface) -> str:
    """Describe a valid instance of the model, to follow "expected" in an error message."""
    kind = find_served_kind(interface)
    return find_served_settings(interface).describe_instance(interface) or kind.instance or kind.noun


def make_wrong_input_error(interface: ModelInterface, what: str) -> InputInvalid:
    """Return the error for a kind of input that a model does not take. `what` names that kind, such as "images"."""
    # A task that declares neither a kind nor a range may have been taken for one of arrays, although it has the shape
    # of images.
    may_be_pixels = (
        what == "images" and interface.x_range is None and interface.input is None and is_like_image(interface.shape)
    )
    remedy = ""
    if may_be_pixels:
        remedy = ". If these are pixels from 0 to 255, train it with x_range = (0, 255) in its task"
    return InputInvalid(
        f"task {interface.task} does not take {what}: expected {describe_expected_instance(interface)}{remedy}",
        code=WRONG_INPUT_TYPE,
    )
