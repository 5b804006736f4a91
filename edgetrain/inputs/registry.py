"""List the kinds of input, and look up the formats of their files.

A *kind* is what a model takes, and a *format* is how files store it. One kind may have several formats, as images have
COCO and YOLO. Several kinds may share one: both tables and logs read `csv`. `base.py` has their classes.

The code that opens data, the command line, sites and the API look kinds and formats up here, so that they need no list
of their own. Each kind is declared in the `spec.py` of its package. A *data option* is an option that says how the
user's files are read, such as `--window`.
"""

from collections.abc import Collection
from typing import Final

from edgetrain.errors import UsageError
from edgetrain.inputs.arrays.spec import ARRAYS
from edgetrain.inputs.audio.spec import AUDIO
from edgetrain.inputs.base import FileFormat, InputKind
from edgetrain.inputs.images.spec import IMAGES
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.inputs.tables.spec import TABLES

#: The order matters: a format that several kinds read belongs to the first, unless a task or an option chooses another.
KINDS: Final[list[InputKind]] = [
    TABLES,
    ARRAYS,
    IMAGES,
    LOGS,
    AUDIO,
]


def get_kind(name: str) -> InputKind:
    """Return the kind of this name, or raise `KeyError`."""
    return {kind.name: kind for kind in KINDS}[name]


def list_formats() -> dict[str, FileFormat]:
    """Return all formats by name, each as the first kind that reads it describes it."""
    formats: dict[str, FileFormat] = {}
    for kind in KINDS:
        formats |= {one.name: one for one in kind.formats if one.name not in formats}
    return formats


def list_owner_formats() -> list[str]:
    """Return the names of the formats in which a site or a device can have its data.

    A format that always divides its examples among several clients is left out, because a site or device is one client.
    """
    return [name for name, one in list_formats().items() if not one.names_clients]


def list_readers(format_name: str) -> list[InputKind]:
    """Return the kinds that read a format.

    Raises:
        UsageError: there is no such format.
    """
    if readers := [kind for kind in KINDS if any(one.name == format_name for one in kind.formats)]:
        return readers
    raise UsageError(f"format is {format_name!r}: expected one of {', '.join(list_formats())}")


def choose_kind(format_name: str, given: Collection[str]) -> InputKind:
    """Return the kind of a new task from files in this format. `given` has the names of the user's data options.

    An option in a kind's `chosen_by` selects that kind. For example, `csv` means a table, but with `window` or `ahead`
    a log.
    """
    readers = list_readers(format_name)
    return next((kind for kind in readers if any(name in given for name in kind.chosen_by)), readers[0])


def list_media_types() -> list[str]:
    """Return the content types in which a request may send a file of any kind."""
    return [*dict.fromkeys(media_type for kind in KINDS for media_type in kind.media_types)]


def describe_media_types() -> str:
    """Name the usual content types of a request, to follow "expected" in an error message."""
    # Unofficial types such as `application/x-image` are accepted, but not advertised.
    usual = [media_type for media_type in list_media_types() if "/x-" not in media_type]
    *others, last = dict.fromkeys(["application/json", "text/csv", *usual])
    return f"{', '.join(others)} or {last}"
