"""Read the local times and the seasons from a forecast's dates, and sort its rows by them.

A *local time* is what the clock on the wall showed, in seconds since the year 2000. A forecast learns the hour and the
weekday from it, and not from UTC. For `alone`, see `rows.py`.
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
#: The Unix time at which local times are 0.
UNIX_START: Final = 946_684_800


def read_local_times(table: Table, place: int, settings: Windows, *, alone: bool) -> Array:
    """Return the local time of each row, from the column at `place`.

    Unix times count as UTC, and other numbers give NaN. In steps of days or months, a row that is at midnight in one of
    the task's zones gets that zone's time, because it was evidently converted.

    Raises:
        DataFileInvalid: a text is not a date, or the column has only numbers that are not Unix times.
    """
    zones = settings.zones if settings.steps else ()
    notation = Notation.detect(table, place)
    # The default notation is that of plain numbers.
    if notation == Notation():
        utc = _read_unix_times(table, place)
        return restore_midnights(utc, utc, zones)
    # The clock is parsed again here, on a copy whose notes are discarded, so that the log gets none twice. Without a
    # zone, a notation takes each time as it is written.
    quiet = replace(table, notes=[])
    local = Notation("date").read_seconds(quiet, place, settings.day_first, alone=alone)
    if not zones or notation is None or notation.zone is None:
        return local
    utc = Notation("date", UTC).read_seconds(quiet, place, settings.day_first, alone=alone)
    return restore_midnights(local, utc, zones)


def _read_unix_times(table: Table, place: int) -> Array:
    """Return Unix times in any unit as seconds since the year 2000, and other numbers as NaN.

    Raises if there are only such.
    """
    numbers = table.numbers(place).values
    seconds = np.full(len(numbers), np.nan)
    # The ranges of Unix times in different units do not overlap, so a number fits at most one unit.
    for unit in UNITS:
        fits = (UNIX_TIMES[0] < numbers / unit) & (numbers / unit < UNIX_TIMES[1])
        seconds[fits] = numbers[fits] / unit
    if np.isnan(seconds).all():
        _refuse_numbers(table, place, seconds)
    return seconds - UNIX_START


def read_seasons(table: Table, place: int, settings: Windows, *, alone: bool) -> Array:
    """Return the calendar's channel: the hours since Monday began, or in steps of months the month, from 0 for January.

    Raises:
        DataFileInvalid: a time is no date.
    """
    local = read_local_times(table, place, settings, alone=alone)
    if settings.steps == "months":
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
    """Return the `rows` of a log sorted by their `seconds`, which are usually a `step` apart.

    The hour that repeats when summer time ends stays behind its first occurrence, because it is later.
    """
    times = seconds[rows]
    newest = np.maximum.accumulate(times)
    keys = times.copy()
    # Find the rows after which the clock goes back by an hour, less the usual step.
    for before in np.flatnonzero((np.abs(np.diff(times) + HOUR - step) < step / 2) & (step < HOUR)):
        if times[before] == newest[before]:
            # The rows until the clock passes its earlier maximum get that maximum as their key, if they are within the
            # hour before it. The stable sort then leaves them where they are.
            repeated = slice(before, np.searchsorted(newest, newest[before], side="right"))
            keys[repeated] = np.where(times[repeated] > newest[before] - HOUR, newest[before], times[repeated])
    return np.asarray(rows[np.argsort(keys, kind="stable")])
