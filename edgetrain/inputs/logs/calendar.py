"""Read the local times and the seasons from a forecast's dates, and sort its rows by them.

A *local time* is what the clock on the wall showed, in seconds since the year 2000. A forecast learns the hour and the
weekday from it, and not from UTC. A row's *season* is its position in the week or in the year, which the model gets as
one more input, the calendar's *channel*.

`rows.py` calls these functions while it parses a *log*, a table of readings over time. `place` is the position of the
log's column of times, and `Notation` is how that column is written. `settings` are the task's: `settings.steps` is
"days" or "months" if the forecast counts in those, and `settings.zones` are the time zones of its training logs.
`alone` is True for a stream, in which each cell is read without help from the other cells of its column.
"""

from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import DAY, MONTH, SECONDS, WEEK
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.steps import MONTHS_IN_YEAR
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.logs.timetable import place_times
from edgetrain.inputs.logs.zones import UTC, restore_midnights
from edgetrain.inputs.tables.clocks import UNITS, UNIX_TIMES
from edgetrain.inputs.tables.dates import START
from edgetrain.inputs.tables.table import Table

HOUR: Final = SECONDS["h"]
#: The Unix time at which local times are 0: the beginning of the year 2000.
UNIX_START: Final = 946_684_800


def read_local_times(table: Table, place: int, settings: Windows, *, alone: bool) -> Array:
    """Return the local time of each row, from the column at `place`.

    Unix times count as UTC, and other numbers give NaN.

    With steps of days or months, a time that is midnight in one of the task's zones becomes that midnight again. It was
    evidently converted to another zone: 23:00 UTC is 00:00 of the next day if the task has the zone +01:00.

    Raises:
        DataFileInvalid: a text is not a date, or the column has only numbers that are not Unix times.
    """
    zones = settings.zones if settings.steps else ()
    notation = Notation.detect(table, place)
    # The default notation is that of plain numbers.
    if notation == Notation():
        utc = _read_unix_times(table, place)
        return restore_midnights(utc, utc, zones)
    # The caller has parsed this column before. So it is read from a copy of the table whose notes are discarded, and
    # the user gets no note twice. A notation without a zone takes each time as it is written.
    quiet = replace(table, notes=[])
    local = Notation("date").read_seconds(quiet, place, settings.day_first, alone=alone)
    # A converted midnight can only be recognised if the times have a zone, and the task has zones, too.
    if not zones or notation is None or notation.zone is None:
        return local
    utc = Notation("date", UTC).read_seconds(quiet, place, settings.day_first, alone=alone)
    return restore_midnights(local, utc, zones)


def _read_unix_times(table: Table, place: int) -> Array:
    """Return a column's Unix times as seconds since the year 2000, and its other cells as NaN.

    They may count seconds, milliseconds, microseconds or nanoseconds. `UNITS` has how many make a second.

    Raises:
        DataFileInvalid: the column has numbers, and none of them is a Unix time.
    """
    numbers = table.numbers(place).values
    seconds = np.full(len(numbers), np.nan)
    # The ranges of Unix times in different units do not overlap, so a number fits at most one unit.
    for unit in UNITS:
        fits = (UNIX_TIMES[0] < numbers / unit) & (numbers / unit < UNIX_TIMES[1])
        seconds[fits] = numbers[fits] / unit
    if np.isnan(seconds).all():
        _refuse_numbers(table, place, seconds)
    return np.asarray(seconds - UNIX_START)


def read_seasons(table: Table, place: int, settings: Windows, *, alone: bool) -> Array:
    """Return each row's season: the hours since Monday began, or with steps of months the month, from 0 for January.

    Raises:
        DataFileInvalid: a time is not a date.
    """
    local = read_local_times(table, place, settings, alone=alone)
    if settings.steps == "months":
        # `place_times` moves the times onto an axis on which every month is `MONTH` seconds long.
        return np.asarray(place_times(settings.calendar, local) // MONTH % MONTHS_IN_YEAR)
    # Local times count from a Saturday, so five days are added to count from a Monday.
    return np.asarray((local + START.weekday() * DAY) % WEEK / HOUR)


def _refuse_numbers(table: Table, place: int, seconds: Array) -> None:
    """Raise `DataFileInvalid` for the first number of a column that gave no `seconds`."""
    # The loop runs at most once.
    for row in np.flatnonzero(np.isnan(seconds) & ~np.isnan(table.numbers(place).values))[:1]:
        raise DataFileInvalid(
            f"{table.cell(row, place)}, and the forecast needs its hour and weekday: "
            "expected a date such as 2024-12-31 14:30, or a Unix time"
        )


def sort_dated_rows(seconds: Array, rows: Array, step: float) -> Array:
    """Return the `rows` of a log sorted by their times.

    `seconds` has the time of every row of the log, `rows` are indices into it, and `step` is the usual number of
    seconds between two rows.

    When summer time ends, the clock repeats an hour. Its second pass is really later, so it stays behind the first,
    and is not interleaved with it.
    """
    times = seconds[rows]
    # `newest` is the latest time up to each row, and `keys` are the times by which the rows are sorted.
    newest = np.maximum.accumulate(times)
    keys = times.copy()
    # Find the rows after which the clock goes back by an hour, less the usual step.
    for before in np.flatnonzero((np.abs(np.diff(times) + HOUR - step) < step / 2) & (step < HOUR)):
        # The jump counts only if it starts from the latest time so far.
        if times[before] == newest[before]:
            # The rows until the clock passes its earlier maximum get that maximum as their key, if they are within the
            # hour before it. The stable sort then leaves them where they are.
            repeated = slice(before, np.searchsorted(newest, newest[before], side="right"))
            keys[repeated] = np.where(times[repeated] > newest[before] - HOUR, newest[before], times[repeated])
    return np.asarray(rows[np.argsort(keys, kind="stable")])
