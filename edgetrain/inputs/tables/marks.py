"""Read a number from one cell, whatever the other rows have.

A mark is the `.` or `,` in a number. Only a cell such as `1.250` has two readings, which are 1.25 and 1250. An import
records the marks of the training data (`WrittenMarks`). A prediction chooses between the readings by these marks, or
else by the column's mean and deviation (`MarkRule`, ADR 54).
"""

import math
from dataclasses import dataclass, field
from typing import Final

from edgetrain.common.text.numbers import OTHER, Cell, Mark
from edgetrain.inputs.tables.cells import get_content, number_with_mark
from edgetrain.inputs.tables.table import Table

#: How many times as far from the mean the other reading has to be, so that the smaller or the larger one is certain.
#: Large outliers are far more usual than small ones.
FOR_SMALLER: Final = 100
FOR_LARGER: Final = 3


@dataclass(frozen=True)
class MarkRule:
    """What is known about the marks of a column.

    `given` is the decimal mark that the user has named, and `separator` that of the file.
    The rest is known from the training data.
    """

    given: Mark | None = None
    separator: str = ","
    decimal: Mark | None = None
    thousands: Mark | None = None
    mean: float | None = None
    deviation: float = 1.0

    @property
    def has_points(self) -> bool:
        """Return whether a point is always the decimal mark."""
        mark = self.given or self._decimal_mark
        return self.separator != ";" if mark is None else mark == "."

    @property
    def _decimal_mark(self) -> Mark | None:
        if self.decimal:
            return self.decimal
        return OTHER[self.thousands] if self.thousands else None

    def read(self, cell: Cell) -> float | None:
        """Return a cell's number; None if it has none, and NaN if it has two that nothing decides between."""
        if self.given is not None:
            return number_with_mark(cell, self.given)
        readings = find_readings(cell)
        if len(readings) > 1:
            return self._choose("." if "." in str(cell) else ",", *readings)
        return readings[0] if readings else None

    def _choose(self, mark: Mark, smaller: float, larger: float) -> float:
        """Return the right one of the two readings of a cell with this `mark`, or NaN if nothing decides."""
        # The evidence is tried in this order: the marks of the training data, the distance from their mean, and the
        # file's separator. `smaller` takes the mark as the decimal one, and `larger` as that of thousands.
        if mark == self._decimal_mark or (mark == "." and self.has_points):
            return smaller
        if mark == self.thousands:
            return larger
        if self._decimal_mark is None and self.separator == ",":
            return math.nan
        if self.mean is not None:
            to_smaller = abs(smaller - self.mean)
            to_larger = abs(larger - self.mean)
            if to_larger >= FOR_SMALLER * max(to_smaller, self.deviation):
                return smaller
            if to_smaller >= FOR_LARGER * max(to_larger, self.deviation):
                return larger
        # Files with semicolons usually have decimal commas.
        return smaller if mark == "," and self.separator == ";" and self._decimal_mark is None else math.nan


def find_readings(cell: Cell) -> list[float]:
    """Return the different numbers that a cell has with either decimal mark, the one nearest to 0 first."""
    if not isinstance(cell, str) or ("." not in cell and "," not in cell):
        return [] if (value := number_with_mark(cell, ".")) is None else [value]
    return sorted({value for mark in OTHER if (value := number_with_mark(cell, mark)) is not None}, key=abs)


@dataclass
class WrittenMarks:
    """The marks that a column has in the tables of a survey."""

    decimal: set[Mark] = field(default_factory=set)
    thousands: set[Mark] = field(default_factory=set)
    has_semicolons: bool = False

    def add(self, table: Table, place: int) -> None:
        """Add the marks of a table's column."""
        column = table.columns[place]
        values = table.numbers(place).values
        if column.dtype.kind == "f":
            return
        self.has_semicolons = self.has_semicolons or table.separator == ";"
        for mark in OTHER:
            # A packed column knows its content, so its cells need not be searched for a mark that they cannot have.
            if get_content(column) not in (None, mark):
                continue
            for cell, value in zip(column, values, strict=True):
                if isinstance(cell, str) and mark in cell and not math.isnan(value):
                    # If reading this mark as the decimal one gives the table's value, it is that. Otherwise it
                    # separates thousands.
                    (self.decimal if number_with_mark(cell, mark) == value else self.thousands).add(mark)
                    break  # a table's column has one decimal mark

    @property
    def common(self) -> tuple[Mark | None, Mark | None]:
        """Return the decimal mark and that of thousands, if all tables agree.

        A decimal point goes without saying, except beside `;`.
        """
        if len(self.decimal) > 1 or len(self.thousands) > 1 or self.decimal & self.thousands:
            return None, None
        decimal = next(iter(self.decimal), None)
        if decimal == "." and not self.has_semicolons:
            decimal = None
        return decimal, next(iter(self.thousands), None)
