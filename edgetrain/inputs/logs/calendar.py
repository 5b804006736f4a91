"""Read the hour of the week from a log's dates, and sort its rows by them."""

from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import SECONDS
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.spec import WEEK
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.tables.clocks import UNITS, UNIX_TIMES
from edgetrain.inputs.tables.dates import START
from edgetrain.inputs.tables.table import Table

HOUR: Final = SECONDS["h"]
#: The days from Monday to 1 January 1970.
UNIX_WEEKDAY: Final = 3


def read_week_hours(table: Table, place: int, day_first: bool | None, *, alone: bool) -> Array:
    """Return the hours since Monday began, on the clock that each row shows; for Unix times in UTC.

    Raises:
        DataFileInvalid: a time is no date.
    """
    if Notation.detect(table, place) != Notation():
        seconds = Notation("date").read_seconds(replace(table, notes=[]), place, day_first, alone=alone)
        return np.asarray((seconds + START.weekday() * SECONDS["d"]) % WEEK / HOUR)
    numbers = table.numbers(place).values
    seconds = np.full(len(numbers), np.nan)
    for unit in UNITS:
        fits = (UNIX_TIMES[0] < numbers / unit) & (numbers / unit < UNIX_TIMES[1])
        seconds[fits] = numbers[fits] / unit
    for row in np.flatnonzero(np.isnan(seconds) & ~np.isnan(numbers))[:1]:
        raise DataFileInvalid(
            f"{table.cell(row, place)}, and the forecast needs its hour and weekday: expected a date such as 2024-12-31 14:30, "
            "or a Unix time"
        )
    return np.asarray((seconds + UNIX_WEEKDAY * SECONDS["d"]) % WEEK / HOUR)


def sort_dated_rows(seconds: Array, rows: Array, step: float) -> Array:
    """Return the `rows` of a log sorted by their `seconds`, which are usually a `step` apart.

    The hour that repeats when summer time ends stays behind its first occurrence, because it is later.
    """
    times = seconds[rows]
    newest = np.maximum.accumulate(times)
    keys = times.copy()
    for before in np.flatnonzero((np.abs(np.diff(times) + HOUR - step) < step / 2) & (step < HOUR)):
        if times[before] == newest[before]:
            repeated = slice(before, np.searchsorted(newest, newest[before], side="right"))
            keys[repeated] = np.where(times[repeated] > newest[before] - HOUR, newest[before], times[repeated])
    return np.asarray(rows[np.argsort(keys, kind="stable")])
