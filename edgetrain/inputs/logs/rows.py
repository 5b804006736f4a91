"""Turn the cells of a log into seconds and values, for training, files and streams alike."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.phases import track
from edgetrain.common.text.durations import SECONDS, TimeUnit
from edgetrain.common.text.numbers import Mark
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.times import FIRST_STEPS, Notation, choose_unit, list_named_clocks, measure_steps
from edgetrain.inputs.logs.units import find_named_unit
from edgetrain.inputs.tables.marks import MarkRule
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.values import for_gaps, read_numbers

#: A whole log is sorted if more than this share of its clock's changes go back. Fewer are restarts, or late rows.
UNSORTED: Final = 0.1
#: Models square a window's values in float32.
MAX_VALUE: Final = 1e18
#: No counter of 64 bits reaches it.
MAX_TIME: Final = 1e20
#: The values of a whole log that are in memory at once.
PIECE_CELLS: Final = 2**21

WITHOUT_TIME: Final = "Skipped rows without a time"
SORTED: Final = "Rows that were sorted by their time"


class RowParser:
    """Parses one log, at once or in pieces. `rate` is for a log without times, and `time_column` replaces that of the task."""

    def __init__(
        self, settings: Windows, counts: Counter[str], rate: float | None = None, time_column: str | None = None
    ) -> None:
        self.settings, self.counts, self._rate, self._time_column = settings, counts, rate, time_column
        self._notation: Notation | None = None
        self._unit: TimeUnit | None = None
        self._rows = 0
        #: The times and values of the first rows, until they show the unit.
        self._waiting: list[tuple[Array, Array]] = []

    def continue_with(self, settings: Windows, counts: Counter[str]) -> None:
        """Parse further rows for other settings. The log keeps its clock, or the rate at which its rows were counted."""
        self._rate = (self._rate or self.settings.rate) if self._rows else None
        self.settings, self.counts, self._waiting = settings, counts, []

    def order_whole(self, table: Table) -> tuple[Array, Array]:
        """Return the seconds of a whole log, and the positions of these rows in the table.

        Raises:
            DataFileInvalid: a column is missing, or a time is invalid.
        """
        self._find_channels(table)
        times = self._read_times(table, alone=False)
        rows = order_rows(times)
        if (rows[1:] < rows[:-1]).any():
            self.counts[SORTED] += len(rows)
        seconds = times[rows]
        self._choose_unit(seconds[:PIECE_CELLS])
        seconds *= SECONDS[self.unit]
        return seconds, rows

    def read_values(self, table: Table, rows: Array) -> Iterator[tuple[slice, Array]]:
        """Yield the values of these rows in pieces, each after its place among them. Raises `DataFileInvalid` for an invalid cell."""
        size = PIECE_CELLS // len(self.settings.channels)
        if len(table) <= size:
            yield slice(None), self._read_values(table, alone=False)[rows]
            return
        for begin in track(f"Cutting {table.name}", range(0, len(rows), size), len(rows) // size + 1):
            place = slice(begin, begin + size)
            yield place, self._read_values(table.rows(rows[place]), alone=False)

    def parse_piece(self, table: Table) -> tuple[Array, Array]:
        """Return the seconds and the values of further rows. If it raises `DataFileInvalid`, none of the rows was taken."""
        values = self._read_values(table, alone=True)
        times = self._read_times(table, alone=True)
        self._waiting.append((times[~np.isnan(times)], values[~np.isnan(times)]))
        return self.release(is_last=False)

    def release(self, *, is_last: bool) -> tuple[Array, Array]:
        """Return the rows that wait, if the unit of their times is known, or if no more will come."""
        nothing = np.empty(0), np.empty((0, len(self.settings.channels)))
        times, values = map(np.concatenate, zip(nothing, *self._waiting, strict=True))
        if self._unit is None:
            if len(measure_steps(times)) < FIRST_STEPS and not is_last and len(times) <= limits.MAX_ROWS_AT_ONCE:
                self._waiting = [(times, values)]
                return nothing
            self._choose_unit(times)
        self._waiting = []
        return times * SECONDS[self.unit], values

    def _choose_unit(self, times: Array) -> None:
        if self._unit is None and len(steps := measure_steps(times)[:FIRST_STEPS]):
            self._unit = choose_unit(float(np.median(steps)), self.settings.rate, self.settings.time_unit)

    @property
    def unit(self) -> TimeUnit:
        """The unit of the log's times."""
        return self._unit or self.settings.time_unit or "s"

    def format_time(self, seconds: float) -> float | str:
        """Return seconds as the log writes its times. Without a time column, they count from its first row."""
        return (self._notation or Notation()).format(seconds, self.unit)

    def find_clock(self, table: Table) -> int | None:
        """Return the position of the times; None if the rows are evenly spaced.

        Raises:
            DataFileInvalid: neither the log nor the user says when the rows were measured, or both do.
        """
        usual, place = self.settings.time_column, None
        if self._time_column is not None:
            place = table.place(self._time_column, f"one for {option('time_column')}")
        elif usual is not None and (place := table.find(usual)) is None:
            named = list_named_clocks(table, self.settings.channels)
            if len(named) == 1:
                place = named[0]
            elif self._rate is None:
                place = table.place(usual, f"one with the times, or {option('rate')} with the rows in a second")
        if place is not None and self._rate not in (None, self.settings.rate):
            raise DataFileInvalid(
                f"{table.where} has its times in {table.describe_column(place)}, and is resampled to the task's {self.settings.rate:g} Hz: "
                f"expected {option('rate')} only for logs without times"
            )
        return place

    def _find_channels(self, table: Table) -> list[int]:
        return [table.place(name, "all of the task's channels") for name in self.settings.channels]

    def _read_values(self, table: Table, *, alone: bool) -> Array:
        places = self._find_channels(table)
        values = np.stack([read_channel(table, place, self.settings.decimal, alone=alone) for place in places], 1)
        for row, channel in np.argwhere(np.abs(values) > MAX_VALUE)[:1]:
            raise DataFileInvalid(f"{table.cell(row, places[channel])}: expected at most {MAX_VALUE:g}{for_gaps()}")
        return values

    def _read_times(self, table: Table, *, alone: bool) -> Array:
        settings = self.settings
        if (place := self.find_clock(table)) is None:
            self._unit, self._rows = "s", self._rows + len(table)
            return np.arange(self._rows - len(table), self._rows) / (self._rate or settings.rate)
        notation = self._notation or Notation.detect(table, place)
        if notation is None or notation.form == "number":
            times = read_channel(table, place, settings.decimal, alone=alone)
            for row in np.flatnonzero(np.abs(times) > MAX_TIME)[:1]:
                raise DataFileInvalid(f"{table.cell(row, place)}: expected a time of at most {MAX_TIME:g}{for_gaps()}")
            self._unit = self._unit or find_named_unit(table.names[place])
        else:
            times, self._unit = notation.read_seconds(table, place, settings.day_first, alone=alone), "s"
        self._notation = notation
        self.counts[WITHOUT_TIME] += int(np.isnan(times).sum())
        return times


def read_channel(table: Table, place: int, decimal: Mark | None, *, alone: bool) -> Array:
    """Return a column's numbers, with NaN for missing ones. Unless cells are read `alone`, the others may show the decimal mark."""
    if not alone and not (numbers := table.numbers(place)).doubt and not numbers.words.any():
        return numbers.values
    rule = MarkRule(table.decimal, table.separator, decimal)
    return read_numbers(table, place, rule, for_gaps(), takes_flags=False).values


def order_rows(times: Array) -> Array:
    """Return the positions of a whole log's rows that have a time. They are sorted if it begins with the newest, or has no order."""
    rows = np.flatnonzero(~np.isnan(times))
    steps = np.diff(times[rows])
    back, changes = np.count_nonzero(steps < 0), np.count_nonzero(steps)
    if back <= UNSORTED * changes:
        return rows
    if back >= (1 - UNSORTED) * changes:
        return rows[::-1]
    return rows[np.argsort(times[rows], kind="stable")]
