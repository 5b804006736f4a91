"""A column of a large table, which behaves like an array of its cells but needs far less memory.

`packing.py` makes it from the blocks of a file. The cells stay bytes, in pieces that may be on the disk. Selecting rows
only records their positions, and shares the pieces. A piece of plain numbers also has their values, so they are parsed
once. A `Table` (`table.py`) has such columns or plain arrays, and the type `Cells` covers both.

A *gap* is a cell without a value. A `SpooledArray` is an array in a temporary file, whose rows are read when it is
indexed. NumPy's kind "S" is padded bytes, here in UTF-8, and "T" is text of any length.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, Literal, overload

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.spool import SpooledArray, locate_rows
from edgetrain.common.text.numbers import Cell
from edgetrain.inputs.tables.blocks import Repeated, decode_cells

#: What all cells of a piece contain, apart from gaps. "." and "," mean numbers with that decimal mark, and "unmarked"
#: numbers without one. "codes" means texts that have digits but are not numbers, such as times and ids.
Content = Literal[".", ",", "unmarked", "codes"]
#: The number of cells that an iteration decodes at once. Most callers stop after a few, so a whole piece is too much.
DECODED_AT_ONCE: Final = 1024


@dataclass(frozen=True)
class Piece:
    """Consecutive `cells`. If their `content` is numbers, `values` has them, with NaN for gaps."""

    cells: Array | SpooledArray | Repeated
    content: Content | None = None
    values: Array | SpooledArray | Repeated | None = None


class PackedColumn:
    """The cells of consecutive `pieces`; with `rows`, only those at these rising positions."""

    def __init__(self, pieces: Sequence[Piece], rows: range | Array | None = None) -> None:
        self._pieces = pieces
        # The first row of each piece, followed by the number of all rows.
        self._starts = np.cumsum([0, *(len(piece.cells) for piece in pieces)])
        self._rows = range(self._starts[-1]) if rows is None else rows
        #: A cache for `distinct` in `cells.py`: the different cells, and each row's position among them. It is set only
        #: if there are few different cells.
        self.indexed: tuple[list[Cell], Array] | None = None

    @classmethod
    def join(cls, columns: Sequence["PackedColumn"]) -> "PackedColumn":
        """Return the cells of several columns, one after the other."""
        # A selection of rows is copied into a piece of its own, because the result has all rows of its pieces.
        whole = [column if len(column) == column._starts[-1] else column.load() for column in columns]
        return cls([piece for column in whole for piece in column._pieces])

    def __len__(self) -> int:
        return len(self._rows)

    @overload
    def __getitem__(self, rows: int | np.integer[Any]) -> Any: ...

    @overload
    def __getitem__(self, rows: slice | Array) -> "PackedColumn": ...

    def __getitem__(self, rows: int | np.integer[Any] | slice | Array) -> Any:
        """Return the cell at one position, or a column with the rows of a slice, a boolean mask or positions.

        A selection reads no cells, unless it changes their order.
        """
        if isinstance(rows, int | np.integer):
            at = int(self._rows[int(rows)])
            return PackedColumn(self._pieces, range(at, at + 1)).tolist()[0]
        if isinstance(rows, slice):
            if rows.step is None:
                return PackedColumn(self._pieces, self._rows[rows])
            rows = np.arange(len(self))[rows]
        positions = np.flatnonzero(rows) if rows.dtype == np.bool_ else rows
        # Pieces are read in rising order, so rows in another order are loaded first, and rearranged in memory.
        if (positions[1:] < positions[:-1]).any():
            rising, order = np.unique(positions, return_inverse=True)
            return self[rising].load(order)
        return PackedColumn(self._pieces, self._translate(positions))

    def __iter__(self) -> Iterator[Any]:
        for part in self.read_parts():
            for begin in range(0, len(part), DECODED_AT_ONCE):
                yield from decode_cells(part[begin : begin + DECODED_AT_ONCE]).tolist()

    def tolist(self) -> list[Any]:
        """Return all cells."""
        return [*self]

    @property
    def dtype(self) -> np.dtype[Any]:
        """The type that an array of the cells would have."""
        return np.dtype("T" if all(piece.cells.dtype.kind in "ST" for piece in self._pieces) else object)

    @cached_property
    def content(self) -> Content | None:
        """The kind of content that all cells share, or None if it is mixed or unknown."""
        contents = {piece.content for piece, _ in self._locate()}
        # Whole numbers fit either decimal mark.
        if contents in ({"unmarked", "."}, {"unmarked", ","}):
            contents.remove("unmarked")
        return contents.pop() if len(contents) == 1 else None

    def read_parts(self) -> Iterator[Array]:
        """Yield the cells as they are stored, piece by piece."""
        return (piece.cells[rows] for piece, rows in self._locate())

    def read_coded_parts(self) -> Iterator[Array | Repeated]:
        """Yield the cells piece by piece, and leave repeated ones coded."""
        for piece, rows in self._locate():
            cells = piece.cells
            yield Repeated(cells.different, cells.codes[rows]) if isinstance(cells, Repeated) else cells[rows]

    def read_values(self) -> Array:
        """Return a new array with each cell's number, and NaN for gaps and for all cells of pieces without values."""
        values = np.empty(len(self))
        begin = 0
        for piece, rows in self._locate():
            end = begin + (rows.stop - rows.start if isinstance(rows, slice) else len(rows))
            values[begin:end] = np.nan if piece.values is None else piece.values[rows]
            begin = end
        return values

    def load(self, order: slice | Array = slice(None)) -> "PackedColumn":
        """Return the cells as one piece in memory. `order` has their positions in this column, and may repeat some."""
        parts = [*self.read_parts()]
        # Pieces of different kinds, such as bytes and floats, are decoded first, and joined in a common type.
        if len({part.dtype.kind for part in parts}) == 1:
            cells = np.concatenate(parts)
        else:
            cells = np.array(self.tolist(), self.dtype)
        values = None if self.content in (None, "codes") else self.read_values()[order]
        return PackedColumn([Piece(cells[order], self.content, values)])

    def select_like(self, other: "PackedColumn", selected: "PackedColumn") -> "PackedColumn | None":
        """Select the same rows from this column as were `selected` from `other`, and share the array of positions.

        Returns None if that is not possible: if the two columns do not have the very same object as their rows, or if
        the selection was loaded into a new piece, to which its positions now refer.
        """
        if self._rows is other._rows and selected._pieces is other._pieces:
            return PackedColumn(self._pieces, selected._rows)
        return None

    def _translate(self, positions: Array) -> Array:
        """Return positions in this column as positions in its pieces."""
        if isinstance(self._rows, range):
            return positions + self._rows.start
        return np.asarray(self._rows[positions])

    def _locate(self) -> Iterator[tuple[Piece, slice | Array]]:
        """Yield each piece that has some of the column's rows, with their positions within that piece."""
        return ((self._pieces[at], rows) for at, rows in locate_rows(self._starts, self._rows))


#: The cells of a table's column.
Cells = Array | PackedColumn


def select_cells(columns: Sequence[Cells], rows: slice | Array) -> list[Cells]:
    """Return the same rows of each column.

    Packed columns share one array of the selected positions, which a wide table would otherwise have for each column.
    """
    selected: list[Cells] = []
    # The last packed column, and its selection.
    previous: tuple[PackedColumn, PackedColumn] | None = None
    for column in columns:
        if isinstance(column, PackedColumn):
            shared = None if previous is None else column.select_like(*previous)
            previous = column, column[rows] if shared is None else shared
            selected.append(previous[1])
        else:
            selected.append(column[rows])
    return selected
