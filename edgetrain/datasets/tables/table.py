"""Read a table of examples from any supported file: text with separators, a workbook, or Parquet."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import dropwhile, islice
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.datasets.tables.columns import Columns, check_units, chosen
from edgetrain.datasets.tables.examples import Examples
from edgetrain.datasets.tables.headers import COUNTED, Header, ordered, shown, text_of
from edgetrain.datasets.tables.marks import HiddenThousands, HiddenTimes, OtherMark
from edgetrain.datasets.tables.sheet_choice import Form, sheet_of
from edgetrain.datasets.tables.sheets import Row, Sheet
from edgetrain.datasets.tables.targets import Targets
from edgetrain.errors import DataFileInvalid
from edgetrain.text.numbers import OTHER, Cell, Mark, is_word, number_in, numbers_in

#: Rows that are read at a time. Their cells take much more memory than their numbers.
BLOCK: Final = 256
#: Relative difference between a sum and the total in a table, which may be rounded.
ROUNDED: Final = 1e-3
#: Fewest rows, and numbers, for which a last row that is the sum of the others cannot be a coincidence.
SUMMED_ROWS: Final = 4
SUMMED_NUMBERS: Final = 12


@dataclass(frozen=True)
class Table:
    """Examples: `x` [rows, columns], and `y` with classes [rows] or learned numbers [rows, targets].

    `columns` are the names in the file, in the order of `x`.
    """

    columns: tuple[str, ...]
    x: npt.NDArray[np.float64]
    y: npt.NDArray[Any]
    #: The unit of `lines`: lines of text, or rows of a workbook.
    unit: str
    lines: Sequence[int]
    #: Rows of totals that were left out.
    totals: Sequence[int]
    #: Columns that were left out although they have a name and content.
    others: Sequence[str]
    #: The units of `columns`; empty if no row below the names has them.
    units: tuple[str, ...] = ()


def read_table(path: Path, form: Form) -> Table:
    """Read one client's examples.

    Raises:
        DataFileInvalid: the message names the row, the column and the wrong value, or both readings of an ambiguous one.
    """
    sheet, header = sheet_of(path, form)
    try:
        try:
            return _Reading(path, sheet, header, form, ".").table()
        except _OtherMark as other:
            return _Reading(path, sheet, header, form, ",", other.place).table()
    except DataFileInvalid as error:
        raise DataFileInvalid(f"{error}{sheet.doubt}") from error


class _OtherMark(Exception):
    """A number can only be read with a decimal comma; `place` names it."""

    def __init__(self, place: str) -> None:
        super().__init__(place)
        self.place = place


class _Reading:
    """Reads a table once with one decimal mark. `comma` names a number that has a decimal comma."""

    def __init__(self, path: Path, sheet: Sheet, header: Header, form: Form, decimal: Mark, comma: str = "") -> None:
        self._path, self._sheet, self._header, self._form = path, sheet, header, form
        self._decimal, self._comma = decimal, comma
        self._examples = Examples(f"{path}, {sheet.unit}", header, form.classes)
        self._other = OtherMark(decimal, commas_separate=sheet.separator == ",")
        self._thousands = HiddenThousands(decimal, commas_separate=sheet.separator == ",")
        self._times = HiddenTimes()
        self._targets = list[int]()
        if isinstance(form.classes, Targets):
            self._targets = form.classes.places(f"{path}, {sheet.unit} {header.line}", header)
        labels = () if self._targets else header.labels
        self._places = tuple(at for at in range(len(header.names)) if at not in labels)
        self._empty, self._words = set(self._places), set(self._places)
        #: Column -> its first cell without a number: the example's index, and the cell.
        self._wrong: dict[int, tuple[int, Cell]] = {}
        self._lines: list[int] = []

    def table(self) -> Table:
        """Read the whole table."""
        rows = dropwhile(lambda row: row[0] <= self._header.line, self._sheet.rows())
        blocks, y = [np.empty((0, len(self._places)))], list[int]()
        while block := [*islice(rows, BLOCK)]:
            examples, numbers = self._examples.of(block)
            if len(y) + len(numbers) > self._form.most:
                raise DataFileInvalid(
                    f"{self._path} has too many samples: expected at most {self._form.most:,} for a client"
                )
            if examples:
                blocks.append(self._numbers(examples, len(y)))
                self._lines += [line for line, _ in examples]
                y += numbers
        values = np.concatenate(blocks)
        places = self._checked(values) if y else []
        x = self._columns(values, places)
        names = tuple(self._header.names[place] for place in places)
        if is_total(x):
            raise DataFileInvalid(
                f"{self._at(len(y) - 1)} is the sum of all rows above it: expected examples only, without totals"
            )
        left_out = [place for place in self._places if place not in (*places, *self._targets, *self._empty)]
        others = [name for name in map(self._header.names.__getitem__, left_out) if name]
        labels = self._columns(values, self._targets) if self._targets else np.array(y, np.int64)
        units = tuple(self._examples.units[place] for place in places) if self._examples.units else ()
        check_units(f"{self._path}, below {self._sheet.unit} {self._header.line}", units, self._form.wanted)
        return Table(names, x, labels, self._sheet.unit, self._lines, self._examples.totals, others, units)

    def _columns(self, values: npt.NDArray[np.float64], places: Sequence[int]) -> npt.NDArray[np.float64]:
        """Choose columns; if all are chosen in their order, no copy is made."""
        is_all = [*places] == [*self._places]
        return values if is_all else values[:, [self._places.index(place) for place in places]]

    def _numbers(self, examples: Sequence[Row], before: int) -> npt.NDArray[np.float64]:
        """Read a block's numbers column by column; errors count only if their column is chosen."""
        columns = [*zip(*(cells for _, cells in examples), strict=True)]
        values = np.empty((len(examples), len(self._places)))
        for at, place in enumerate(self._places):
            cells = columns[place]
            values[:, at], wrong = numbers_in(cells, self._decimal)
            self._other.look_at(cells)
            self._times.look_at(place, cells)
            self._thousands.look_at(place, cells, values[:, at])
            if wrong is None or any(map(text_of, cells)):
                self._empty.discard(place)
            if place in self._words and (wrong is None or not all(map(is_word, cells))):
                self._words.remove(place)
            if wrong is None:
                continue
            if number_in(cells[wrong], OTHER[self._decimal]) is not None:
                line = examples[wrong][0]
                self._has_other_mark(f"{self._sheet.unit} {line}: {self._header.called(place)} is {cells[wrong]!r}")
            self._wrong.setdefault(place, (before + wrong, cells[wrong]))
        return values

    def _has_other_mark(self, place: str) -> None:
        if self._decimal == ".":
            raise _OtherMark(place)
        raise DataFileInvalid(
            f"{self._path}, {self._comma}, and {place}: expected the same decimal mark in the whole file"
        )

    def _checked(self, values: npt.NDArray[np.float64]) -> list[int]:
        """Choose the columns, and refuse wrong or ambiguous values in them."""
        where = f"{self._path}, {self._sheet.unit} {self._header.line}" if self._header.line else str(self._path)
        inputs = tuple(place for place in self._places if place not in self._targets)
        times = {place for place in inputs if self._times.in_column(place) and len(values) >= COUNTED}
        words = self._words | times
        columns = Columns(self._header, inputs, self._columns(values, inputs), self._empty, words)
        places = chosen(where, columns, self._form.wanted)
        read = [*places, *self._targets]
        wrong = [(*self._wrong[place], place) for place in read if place in self._wrong]
        if wrong:
            sample, cell, place = min(wrong, key=lambda cell_found: cell_found[0])
            blank = "" if text_of(cell) else self._sheet.blank
            raise DataFileInvalid(
                f"{self._at(sample)}: {self._header.called(place)} is {shown(cell)}{blank}: expected a number"
            )
        if self._other.doubt is not None:
            text, *readings = self._other.doubt
            raise DataFileInvalid(
                f"{self._path}: {text!r} may be {min(readings):.10g} or {max(readings):.10g}, and no other number decides which: "
                f"expected '{text}0' or '{max(readings):.10g}'"
            )
        for place in times.intersection(places):
            raise DataFileInvalid(
                f"{self._path}: all of {self._header.called(place)} may be times or days, like {self._times.in_column(place)!r}: "
                "expected numbers without a leading 0"
            )
        for place in read:
            marked = self._thousands.in_column(place)
            if marked is not None:
                raise DataFileInvalid(
                    f"{self._path}: {self._header.called(place)} has whole numbers and {marked!r}, which may have a separator between "
                    f"thousands: expected '{marked}0' if it is a fraction, or whole numbers without separators"
                )
        return places

    def _at(self, sample: int) -> str:
        return f"{self._path}, {self._sheet.unit} {self._lines[sample]}, sample {sample}"


def in_order(table: Table, names: Sequence[str]) -> tuple[Table, bool]:
    """Return a table with its columns in the order of `names`, if these are the same columns, and whether any column moved."""
    order = ordered(table.columns, names) if len(names) == len(table.columns) else None
    if order is None or order == [*range(len(table.columns))]:
        return table, False
    columns = tuple(table.columns[place] for place in order)
    units = tuple(table.units[place] for place in order) if table.units else ()
    return replace(table, columns=columns, x=table.x[:, order], units=units), True


def is_total(x: npt.NDArray[np.float64]) -> bool:
    """Return whether the last row is the sum of all others, unless that may be a coincidence: with few rows, or a sum of 0."""
    if len(x) < SUMMED_ROWS or x.size < SUMMED_NUMBERS:
        return False
    sums = x[:-1].sum(axis=0)
    return bool((sums != 0).all() and np.allclose(x[-1], sums, rtol=ROUNDED, atol=0))
