"""Keep consecutive rows of a large file by column, without a Python object for each cell.

NumPy's type "S" holds byte strings that are padded with zeros, and "T" holds text of any length.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.spool import SpooledArray
from edgetrain.common.text.numbers import Cell

#: A row's number in its file, and its cells.
Row = tuple[int, Sequence[Cell]]
SPACE: Final = ord(" ")
#: A column's cells are padded to the longest one. That may take this many bytes for each, or this multiple of the mean.
FREE_WIDTH: Final = 64
MAX_PADDING: Final = 8
#: Whole numbers below this keep all their digits as floats.
MAX_WHOLE: Final = 1e15


@dataclass(frozen=True)
class Repeated:
    """A column with few `different` cells, and each row's position among them. Its rows are read as arrays."""

    different: Array
    codes: Array | SpooledArray

    def __len__(self) -> int:
        return len(self.codes)

    def __getitem__(self, rows: slice | Array) -> Array:
        return np.asarray(self.different.take(self.codes[rows]))

    @property
    def dtype(self) -> np.dtype[Any]:
        """The type of the cells."""
        return self.different.dtype


@dataclass(frozen=True)
class Block:
    """Rows of equal width, by column. `lines` has each row's number in its file.

    A column of text has the type "S" in UTF-8, or "T" if padding would waste memory or lose a NUL.
    """

    lines: Array
    columns: Sequence[Array | Repeated]
    #: The numbers of some columns of text by their positions, if the reader has parsed them already.
    values: Mapping[int, Array] = field(default_factory=dict)

    def __len__(self) -> int:
        return len(self.lines)

    def __getitem__(self, rows: slice | Array) -> "Block":
        return Block(self.lines[rows], [column[rows] for column in self.columns])

    def list_rows(self) -> list[Row]:
        """Return the rows as Python's objects."""
        cells = zip(*(decode_cells(column[:]).tolist() for column in self.columns), strict=True)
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
    if "\0" in joined or not can_pad(max(map(len, texts)), len(joined) / len(texts)):
        return np.array(texts, "T")
    return np.array(texts if joined.isascii() else [text.encode() for text in texts], "S")


def can_pad(longest: int, mean: float) -> bool:
    """Return whether cells of these lengths may be padded to the longest."""
    return longest <= max(FREE_WIDTH, MAX_PADDING * mean)
