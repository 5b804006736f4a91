"""Read a forecast's dates in the steps of its calendar, and write the times of its answers as the log has them.

Months and working days differ in length. So their dates are placed on an axis on which all steps are equally long, and
the *cutter*, which divides the rows into windows, sees only the seconds on that axis (`timetable.py`). `ForecastDates`
remembers enough about each row to turn such seconds back into a date in the log's own notation and zone. The parser in
`rows.py` creates it and adds the rows, and `reader.py` calls `format_times` for the answers.

A *log* is a table of readings over time, and its *clock* is the column with the times. A `Notation` says how the clock
is written: its `form` is "number" for Unix times, or "date". A *local time* is what the wall clock showed, in seconds
since the year 2000, which is `UNIX_START` in Unix time. `settings.steps` is "days" or "months" if the task counts in
these, and otherwise None.
"""

from collections import Counter
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import TimeUnit
from edgetrain.inputs.logs.calendar import UNIX_START
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.steps import Calendar
from edgetrain.inputs.logs.strays import STRAYS
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.logs.timetable import Timetable, place_times, skips_holidays
from edgetrain.inputs.tables.clocks import UNITS
from edgetrain.inputs.tables.dates import choose_zone, parse_zone

#: A remark for the user, and the key under which `add` counts its rows.
DAYS_OFF: Final = (
    "Skipped rows on a weekday that is not among the task's working_days "
    "(if their times were converted to another zone, write them as in the training logs)"
)
#: The units in a second -> the name of that unit of Unix times.
UNIX_UNITS: Final[dict[float, TimeUnit]] = dict(zip(UNITS, ("s", "ms", "us", "ns"), strict=True))


def choose_calendar(settings: Windows, notation: Notation | None) -> Calendar | None:
    """Return the calendar for a log in this notation, or None if fixed seconds give the right times.

    A forecast without `steps` is cut in fixed seconds. If its rate is that of months, or of days in a log with time
    zones, it still needs a calendar to write the time that is forecast.
    """
    if settings.steps is not None:
        return settings.calendar
    if not settings.is_forecast or notation is None or notation.form != "date":
        return None
    calendar = Calendar.from_rate(settings.rate)
    return calendar if calendar.unit == "months" or (calendar.unit and notation.zone) else None


class ForecastDates:
    """Converts the dates of one log to the cutter's seconds, and these seconds back to the times of answers."""

    def __init__(self, calendar: Calendar, notation: Notation) -> None:
        self.calendar = calendar
        self._notation = notation
        self._timetable = Timetable(calendar)
        self._unix_unit: TimeUnit = "s"

    def add(self, settings: Windows, times: Array, local: Array, readings: Array, counts: Counter[str]) -> Array:
        """Remember further rows, and return the seconds by which they are cut, with NaN for a row that is skipped.

        Args:
            settings: The task's settings.
            times: The rows' times, as the log's notation gives them.
            local: Their local times (see `calendar.py`).
            readings: Their readings of the first channel, with NaN for missing ones.
            counts: Receives the numbers of skipped rows, by remark.
        """
        # `offsets` are the seconds by which each row's clock is ahead of UTC. Dates in `times` were all converted to
        # the notation's zone, so that zone's offset is added. For a clock of numbers, their unit has to be found first,
        # as the ratio between a number and its Unix time in seconds.
        offsets = np.zeros(len(times))
        if self._notation.form != "number":
            offsets = local - times + (parse_zone(self._notation.zone) or 0)
        elif len(dated := np.flatnonzero(~np.isnan(local))):
            factor = times[dated[0]] / (local[dated[0]] + UNIX_START)
            unit = min(UNITS, key=lambda unit: abs(unit - factor))
            self._unix_unit = UNIX_UNITS[unit]
            offsets = np.round(local + UNIX_START - times / unit)
        seconds = times
        if settings.steps is not None:
            seconds = place_times(self.calendar, local)
            # A row with a time but no local time is counted as a stray: a single row whose time does not fit. A row
            # with a local time but no place on the axis is on a day off, which is reported only if it has a reading.
            counts[STRAYS] += int((np.isnan(local) & ~np.isnan(times)).sum())
            counts[DAYS_OFF] += int((np.isnan(seconds) & ~np.isnan(local) & ~np.isnan(readings)).sum())
        # A working day whose row has no reading counts as a holiday, so no forecast gets that row's date.
        is_holiday = np.isnan(readings) & skips_holidays(self.calendar, settings.ahead)
        self._timetable.add(np.where(is_holiday, np.nan, seconds), local, offsets)
        return seconds

    def format_times(self, ends: Array, steps: int) -> list[float | str]:
        """Return the times that are `steps` calendar steps after the rows with the seconds `ends`.

        `ends` are the last samples of windows, and `steps` may be negative. Each time has the zone of its row.
        """
        return [self._format(local, offset) for local, offset in self._timetable.find_times(ends, steps)]

    def _format(self, local: float, offset: float) -> float | str:
        """Write a local time as the log would: as a Unix time, or as a date that names a zone if the log's do."""
        if self._notation.form == "number":
            return self._notation.format(local - offset + UNIX_START, self._unix_unit)
        return Notation("date", self._notation.zone and choose_zone([offset])).format(local, "s")
