"""Read users' JSON: a whole document with `json`, or a large file entry by entry with ijson.

Both parsers would keep the last of two equal names, and neither limits the nesting, so these are refused here.
"""

import io
import json
import math
import re
import reprlib
import sys
from array import array
from collections.abc import Collection, Iterator
from functools import partial
from itertools import accumulate
from pathlib import Path
from typing import Any, Final, TextIO

from edgetrain.common.bounded_reads import MAX_SETTINGS_BYTES, read_bounded_file, read_stream
from edgetrain.common.text.decoding import decode_unicode
from edgetrain.errors import DataFileInvalid

#: The file name that means standard input.
STDIN: Final = "-"
#: Functions that copy or show a value call themselves for each level, and ijson's memory grows with the depth's square.
MAX_NESTING: Final = 100
ESCAPE: Final = re.compile(rb"\\.", re.DOTALL)
#: For `bytes.translate`: a bracket becomes its change of the depth, as a signed byte, and only quotes stay besides.
STEPS: Final = bytes.maketrans(b"[{]}", b"\x01\x01\xff\xff")
OTHER_BYTES: Final = bytes(set(range(256)) - set(b'[{]}"'))


class JsonInvalid(ValueError):
    """The text is not JSON. The message has the cause, after the line and the column if the parser names them."""


class NestedTooDeeply(JsonInvalid):
    """The text has too many levels of lists and objects."""


def parse_json(text: str, max_nesting: int = MAX_NESTING) -> Any:
    """Return the value of a JSON text.

    Raises:
        JsonInvalid: it is not JSON, is nested too deeply, an object has a name twice, or a number is not finite.
    """
    if text.count("[") + text.count("{") > max_nesting:
        _Nesting(max_nesting).check(text.encode(errors="surrogatepass"))
    try:
        return json.loads(text, object_pairs_hook=_make_object, parse_constant=_read_finite, parse_float=_read_finite)
    except json.JSONDecodeError as error:
        raise JsonInvalid(f"line {error.lineno}, column {error.colno}: {error.msg.removesuffix(' at')}") from error
    except JsonInvalid:
        raise
    except ValueError as error:  # Python's limit on digits
        raise JsonInvalid("a whole number has thousands of digits") from error


def check_names(text: str) -> None:
    """Raise `JsonInvalid` if an object has a name twice, in valid JSON that a faster parser has read."""
    json.loads(text, object_pairs_hook=_make_object)


def _make_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    document = {}
    for name, value in pairs:
        if name in document:
            raise JsonInvalid(f"{reprlib.repr(name)} is given twice: expected it only once")
        document[name] = value
    return document


def _read_finite(word: str) -> float:
    if not math.isfinite(value := float(word)):
        raise JsonInvalid(f"{word[:40]} is not a valid number in JSON: expected a finite number")
    return value


def name_of(file: Path) -> str:
    """Return a file's name for error messages."""
    return "standard input" if str(file) == STDIN else str(file)


def read_json(file: Path, expected: str) -> Any:
    """Parse a whole file of settings, or standard input if its name is `-`.

    `expected` describes the wanted content, for the error about an unreadable or empty file.

    Raises:
        DataFileInvalid: it cannot be read, is too large, or is not JSON.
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
    try:
        return parse_json(decode_unicode(body, name))
    except JsonInvalid as error:
        raise DataFileInvalid(f"{name} is not JSON: {error}") from error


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
    """Parse a file as a stream with ijson.

    `method` is ijson's function: `items` yields the values at the dotted path `prefix`, in which `item` stands for each
    entry of a list. `kvitems` yields the names and values of the object there. `only` applies to objects at any depth.
    """
    import ijson

    faulty: list[str] = []
    after = ""
    try:
        with file.open("rb") as opened, io.TextIOWrapper(opened, json.detect_encoding(opened.peek(4))) as text:
            # Without `use_float`, ijson would return `Decimal`s.
            for value in getattr(ijson, method)(
                _Stream(text), prefix, use_float=True, map_type=partial(_Object, faulty, only)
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
    except (JsonInvalid, ijson.JSONError) as error:
        # ijson has no position. It quotes the text in a second line, and points at it in a third.
        cause = " near ".join(" ".join(line.split()) for line in str(error).split("\n")[:2] if line.strip())
        raise DataFileInvalid(f"{file} is not JSON{after}: {cause}") from error
    if faulty:
        raise DataFileInvalid(f"{file}{after}: {faulty[0]}")


class _Nesting:
    """Limits the depth of JSON in UTF-8 before it is parsed. It may arrive in pieces that end anywhere."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._depth = 0
        #: Whether the last piece may lie within one long value.
        self.was_flat = False
        #: A backslash that ended the last piece, and the quote of a string that is still open.
        self._backslash = self._quote = b""

    def check(self, piece: bytes) -> None:
        piece = ESCAPE.sub(b"", self._backslash + piece)
        self._backslash = b"\\" if piece.endswith(b"\\") else b""
        marks = piece.translate(STEPS, OTHER_BYTES)
        self.was_flat = b'"' not in marks if self._quote else not marks
        # Most strings have no bracket, and dropping them first saves most of the time.
        parts = (self._quote + marks).replace(b'""', b"").split(b'"')
        self._quote = b"" if len(parts) % 2 else b'"'
        steps = array("b", b"".join(parts[::2]))  # every second part is outside of quotes
        if max(accumulate(steps, initial=self._depth)) > self._limit:
            raise NestedTooDeeply(f"lists or objects are nested too deeply: expected at most {self._limit} levels")
        self._depth += sum(steps)


class _Stream:
    """A file as ijson needs it: in UTF-8 without a byte order mark, and with limited nesting."""

    def __init__(self, text: TextIO) -> None:
        self._text = text
        self._nesting = _Nesting(MAX_NESTING)
        self._part = b""

    def read(self, size: int) -> bytes:
        if not size:  # ijson only asks for the type
            return b""
        # ijson reads an unfinished value again with each part, so a long one would take quadratic time.
        if self._nesting.was_flat:
            size = max(size, 2 * len(self._part))
        self._part = self._text.read(size).encode()
        self._nesting.check(self._part)
        return self._part
