"""Detect ambiguous numbers: `1.234` is 1234 where `18,5` is a fraction, and `02.01` may be a date."""

import re
from collections.abc import Sequence
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.text.numbers import OTHER, Cell, Mark, number_in

#: A number that may be a whole one with a thousands separator.
THOUSANDS: Final = re.compile(r"-?[1-9]\d{0,2}[.,]\d{3}")

#: A time of day, or a day and a month.
CLOCK: Final = re.compile(r"(?:[01]\d|2[0-3])\.[0-5]\d|(?:0[1-9]|[12]\d|3[01])\.(?:0[1-9]|1[0-2])")


class OtherMark:
    """Detects numbers that would have another value with the other decimal mark.

    A single unambiguous number decides for the whole table. If commas separate the cells, a point is a decimal mark.
    """

    def __init__(self, decimal: Mark, *, commas_separate: bool) -> None:
        self._decimal, self._commas_separate = decimal, commas_separate
        self._ruled_out = False
        self._doubt: tuple[str, float, float] | None = None

    @property
    def doubt(self) -> tuple[str, float, float] | None:
        """Return the first ambiguous number with both values, unless another number decides."""
        return None if self._ruled_out else self._doubt

    def look_at(self, cells: Sequence[Cell]) -> None:
        """Check some more of the table's cells."""
        if self._ruled_out:
            return
        for cell in cells:
            if not isinstance(cell, str) or ("." not in cell and "," not in cell):
                continue
            value, other = number_in(cell, self._decimal), number_in(cell, OTHER[self._decimal])
            if value is None:
                continue
            if other is None:
                self._ruled_out = True
                return
            if value != other and self._doubt is None and ("," in cell or not self._commas_separate):
                self._doubt = cell, value, other


class HiddenThousands:
    """Detects columns in which the decimal mark may be a thousands separator: `734` and `1,285`, next to columns with `18,5`.

    A single unambiguous fraction (`1,28`) decides for its column. If commas separate the cells, a point is a decimal mark.
    """

    def __init__(self, decimal: Mark, *, commas_separate: bool) -> None:
        self._decimal, self._sure = decimal, commas_separate and decimal == "."
        self._fractions, self._hundreds = set[int](), set[int]()
        self._marked: dict[int, str] = {}

    def look_at(self, column: int, cells: Sequence[Cell], values: npt.NDArray[np.float64]) -> None:
        """Check some more of a column's cells, with the numbers that were read from them."""
        if self._sure or column in self._fractions:
            return
        marked = [at for at, cell in enumerate(cells) if isinstance(cell, str) and self._decimal in cell]
        if all(THOUSANDS.fullmatch(str(cells[at]).strip()) for at in marked):
            others = np.abs(np.delete(values, marked))
            if ((others >= 100) & (others < 1000) & (others % 1 == 0)).any():
                self._hundreds.add(column)
            if marked:
                self._marked.setdefault(column, str(cells[marked[0]]))
        else:
            self._fractions.add(column)

    def in_column(self, column: int) -> str | None:
        """Return a column's first number that may have a thousands separator, if the column is ambiguous."""
        in_doubt = column in self._hundreds and column not in self._fractions
        return self._marked.get(column) if in_doubt else None


class HiddenTimes:
    """Detects columns of times or dates, such as `08.30` and `23.59`, or `02.01` and `14.02`: all cells fit, and some have a leading 0."""

    def __init__(self) -> None:
        self._others = set[int]()
        self._padded: dict[int, str] = {}

    def look_at(self, column: int, cells: Sequence[Cell]) -> None:
        """Check some more of a column's cells."""
        if column in self._others:
            return
        for cell in cells:
            if not isinstance(cell, str) or not CLOCK.fullmatch(cell.strip()):
                self._others.add(column)
                return
            if cell.strip().startswith("0"):
                self._padded.setdefault(column, cell)

    def in_column(self, column: int) -> str | None:
        """Return the first time with a leading 0, if the column has times."""
        return None if column in self._others else self._padded.get(column)
