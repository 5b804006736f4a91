"""Read users' JSON files: a whole document, or a large one entry by entry."""

import reprlib
import sys
from collections.abc import Collection, Iterator
from functools import partial
from pathlib import Path
from typing import Any, Final

from edgetrain.common.bounded_reads import MAX_SETTINGS_BYTES, read_bounded_file, read_stream
from edgetrain.common.text.decoding import decode, open_utf8
from edgetrain.common.text.json_nesting import MAX_NESTING, TOO_DEEP, measure_nesting
from edgetrain.common.text.json_places import PlacedStream
from edgetrain.common.text.json_text import JsonInvalid, parse_json
from edgetrain.errors import DataFileInvalid

#: The file name that means standard input.
STDIN: Final = "-"


def name_of(file: Path) -> str:
    """Return a file's name for error messages."""
    return "standard input" if str(file) == STDIN else str(file)


def read_json(file: Path, expected: str) -> Any:
    """Parse a whole file of settings, or standard input if its name is `-`.

    `expected` describes the wanted content, for the error about an unreadable or empty file.

    Raises:
        DataFileInvalid: it cannot be read, is too large, or is not JSON; the message has line, column,
            cause and the text around it.
    """
    name = name_of(file)
    try:
        if str(file) == STDIN:
            body = read_stream(sys.stdin.buffer, MAX_SETTINGS_BYTES)
        else:
            body = read_bounded_file(file, MAX_SETTINGS_BYTES)
    except OSError as error:
        raise DataFileInvalid(f"{name} cannot be read: {error.strerror or error}: expected {expected}") from error
    if not body.strip():
        raise DataFileInvalid(f"{name} is empty: expected {expected}")
    text = decode(body, name)
    try:
        document = parse_json(text)
    except JsonInvalid as error:
        raise DataFileInvalid(f"{name}, {error}") from error
    if measure_nesting(text) > MAX_NESTING:
        raise DataFileInvalid(f"{name}: {TOO_DEEP}")
    return document


def read_entries(file: Path, name: str, only: Collection[str] = ()) -> Iterator[Any]:
    """Yield the entries of the top-level list `name` in a large file; none if there is no such list.

    If `only` has names, other fields of objects are dropped, which saves memory.

    Raises:
        DataFileInvalid: the file cannot be read, or is not JSON.
    """
    yield from _parsed(file, "items", f"{name}.item", only)


def read_members(file: Path, name: str) -> Iterator[tuple[str, Any]]:
    """Yield the members of the top-level object `name` in a large file; none if there is no such object.

    Raises:
        DataFileInvalid: the file cannot be read, is not JSON, or a member occurs twice.
    """
    seen = set[str]()
    for member, value in _parsed(file, "kvitems", name):
        if member in seen:
            raise DataFileInvalid(f"{file}: {member!r} is in {name} twice: expected it only once")
        seen.add(member)
        yield member, value


def read_member(file: Path, name: str, only: Collection[str] = ()) -> Any:
    """Return the top-level value `name` in a large file, and read no further. None: there is no such value.

    If `only` has names, other fields of objects are dropped, which saves memory.

    Raises:
        DataFileInvalid: the file cannot be read, or is not JSON.
    """
    return next(_parsed(file, "items", name, only), None)


class _Object(dict[str, Any]):
    """An object that is parsed from a stream, and keeps `only` some names if any are given.

    A name that occurs twice is reported by adding a message to `faulty`, because ijson does not pass on exceptions.
    """

    __slots__ = ("_faulty", "_only")

    def __init__(self, faulty: list[str], only: Collection[str]) -> None:
        super().__init__()
        self._faulty = faulty
        self._only = only

    def __setitem__(self, name: str, value: Any) -> None:
        if self._only and name not in self._only:
            return
        if name in self:
            self._faulty.append(f"an object has {name!r} twice: expected it only once (in {reprlib.repr(dict(self))})")
        super().__setitem__(name, value)


def _parsed(file: Path, method: str, prefix: str, only: Collection[str] = ()) -> Iterator[Any]:
    """Parse a file as a stream with ijson, which the core install lacks.

    `method` is ijson's function: `items` yields the values at the dotted path `prefix`, in which `item` stands for each
    entry of a list. `kvitems` yields the names and values of the object there. `only` applies to objects at any depth.
    """
    import ijson

    faulty: list[str] = []
    after = ""
    try:
        with open_utf8(file) as opened:
            # This tracks lines and columns for errors, and raises `JsonInvalid` if the nesting is too deep. Without
            # `use_float`, ijson would return `Decimal`s.
            stream = PlacedStream(opened)
            for value in getattr(ijson, method)(
                stream, prefix, use_float=True, map_type=partial(_Object, faulty, only)
            ):
                if faulty:
                    break
                yield value
                # An error then names the last member that was read.
                if method == "kvitems":
                    after = f", after {value[0]!r}"
    except OSError as error:
        raise DataFileInvalid(f"{file} cannot be read: {error.strerror or error}") from error
    except UnicodeDecodeError as error:
        raise DataFileInvalid(f"{file} is not valid {error.encoding.upper()}: expected text saved as UTF-8") from error
    except JsonInvalid as error:
        raise DataFileInvalid(f"{file}{after}, {error}") from error
    except ijson.JSONError as error:
        raise DataFileInvalid(f"{file}{after}, {stream.invalid(error)}") from error
    if faulty:
        raise DataFileInvalid(f"{file}{after}: {faulty[0]}")
