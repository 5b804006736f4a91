"""Place a log's dates on an axis on which all steps of a calendar are equally long, and convert back to dates.

On that axis, every month has the same length, and Monday follows Friday if weekends are not working days. So the cutter
and the labels need no rules for months or weekends (ADR 81).

A *local time* is the seconds since the year 2000 on the clock that a row shows. A *position* is the seconds on the even
axis. `place_times` converts the first into the second, and `Timetable` finds the date that a forecast is for.

A *log* is a table of readings over time, and the *cutter* divides it into the windows that a model takes. A *step* is
the time between two samples: `Calendar.rate` is the steps in a second, and `Calendar.size` the days or months of one
step. A row's `seconds` are its time as the cutter uses it, and identify the row here.
"""

from calendar import monthrange
from collections.abc import Callable, Sequence
from datetime import MAXYEAR, MINYEAR, date, timedelta
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import DAY, MONTH
from edgetrain.inputs.logs.steps import MONTHS_IN_YEAR, WEEKDAYS, Calendar
from edgetrain.inputs.tables.dates import START

#: The tolerance, in steps, within which a reading matches the time of a sample. It is just below a half, so that no
#: reading matches two samples.
NEAR: Final = 0.49
#: The most working days in a row that may be holidays.
MAX_HOLIDAYS: Final = 7
#: The earlier steps that show on which day of its month a row is due.
SHOWN_STEPS: Final = 12
#: The rows of earlier pieces of a log that are remembered.
REMEMBERED_ROWS: Final = 8192
FRIDAY: Final = 4


def place_times(calendar: Calendar, local: Array) -> Array:
    """Return the positions of local times; NaN for a missing one, and for one on a day off."""
    is_known = ~np.isnan(local)
    days, seconds = np.divmod(np.where(is_known, local, 0), DAY)
    if calendar.unit == "months":
        # The position is the whole months since 2000 plus the fraction of the month that has passed, in months of mean
        # length. "M8[M]" and "M8[D]" are NumPy's dates in months and in days.
        first = np.datetime64(START, "D")
        dates = first + days.astype("m8[D]")
        months = dates.astype("M8[M]")
        passed = (dates - months).astype(np.int64) + seconds / DAY
        lengths = ((months + np.timedelta64(1, "M")).astype("M8[D]") - months).astype(np.int64)
        positions = ((months - first.astype("M8[M]")).astype(np.int64) + passed / lengths) * MONTH
    elif calendar.working_days:
        # Weeks count from the Monday before `START`, and have only their working days. A day off has no rank, and
        # becomes NaN.
        weeks, weekdays = np.divmod(days.astype(np.int64) + START.weekday(), len(WEEKDAYS))
        ranks = np.full(len(WEEKDAYS), np.nan)
        ranks[[*calendar.working_days]] = range(len(calendar.working_days))
        positions = (weeks * len(calendar.working_days) + ranks[weekdays]) * DAY + seconds
    else:
        positions = local
    return np.where(is_known, positions, np.nan)


