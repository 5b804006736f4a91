"""Refuse text with a line that is too long or too wide for a table, before any of its cells is read.

A file without line ends would otherwise be read into memory as one line. These checks need constant memory, and stop at
the first such line, so they also work on a pipe that never ends (ADR 54).

In all functions, `where` names the file or the request in messages.
"""

import codecs
import io
import re
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import chain
from typing import BinaryIO, Final

from edgetrain import limits
from edgetrain.common.bounded_reads import MAX_PIPE_BYTES
from edgetrain.common.text.decoding import detect_encoding
from edgetrain.errors import DataFileInvalid

#: Text is read in parts of this size. A line that lies within one part is below the limit on lines, so only the lines
#: that span parts have to be measured.
PART_BYTES: Final = 2**16
QUOTED: Final = re.compile(r'"[^"]*"')
#: The beginning of a JSON list of objects, which is parsed as a whole, and may be a single line.
JSON_LIST: Final = re.compile(r"\s*\[\s*\{")
#: The beginning of several lines that are objects.
JSON_LINES: Final = re.compile(r"\s*\{[^\n]*\}[ \t\r]*\n\s*\{")


class TooWide(DataFileInvalid):
    """A row has more cells than a table or a request may have."""

    def __init__(self, where: str, cells: int, max_columns: int) -> None:
        # The limit shows who has sent the row: only a request has a lower one than files have.
        remedy = "send only those of the task"
        if max_columns == limits.MAX_TABLE_COLUMNS:
            remedy = "end each row with a line end, or leave out columns"
        super().__init__(f"{where} has {cells:,} columns: expected at most {max_columns:,}; {remedy}")


def describe_long_line(where: str, number: int) -> str:
    """Return the message for a line that has passed the limit, whether or not it has ended."""
    return (
        f"{where}, line {number} is too long: expected at most {limits.MAX_LINE_CHARACTERS:,} characters; "
        "end each row with a line end"
    )


def decode_beginning(beginning: bytes) -> str:
    """Return a file's first bytes as text that is good enough to show whether it is JSON."""
    return next(_decode_parts([beginning]))


def check_text(parts: Iterable[bytes], where: str) -> int:
    """Do the same as `check_line_lengths`, except for a JSON list, which has a limit on its whole size instead."""
    parts = iter(parts)
    first = next(parts, b"")
    if not JSON_LIST.match(decode_beginning(first)):
        return check_line_lengths(chain([first], parts), where)
    size = len(first)
    for part in parts:
        if (size := size + len(part)) > MAX_PIPE_BYTES:
            raise DataFileInvalid(
                f"{where} is a JSON list of more than {MAX_PIPE_BYTES:,} bytes: "
                "save it as JSON Lines, which may have any size"
            )
    return size


def check_line_lengths(parts: Iterable[bytes], where: str) -> int:
    """Return a length that no line of a text exceeds. The `parts` have at most `PART_BYTES`, and may have no end.

    Raises:
        DataFileInvalid: a line is too long. Nothing behind the limit has been read.
    """
    longest = PART_BYTES
    number = 1
    # The characters of the current line so far, which may span several parts.
    unfinished = 0
    for text in _decode_parts(parts):
        first_end = text.find("\n")
        unfinished += len(text) if first_end < 0 else first_end
        if unfinished > limits.MAX_LINE_CHARACTERS:
            raise DataFileInvalid(describe_long_line(where, number))
        longest = max(longest, unfinished)
        if first_end >= 0:
            number += text.count("\n")
            unfinished = len(text) - text.rfind("\n") - 1
    return longest


def _decode_parts(parts: Iterable[bytes]) -> Iterator[str]:
    """Yield text with line feeds as its only line ends. It is only measured, so wrong bytes do no harm."""
    parts = iter(parts)
    first = next(parts, b"")
    encoding = detect_encoding(io.BytesIO(first)) or "utf-8"
    decoder = io.IncrementalNewlineDecoder(codecs.getincrementaldecoder(encoding)("replace"), translate=True)
    return map(decoder.decode, chain([first], parts))


def read_parts(file: BinaryIO) -> Iterator[bytes]:
    """Yield the rest of a file in parts for `check_line_lengths`."""
    return iter(partial(file.read, PART_BYTES), b"")


def read_piped_text(file: BinaryIO, where: str) -> bytes:
    """Return all of a text that can be read only once.

    Raises:
        DataFileInvalid: as soon as the text or one of its lines is too long.
    """
    kept = io.BytesIO()

    def keep(part: bytes) -> bytes:
        kept.write(part)
        if kept.tell() > MAX_PIPE_BYTES:
            raise DataFileInvalid(
                f"{where} has more than {MAX_PIPE_BYTES:,} bytes: save it in a file, which may have any size"
            )
        return part

    check_line_lengths(map(keep, read_parts(file)), where)
    return kept.getvalue()


def check_line_widths(lines: Iterable[str], where: str, separators: str, max_columns: int) -> None:
    """Raise `TooWide` for a line with too many of one of the separators outside quotes."""
    for number, line in enumerate(lines, 1):
        # A line with fewer characters cannot have that many separators.
        if len(line) < max_columns:
            continue
        unquoted = QUOTED.sub("", line)
        if (count := max(map(unquoted.count, separators))) >= max_columns:
            raise TooWide(f"{where}, line {number}", count + 1, max_columns)
