"""Read the rows of text with separators, one by one or in pieces."""

import csv
import io
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from importlib.util import find_spec
from itertools import chain, islice
from pathlib import Path
from typing import BinaryIO, Final

from edgetrain.common.phases import track
from edgetrain.common.text.decoding import TextEncoding
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.blocks import Block, Row, Rows
from edgetrain.inputs.tables.file_bytes import count_bytes, open_bytes
from edgetrain.inputs.tables.line_limits import TooWide
from edgetrain.inputs.tables.quotes import split_rows

#: A file is read in pieces of about this size. `csv` is faster than pyarrow for fewer lines than `MIN_BLOCK_LINES`.
PIECE_CHARACTERS: Final = 2**22
MIN_BLOCK_LINES: Final = 256
#: `csv` reads this many characters in the time that pyarrow's import takes.
MIN_ARROW_CHARACTERS: Final = 2**20


class _Splitter:
    """Splits text with pyarrow, once a process has had enough of it, in one file or in many."""

    def __init__(self) -> None:
        self._characters = 0

    def split(self, text: str, separator: str, first_line: int) -> Block | None:
        """Return whole lines as a block, or None if they are left to `csv`."""
        self._characters += len(text)
        if self._characters < MIN_ARROW_CHARACTERS or find_spec("pyarrow") is None:
            return None
        from edgetrain.inputs.tables.arrow_text import split_text

        return split_text(text, separator, first_line)


split_text: Final = _Splitter().split


@dataclass(frozen=True)
class TextFile:
    """The text in a file, or in `body`."""

    path: Path
    body: bytes | None
    encoding: TextEncoding
    max_columns: int

    def open(self) -> "io.TextIOWrapper[BinaryIO]":
        """Open it. Its lines keep their ends, of any kind."""
        return io.TextIOWrapper(open_bytes(self.path, self.body), self.encoding.name, "replace", newline="")

    def read_rows(self, separator: str) -> Iterator[Row]:
        """Yield all rows."""
        with self.open() as lines:
            yield from self._split_rows(lines, separator, 0)

    def read_pieces(self, separator: str, begin: int) -> Iterator[Rows]:
        """Yield the rows after line `begin`, as blocks where they are regular."""
        size = count_bytes(self.path, self.body)
        with self.open() as file:
            # Consume the lines up to `begin`. A quote may continue the last of these rows beyond it, and the caller
            # then needs them.
            lines_read = 0
            if first := self._split_piece("".join(islice(file, begin)), file, separator, lines_read):
                lines_read = first[-1][0]
            if lines_read > begin:  # the first row has several lines
                yield first
            # Each text is completed to the end of its last line.
            texts = iter(lambda: file.read(PIECE_CHARACTERS) + file.readline(), "")
            for text in track(f"Reading {self.path.name}", texts, size, file.buffer.tell):
                lines = _count_line_ends(text)
                block = split_text(text, separator, lines_read + 1) if lines >= MIN_BLOCK_LINES else None
                if block is not None and len(block.columns) <= self.max_columns:
                    lines_read += lines
                    yield block
                else:
                    rows = self._split_piece(text, file, separator, lines_read)
                    lines_read = rows[-1][0]
                    yield rows

    def _split_piece(self, text: str, rest: Iterable[str], separator: str, lines_before: int) -> list[Row]:
        """Return the rows that begin in whole lines of text. The last one may go on in the `rest`."""
        lines = [*io.StringIO(text, newline="")]
        return [*self._split_rows(chain(lines, rest), separator, lines_before, len(lines))]

    def _split_rows(
        self, lines: Iterable[str], separator: str, lines_before: int, last_line: int | None = None
    ) -> Iterator[Row]:
        """Yield each row with the file's number of its last line. `lines_before` lines precede these `lines`.

        `last_line` counts within `lines`, and the row that includes this line is the last one.
        """
        line = lines_before
        try:
            for number, cells in split_rows(lines, separator, last_line):
                line = lines_before + number
                # The check in `read_sheets` misses rows that span several lines, and cells that spaces separate.
                if len(cells) > self.max_columns:
                    raise TooWide(f"{self.path}, line {line}", len(cells), self.max_columns)
                yield line, cells
        except csv.Error as error:
            raise DataFileInvalid(
                f"{self.path}, line {line + 1}: {error}: a quote may not be closed, or a text is too long for CSV"
            ) from error


def _count_line_ends(text: str) -> int:
    count = text.count("\n")
    if "\r" in text:
        count += text.count("\r") - text.count("\r\n")
    return count
