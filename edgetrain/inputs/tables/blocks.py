"""Split regular lines of text into columns with NumPy.

This is the fast path for large files, which makes no Python object for a cell. Its result is that of the module `csv`.
If lines are irregular in any way, `split_text` returns None, and `sheets.py` reads them with `csv` instead. NumPy's
type "S" holds byte strings that are padded with zeros, and "T" holds text of any length.
"""

import csv
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from edgetrain.common.array_types import Array
from edgetrain.common.text.numbers import Cell

#: A row's number in its file, and its cells.
Row = tuple[int, Sequence[Cell]]
# Unpacking bytes gives their codes as integers.
LINE_END, SPACE, QUOTE = b'\n "'
#: A column's cells are padded to the longest one. That may take this many bytes for each, or this multiple of the mean.
FREE_WIDTH: Final = 64
MAX_PADDING: Final = 8


@dataclass(frozen=True)
class Block:
    """Rows of equal width, by column. `lines` has each row's number in its file.

    A column of text has the type "S" in UTF-8, or "T" if padding would waste memory or lose a NUL.
    """

    lines: Array
    columns: Sequence[Array]

    def __len__(self) -> int:
        return len(self.lines)

    def __getitem__(self, rows: slice | Array) -> "Block":
        return Block(self.lines[rows], [column[rows] for column in self.columns])

    def list_rows(self) -> list[Row]:
        """Return the rows as Python's objects."""
        cells = zip(*(decode_cells(column).tolist() for column in self.columns), strict=True)
        return [*zip(self.lines.tolist(), cells, strict=True)]


#: Consecutive rows of a file.
Rows = Block | list[Row]


def view_bytes(cells: Array) -> Array:
    """Return an array of byte strings as uint8 [cells, width]."""
    return np.ascontiguousarray(cells).view(np.uint8).reshape(len(cells), cells.itemsize)


def decode_cells(cells: Array) -> Array:
    """Return an array of byte strings as text, and any other array unchanged."""
    if cells.dtype.kind != "S":
        return cells
    if cells.tobytes().isascii():
        return cells.astype("T")
    return np.array([cell.decode() for cell in cells.tolist()], "T")


def encode_cells(texts: Sequence[str]) -> Array:
    """Return texts as an array of byte strings, unless that would waste memory or lose a final NUL."""
    joined = "".join(texts)
    if "\0" in joined or not _can_pad(max(map(len, texts)), len(joined) / len(texts)):
        return np.array(texts, "T")
    return np.array(texts if joined.isascii() else [text.encode() for text in texts], "S")


def split_text(text: str, separator: str, first_line: int) -> Block | None:
    """Return whole lines as a block, without the empty ones.

    Args:
        text: complete lines.
        separator: the character between cells.
        first_line: the number of the first of these lines in the file.

    Returns:
        None if the lines differ in width, or have quotes other than around cells.
    """
    # A NUL would be lost in the padding of byte strings, and a separator has to be a single byte.
    if "\0" in text or not separator.isascii() or separator == '"':
        return None
    if "\r" in text:
        text = text.replace("\r\n", "\n").replace("\r", "\n")
    body = (text if text.endswith("\n") else f"{text}\n").encode()
    data = np.frombuffer(body, np.uint8)
    quotes = np.flatnonzero(data == QUOTE)
    # `starts` and `ends` will have the bounds of all cells in reading order, and `is_last` marks those that end a line.
    ends = np.flatnonzero((data == ord(separator)) | (data == LINE_END))
    if len(quotes):
        # A separator after an odd number of quotes is inside a cell.
        is_quoted = np.searchsorted(quotes, ends) % 2 == 1
        if (data[ends[is_quoted]] == LINE_END).any():
            return None
        ends = ends[~is_quoted]
    starts = np.append(0, ends[:-1] + 1)

    is_last = data[ends] == LINE_END
    # An empty line is a line end after a line end. At position 0, `ends - 1` reads the text's final line end.
    is_blank = is_last & (data[ends - 1] == LINE_END)
    lines = first_line + np.flatnonzero(~is_blank[is_last])
    is_cell = ~is_blank
    if separator == " ":  # several spaces count as one
        is_cell &= is_last | (starts < ends)
    if not is_cell.all():
        starts = starts[is_cell]
        ends = ends[is_cell]
        is_last = is_last[is_cell]
    width = len(ends) // max(len(lines), 1)
    # The lines are regular if each `width`th cell ends one.
    if not width or len(ends) != width * len(lines) or not is_last[width - 1 :: width].all():
        return None
    # `csv` refuses such a cell, and so has to report it.
    if (longest := int((ends - starts).max())) >= csv.field_size_limit():
        return None

    # Skip leading spaces, as `csv` does with `skipinitialspace`.
    indented = np.flatnonzero(data[starts] == SPACE)
    while len(indented):
        starts[indented] += 1
        indented = indented[data[starts[indented]] == SPACE]
    if len(quotes):
        # Each quote has to be one of a pair around a whole cell. Doubled quotes within a cell are left to `csv`.
        is_enclosed = (data[starts] == QUOTE) & (data[ends - 1] == QUOTE) & (ends - starts > 1)
        if 2 * is_enclosed.sum() != len(quotes):
            return None
        starts += is_enclosed
        ends -= is_enclosed
    # `_cut_column` reads the full width from each cell's start, also at the end of the text.
    padded = body + bytes(longest)
    return Block(lines, [_cut_column(padded, starts[place::width], ends[place::width]) for place in range(width)])


def _cut_column(body: bytes, starts: Array, ends: Array) -> Array:
    """Return the cells between these positions."""
    lengths = ends - starts
    width = max(int(lengths.max()), 1)
    if not _can_pad(width, lengths.mean()):
        places = zip(starts.tolist(), ends.tolist(), strict=True)
        return np.array([body[start:end].decode() for start, end in places], "T")
    # Copy `width` bytes from each start, and then set those behind a cell's end to zero.
    cells: Array = sliding_window_view(np.frombuffer(body, np.uint8), width).view(f"S{width}")[:, 0][starts]
    for offset in range(int(lengths.min()), width):
        view_bytes(cells)[:, offset] *= lengths > offset
    return cells


def _can_pad(longest: int, mean: float) -> bool:
    return longest <= max(FREE_WIDTH, MAX_PADDING * mean)
