"""Give all faults of a predictor's input one type."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import DataFileInvalid, InputInvalid, PictureInvalid
from edgetrain.prediction.interfaces import is_like_picture
from edgetrain.tables.sheets import TooWide
from edgetrain.text.names import listed
from edgetrain.text.option_words import as_flag

TOO_LARGE: Final = "input_too_large"
OTHER_TYPE: Final = "input_type"
#: The reader's options that a request has in its query, and what it has in place of others.
QUERIED: Final = ("date_order", "decimal_mark")
IN_REQUEST: Final = {"missing": "null in place of a cell", "encoding": "a charset in Content-Type"}
PICTURE_CODES: Final = {"picture_too_large": TOO_LARGE, "picture_dimensions": TOO_LARGE}


@contextmanager
def as_input_invalid(picture: str = "the image") -> Iterator[None]:
    """Convert the readers' errors into `InputInvalid`. `picture` is the name of the one that is being read."""
    try:
        yield
    except InputInvalid:
        raise
    except TooWide as error:
        raise InputInvalid(str(error), code=TOO_LARGE) from error
    except DataFileInvalid as error:
        raise InputInvalid(str(error)) from error
    except PictureInvalid as error:
        raise InputInvalid(f"{picture}: {error}", code=PICTURE_CODES.get(error.code, "input_invalid")) from error


def in_request(name: str, value: str) -> str:
    """Return the words for a reader's option in a request."""
    if name in QUERIED:
        return f"the query {name}={value}"
    return IN_REQUEST.get(name) or f"`edgetrain predict {as_flag(name, value)}`"


def in_memory(name: str, value: str) -> str:
    """Return the words for a reader's option for rows in Python, whose types leave no doubt that an option would have to settle."""
    return "" if name in QUERIED else "None in place of a cell" if name == "missing" else as_flag(name, value)


def taken_in_words(interface: ModelInterface) -> str:
    """Return what messages call the instances that a model takes."""
    return "images" if interface.takes == "pictures" else interface.takes


def expected(interface: ModelInterface) -> str:
    """Describe an instance, for the end of an error message."""
    if interface.takes == "rows":
        return f"a row with the columns {listed([column.name for column in interface.columns])}"
    if interface.takes == "pictures":
        return 'an image (in JSON {"data": "<base64>"})'
    bounds = "" if interface.x_range is None else " from {:g} to {:g}".format(*interface.x_range)
    return f"an array of {' x '.join(map(str, interface.shape))} numbers{bounds}" + ", or an image of a digit" * (
        interface.ink is not None
    )


def not_taken(interface: ModelInterface, what: str) -> InputInvalid:
    """Return the error for a kind of input that a model does not take."""
    may_be_pixels = what == "images" and interface.x_range is None and is_like_picture(interface.shape)
    remedy = (
        ". If these are pixels from 0 to 255, train it with x_range = (0, 255) in its task" if may_be_pixels else ""
    )
    return InputInvalid(
        f"task {interface.task} does not take {what}: expected {expected(interface)}{remedy}", code=OTHER_TYPE
    )
