"""Read the times of a log as seconds, and write seconds back in the log's own notation.

Times may be dates, times of day, or plain numbers in some unit. Answers name their windows in the same notation, so
that a user can find them in the log. Dates become seconds since the year 2000.

A *log* is a table of readings over time. Its *clock* is the column with the times, and a *channel* is a column of
readings. A *step* is the difference between the times of two consecutive rows, and a *rate* is in samples per second. A
*place* is a column's position.
"""

import math
import re
from collections.abc import Collection
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from functools import lru_cache
from typing import Final, Literal, Self

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import SECONDS, TimeUnit
from edgetrain.common.text.names import plain
from edgetrain.common.text.numbers import Cell
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import is_gap, is_number, read_cell_text
from edgetrain.inputs.tables.clocks import NAME, are_unix_times
from edgetrain.inputs.tables.dates import START, choose_zone, has_only_time, parse_moment, parse_zone
from edgetrain.inputs.tables.iso_times import read_iso_seconds
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.values import DateRule, read_seconds

#: Minutes and seconds, which is all that a spreadsheet shows of a time with fractions.
MINUTES: Final = re.compile(r"(\d\d?):(\d\d)[.,](\d+)")
#: A column with this name may be the clock, or a channel such as a temperature.
TEMPERATURE: Final = "t"
#: The number of a clock's first steps from whose median its unit is chosen.
FIRST_STEPS: Final = 7
#: The task's unit holds while it gives the task's rate to within this factor.
PLAUSIBLE: Final = 30
#: The units among which `choose_unit` guesses.
USUAL_UNITS: Final[tuple[TimeUnit, ...]] = ("s", "ms", "us", "ns", "d")
#: The series of a long table mostly have the same times. So this many written times are remembered, and the seconds of
#: a few short columns.
REMEMBERED_TIMES: Final = 4096
REMEMBERED_COLUMNS: Final = 4
MAX_REMEMBERED_ROWS: Final = 512


@dataclass(frozen=True)
class Notation:
    """How a log writes its times. All dates are converted to the `zone` of its first one.

    `form` is `number` for plain numbers, `date` for dates with or without a time, `time` for times of day, and
    `minutes` for those that match `MINUTES`. `zone` is None if the first time has none.
    """

    form: Literal["number", "date", "time", "minutes"] = "number"
    zone: str | None = None

    @classmethod
    def detect(cls, table: Table, place: int) -> Self | None:
        """Return the notation of a column's first value; None if that is no time, or if there is none."""
        return cls.from_cell(next((cell for cell in table.columns[place] if not is_gap(cell, table.missing)), None))

    @classmethod
    def from_cell(cls, cell: Cell) -> Self | None:
        """Return the notation of one cell, or None if it is not a time."""
        if is_number(cell):
            return cls()
        if MINUTES.fullmatch(read_cell_text(cell)):
            return cls("minutes")
        # Either order of day and month shows that the cell is a date. `read_seconds` is given the right one.
        if (moment := parse_moment(cell, day_first=True) or parse_moment(cell, day_first=False)) is None:
            return None
        offset = moment.utcoffset()
        zone = None if offset is None else choose_zone([offset.total_seconds()])
        return cls("time" if has_only_time(cell) else "date", zone)

    def read_seconds(self, table: Table, place: int, day_first: bool | None, *, alone: bool) -> Array:
        """Return the texts of the column at `place` as seconds, with NaN for empty cells.

        Args:
            table: The log.
            place: The position of its clock, which does not have plain numbers.
            day_first: The order of dates such as `01/02/2024`, if it is known.
            alone: Whether each cell is read without help from the others, as in a stream.

        Raises:
            DataFileInvalid: a cell is not a time.
        """
        if self.form == "minutes":
            return np.array([_read_minutes(table, row, place, cell) for row, cell in enumerate(table.columns[place])])
        column = table.columns[place]
        is_remembered = len(column) <= MAX_REMEMBERED_ROWS and column.dtype.kind == "T" and not table.missing
        if is_remembered and (seconds := _read_iso_texts(tuple(column.tolist()), self.zone)) is not None:
            return seconds.copy()
        return read_seconds(table, place, DateRule(day_first, self.zone, needs_day=self.form == "date", alone=alone))

    def has_dates(self, times: Array) -> bool:
        """Return whether these times, which were read in this notation, are dates or Unix times."""
        return self.form == "date" or (self.form == "number" and are_unix_times(times))

    def format(self, seconds: float, unit: TimeUnit) -> float | str:
        """Return a time to the microsecond: a number in this unit, or text in ISO 8601."""
        if self.form == "number":
            # A microsecond is the sixth decimal of a second, and a longer unit needs a further decimal for each power
            # of ten.
            return round(float(seconds) / SECONDS[unit], 6 + math.ceil(math.log10(SECONDS[unit])))
        return _format_text(self, seconds)


def list_named_clocks(table: Table, taken: Collection[str]) -> list[int]:
    """Return the positions of the columns that are named like a clock, except those with the `taken` names."""
    others = {*map(plain, taken)}
    return [at for at, name in enumerate(map(plain, table.names)) if NAME.fullmatch(name) and name not in others]


def measure_steps(times: Array) -> Array:
    """Return the size of each change of a clock, divided among the rows that had the earlier time."""
    steps = np.diff(times)
    # With a coarse clock, several rows share a time. The distance between two changes is their number.
    changes = np.flatnonzero(steps)
    return np.asarray(np.abs(steps[changes]) / np.diff(changes, prepend=-1))


def choose_unit(step: float, rate: float, usual: TimeUnit | None) -> TimeUnit:
    """Return the unit in which a clock's `step` comes nearest to that of this rate.

    `step` is in the clock's unknown unit. `usual` is the task's unit, if it has one, and wins while it is plausible.
    """

    def measure_distance(unit: TimeUnit) -> float:
        # This is |log(step in seconds * rate)|, which is 0 if the step is exactly one sample.
        return abs(math.log(step) + math.log(SECONDS[unit] * rate))

    if usual is not None and measure_distance(usual) < math.log(PLAUSIBLE):
        return usual
    return min(USUAL_UNITS, key=measure_distance)


def _read_minutes(table: Table, row: int, place: int, cell: Cell) -> float:
    if match := MINUTES.fullmatch(read_cell_text(cell)):
        return 60 * int(match[1]) + float(f"{match[2]}.{match[3]}")
    if is_gap(cell, table.missing):
        return math.nan
    raise DataFileInvalid(f"{table.cell(row, place)}: expected minutes and seconds, as in the first row")


@lru_cache(REMEMBERED_TIMES)
def _format_text(notation: Notation, seconds: float) -> str:
    # A time beyond the year 9999 would overflow.
    moment = START + min(timedelta(seconds=seconds), datetime.max - START)
    if (offset := parse_zone(notation.zone)) is not None:
        moment = moment.replace(tzinfo=timezone(timedelta(seconds=offset)))
    text = moment.isoformat(timespec="microseconds" if moment.microsecond % 1000 else "milliseconds")
    # A notation without a date, or without hours, drops that part from the beginning.
    return text[{"date": 0, "time": len("2000-01-01T"), "minutes": len("2000-01-01T00:")}[notation.form] :]


@lru_cache(REMEMBERED_COLUMNS)
def _read_iso_texts(texts: tuple[str, ...], zone: str | None) -> Array | None:
    return read_iso_seconds(np.array(texts, np.dtypes.StringDType()), zone)
