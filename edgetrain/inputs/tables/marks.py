"""Read a number from one cell, whose decimal mark may be a point or a comma, without looking at the other rows.

A prediction must not depend on which other rows are sent with it, so it cannot infer the mark from the whole column.

A *mark* is the `.` or `,` in a number, and `OTHER` maps each to the other one. A *reading* is the number that a cell
has with one of them as its decimal mark. Only a cell such as `1.250` has two readings, which are 1.25 and 1250. An
import records the marks of the training data (`WrittenMarks`, in `survey.py`). A prediction chooses between the
readings by these marks, or else by the column's mean and deviation (`MarkRule`, ADR 54).
"""

import math
from dataclasses import dataclass, field
from typing import Final

from edgetrain.common.text.numbers import OTHER, Cell, Mark
from edgetrain.inputs.tables.cells import get_content, number_with_mark
from edgetrain.inputs.tables.table import Table

#: The smaller reading is chosen if the larger one is at least `FOR_SMALLER` times as far from the column's mean, and
#: the larger one if the smaller is `FOR_LARGER` times as far. The first bound is stricter, because large outliers are
#: far more usual than small ones.
FOR_SMALLER: Final = 100
FOR_LARGER: Final = 3


@dataclass(frozen=True)
class MarkRule:
    """What is known about the marks of a column.

    `given` is the decimal mark that the user has named, and `separator` is the character between the file's cells. The
    rest is from the column's training data: its `decimal` mark and its mark for `thousands` if they are known, and its
    `mean` and standard `deviation`.
    """

    given: Mark | None = None
    separator: str = ","
    decimal: Mark | None = None
    thousands: Mark | None = None
    mean: float | None = None
    deviation: float = 1.0

    @property
    def has_points(self) -> bool:
        """Return whether a point is always the decimal mark.

        If no mark is known, that is assumed unless the file is separated by semicolons.
        """
        mark = self.given or self._decimal_mark
        return self.separator != ";" if mark is None else mark == "."

    @property
    def _decimal_mark(self) -> Mark | None:
        """Return the training data's decimal mark, which may follow from that for thousands, or None."""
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
        # A file that is separated by commas has a cell such as "1,250", and the training data have no marks. The mean
        # is not used to guess here.
        if self._decimal_mark is None and self.separator == ",":
            return math.nan
        if self.mean is not None:
            to_smaller = abs(smaller - self.mean)
            to_larger = abs(larger - self.mean)
            # A distance counts as at least one deviation, so that a reading at the mean does not win against every
            # other one.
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
    """The marks that one column has in the tables of the training data.

    `decimal` and `thousands` are the marks that were seen in each role. `has_semicolons` says whether any of these
    tables is separated by `;`.
    """

    decimal: set[Mark] = field(default_factory=set)
    thousands: set[Mark] = field(default_factory=set)
    has_semicolons: bool = False

    def add(self, table: Table, place: int) -> None:
        """Add the marks of the table's column at the position `place`."""
        column = table.columns[place]
        values = table.numbers(place).values
        # A column that is stored as numbers has no text, and so no marks.
        if column.dtype.kind == "f":
            return
        self.has_semicolons = self.has_semicolons or table.separator == ";"
        for mark in OTHER:
            # A column that is stored compactly (`PackedColumn`) may know which mark all its cells have, or that they
            # have none. Then it need not be searched for another mark.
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
        """Return the marks for decimals and for thousands: None for an unknown one, and for both if tables disagree.

        A decimal point is also returned as None, because `MarkRule` assumes it anyway, unless a table is separated by
        semicolons.
        """
        if len(self.decimal) > 1 or len(self.thousands) > 1 or self.decimal & self.thousands:
            return None, None
        decimal = next(iter(self.decimal), None)
        if decimal == "." and not self.has_semicolons:
            decimal = None
        return decimal, next(iter(self.thousands), None)