def describe_position(calendar: Calendar, position: float) -> str:
    """Return the date at a position, or in steps of months only its month, as in `2024-12`."""
    if calendar.unit == "months":
        return str(np.datetime64(START, "M") + np.timedelta64(int(position // MONTH), "M"))
    return str(np.datetime64(START, "D") + np.timedelta64(_count_days(calendar, int(position // DAY)), "D"))


def _count_days(calendar: Calendar, day: int) -> int:
    """Return the days since the year 2000 of a day on the axis, which may have only working days."""
    if not calendar.working_days:
        return day
    weeks, rank = divmod(day, len(calendar.working_days))
    return weeks * len(WEEKDAYS) + calendar.working_days[rank] - START.weekday()


def skips_holidays(calendar: Calendar, ahead: int) -> bool:
    """Return whether a forecast for a working day without a row applies to the next row instead.

    That holds only for one step ahead. With a longer horizon, the next row has a forecast of its own.
    """
    return bool(calendar.working_days) and ahead == 1


def find_rows(positions: Array, wanted: Array, step: float, *, or_later: bool = False) -> Array:
    """Return for each wanted position the index of the nearest of the rising `positions`, or -1 if none is `NEAR`.

    `step` is in the unit of the positions. With `or_later`, a wanted position without a near row gets the next later
    row, if that is at most `MAX_HOLIDAYS` steps away.
    """
    if not len(positions):
        return np.full(len(wanted), -1)
    after = np.minimum(np.searchsorted(positions, wanted, side="right"), len(positions) - 1)
    before = np.maximum(np.searchsorted(positions, wanted, side="right") - 1, 0)
    nearest = np.where(positions[after] - wanted < wanted - positions[before], after, before)
    delays = (positions[after] - wanted) / step
    later = np.where(or_later & (delays > 0) & (delays < MAX_HOLIDAYS + NEAR), after, -1)
    return np.where(np.abs(positions[nearest] - wanted) < NEAR * step, nearest, later)


class Timetable:
    """The recent rows of a log, from which it finds the dates of forecasts.

    If the log has a row at such a date, that row's own time is used, because no rule knows every holiday or change of
    the clocks. Otherwise the date is computed.
    """

    def __init__(self, calendar: Calendar) -> None:
        self.calendar = calendar
        #: For each row, in the order of arrival: the seconds by which it is cut, its local time,
        #: and its offset from UTC.
        self._arrived: Array = np.empty((0, 3))
        self._seconds, self._local, self._offsets = self._arrived.T
        self._positions: Array = np.empty(0)

    def add(self, seconds: Array, local: Array, offsets: Array) -> None:
        """Remember rows. Those whose `seconds` are NaN are ignored."""
        rows = np.column_stack([seconds, local, offsets])[~np.isnan(seconds)]
        self._arrived = np.concatenate([self._arrived[-REMEMBERED_ROWS:], rows])
        # Sort the rows by their seconds. Of several with the same, the first to arrive stays.
        firsts = np.unique(self._arrived[:, 0], return_index=True)[1]
        self._seconds, self._local, self._offsets = self._arrived[firsts].T
        self._positions = place_times(self.calendar, self._local)

    def find_times(self, ends: Array, steps: int) -> list[tuple[float, float]]:
        """Return the local time and the offset from UTC that are some steps after the rows with the seconds `ends`."""
        step = 1 / self.calendar.rate
        # With an infinite step, the nearest row is always near enough.
        rows = find_rows(self._seconds, ends, np.inf)
        wanted = self._positions[rows] + steps * step
        found = find_rows(self._positions, wanted, step, or_later=skips_holidays(self.calendar, steps))
        return [
            (self._shift(row, steps), self._offsets[row]) if other < 0 else (self._local[other], self._offsets[other])
            for row, other in zip(rows.tolist(), found.tolist(), strict=True)
        ]

    def _shift(self, row: int, steps: int) -> float:
        """Return the local time that is some steps after a row, at the same time of day."""
        calendar = self.calendar
        days, seconds = divmod(float(self._local[row]), DAY)
        if calendar.unit == "months":
            # The row and its earlier ones, the latest first, show on which day of the month the log has its rows.
            step = 1 / calendar.rate
            shown = find_rows(self._positions, self._positions[row] - np.arange(SHOWN_STEPS) * step, step)
            dates = [START.date() + timedelta(days=local // DAY) for local in self._local[shown[shown >= 0]].tolist()]
            days = (_add_months(dates, steps * calendar.size) - START.date()).days
        elif calendar.working_days:
            days = _count_days(calendar, int(self._positions[row] // DAY) + steps)
        else:
            days += steps * calendar.size
        return days * DAY + seconds


def _add_months(dates: Sequence[date], months: int) -> date:
    """Return the date some months after the first of the `dates`, on the day of the month that most of them keep."""
    latest = dates[0]
    # 28 February may stand for the 30th of each month.
    usual = max(one.day for one in dates) if latest.day == _find_last_day(latest.year, latest.month) else latest.day

    def find_usual_day(year: int, month: int) -> int:
        return min(usual, _find_last_day(year, month))

    def count_fits(rule: Callable[[int, int], int]) -> int:
        return sum(rule(one.year, one.month) == one.day for one in dates)

    # The rule that explains most of the dates wins, and in a tie the first. A "weekday" here is Monday to Friday.
    rule = max(find_usual_day, _find_last_day, _find_last_weekday, _find_first_weekday, key=count_fits)
    year, month = divmod(latest.year * MONTHS_IN_YEAR + latest.month - 1 + months, MONTHS_IN_YEAR)
    year = min(max(year, MINYEAR), MAXYEAR)
    return date(year, month + 1, rule(year, month + 1))


def _find_last_day(year: int, month: int) -> int:
    return monthrange(year, month)[1]


def _find_last_weekday(year: int, month: int) -> int:
    last = _find_last_day(year, month)
    return last - max(0, date(year, month, last).weekday() - FRIDAY)


def _find_first_weekday(year: int, month: int) -> int:
    weekday = date(year, month, 1).weekday()
    return 1 if weekday <= FRIDAY else 1 + len(WEEKDAYS) - weekday
