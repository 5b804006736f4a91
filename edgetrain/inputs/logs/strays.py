"""Find the single rows of a log whose time stamp is wrong, so that only they are lost, and not their neighbours.

A *stray* is a row whose time jumps, while the next row continues the one before it. If the next row follows the jump,
the clock has really changed. The result does not depend on the pieces in which rows arrive (ADR 81).

`reader.py` passes a stream through a `StrayFilter`, and `rows.py` calls the functions at the end for a whole log.

- A *log* is a table of readings in time. A *window* is a stretch of it that the model takes as one example, and a
  *forecast* is a task whose label is a later reading. `Windows` has the task's settings for both.
- A *step* is the time from one sample to the next. `MAX_DELAY` is the number of steps by which a row may arrive late.
- `seconds` [rows] has each row's time, and `values` [rows, ...] its readings. In the functions for a whole log, `rows`
  and `kept` are positions in `seconds`, before and after the strays were dropped.
"""

import math
from collections import Counter
from dataclasses import dataclass
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.logs.ordering import MAX_DELAY
from edgetrain.inputs.logs.spec import Windows

#: The steps by which a forecast's row may be ahead of its neighbours. A forecast cannot wait for late rows, so a row
#: that is further ahead would make those after it count as late.
MAX_LEAD: Final = 2.5
#: The rows that show whether the first one is a stray.
FIRST_ROWS: Final = 3

#: The remarks for the user, which are also the keys under which dropped rows are counted.
STRAYS: Final = "Skipped single rows whose time does not fit the rows around them"
LONE: Final = "First or last rows that give no forecast, because a long gap separates them from the others"


@dataclass(frozen=True)
class Tolerances:
    """The limits, in seconds, beyond which a row's time is suspicious.

    Attributes:
        lead: How far a row's time may be ahead of its neighbours'.
        delay: How far it may be behind that of the row before it.
        disorder: How far the two rows around a stray may be out of order themselves.
        reach: How far a forecast's first or last row may be from the others, and still be of use.
    """

    lead: float
    delay: float
    disorder: float
    reach: float

    @classmethod
    def from_settings(cls, settings: Windows) -> Self:
        """Return the tolerances of a task's logs."""
        step = 1 / settings.rate
        delay = MAX_DELAY * step
        # A row beyond `reach` can neither share a window with the others, nor be the label of one. `max_gap` is the
        # longest gap that is filled, and `ahead` the distance from a window to its label, both in steps.
        reach = max(delay, (max(settings.max_gap, settings.ahead) + 1) * step)
        # A forecast of a single sensor is stricter (see `MAX_LEAD`). Any other log allows a row to be as early as it
        # may be late.
        if settings.is_forecast and not settings.joins_sensors:
            return cls(MAX_LEAD * step, delay, 0, reach)
        return cls(delay, delay, delay / 2, reach)

    def is_jump(self, before: float, time: float) -> bool:
        """Return whether a time is so far from the one before it that only the next row can confirm it."""
        return time > before + self.lead or time < before - self.delay

    def is_stray(self, before: float, time: float, after: float) -> bool:
        """Return whether a time is wrong, because its neighbours continue each other without it."""
        is_outside = time > max(before, after) + self.lead or time < before - self.delay
        return is_outside and after >= before - self.disorder

    def is_first_stray(self, first: float, second: float, third: float) -> bool:
        """Return whether the first time of a log is far from both of the next two."""
        # The allowed gap grows with the distance between the next two rows, in case the log is slower than the task.
        gap = max(self.reach, MAX_DELAY * abs(third - second))
        return first > max(second, third) + self.lead or first < min(second, third) - gap

    def is_last_stray(self, before: float, last: float) -> bool:
        """Return whether the last time of a log is too far from the one before it to be of use."""
        return last > before + self.reach or last < before - self.delay


class StrayFilter:
    """Drops the strays of one log, and adds them to `counts`. A row whose time jumps waits for the next one.

    Only a forecast also checks the first and the last row. Other tasks lose no window to a stray at either end.
    """

    def __init__(self, settings: Windows, counts: Counter[str]) -> None:
        self._settings = settings
        self._tolerances = Tolerances.from_settings(settings)
        self._counts = counts
        #: The time of the last row that was passed on.
        self._previous = math.nan
        #: The seconds and the values of the rows that wait.
        self.waiting: tuple[Array, Array] | None = None

    def feed(self, seconds: Array, values: Array, *, is_last: bool = False) -> tuple[Array, Array]:
        """Add rows with finite `seconds`, and return the seconds and values of those that are known not to be strays.

        `is_last` says that the log ends here, so that no row is left waiting.
        """
        if self.waiting is not None:
            seconds = np.concatenate([self.waiting[0], seconds])
            values = np.concatenate([self.waiting[1], values])
        # A forecast judges its first row by the next two, so its first rows wait until there are three.
        is_beginning = self._settings.is_forecast and math.isnan(self._previous)
        if not len(seconds) or (is_beginning and len(seconds) < FIRST_ROWS):
            ready = len(seconds) if is_last else 0
            self.waiting = seconds[ready:], values[ready:]
            return seconds[:ready], values[:ready]

        is_kept = np.ones(len(seconds), np.bool_)
        if is_beginning:
            is_kept[0] = not self._tolerances.is_first_stray(*seconds[:FIRST_ROWS].tolist())
        # A dropped first row that is in order may have the right time, so it gets the remark `LONE` and not `STRAYS`.
        is_lone = bool(not is_kept[0] and seconds[0] < seconds[1])
        self._mark_strays(seconds, is_kept)
        self._counts[LONE] += is_lone
        self._counts[STRAYS] += int((~is_kept).sum()) - is_lone

        # The last row has no successor yet. If its time jumps, it waits for the next call; at the end of a forecast's
        # log, it is dropped.
        ready = len(seconds)
        before = self._find_time_before(ready - 1, seconds, is_kept)
        if not is_last and self._tolerances.is_jump(before, seconds[-1]):
            ready -= 1
            is_kept[-1] = False
        elif is_last and self._settings.is_forecast and self._tolerances.is_last_stray(before, seconds[-1]):
            self._counts[LONE if seconds[-1] > before else STRAYS] += 1
            is_kept[-1] = False
        self.waiting = seconds[ready:].copy(), values[ready:].copy()
        self._previous = self._find_time_before(len(seconds), seconds, is_kept)
        return (seconds, values) if is_kept.all() else (seconds[is_kept], values[is_kept])

    def continue_with(self, settings: Windows, counts: Counter[str]) -> None:
        """Filter the further rows with other settings, as after a device has changed its version.

        Rows that wait are lost, unless their values have the same columns under the new settings.
        """
        if (settings.channels, settings.has_calendar) != (self._settings.channels, self._settings.has_calendar):
            self.waiting = None
        self._settings = settings
        self._tolerances = Tolerances.from_settings(settings)
        self._counts = counts

    def _mark_strays(self, seconds: Array, is_kept: Array) -> None:
        """Clear `is_kept` for the strays among all rows but the last."""
        # Time runs backwards either after a stray that is ahead, or at one that is behind. So only the two rows around
        # each jump backwards have to be checked.
        backwards = np.flatnonzero(np.diff(seconds, prepend=self._previous) < -self._tolerances.lead)
        for row in np.union1d(backwards - 1, backwards).tolist():
            if 0 <= row < len(seconds) - 1:
                before = self._find_time_before(row, seconds, is_kept)
                is_kept[row] &= not self._tolerances.is_stray(before, seconds[row], seconds[row + 1])

    def _find_time_before(self, row: int, seconds: Array, is_kept: Array) -> float:
        """Return the time of the last kept row before a position; NaN at the beginning of the log."""
        return next((float(seconds[at]) for at in range(row - 1, -1, -1) if is_kept[at]), self._previous)


def drop_strays(settings: Windows, seconds: Array, rows: Array) -> Array:
    """Return the `rows` of a whole log without the strays. `seconds` has all of its times."""
    # The filter passes on any values, so the rows' positions take their place.
    return StrayFilter(settings, Counter()).feed(seconds[rows], rows, is_last=True)[1]


def find_lone_rows(seconds: Array, kept: Array, rows: Array) -> Array:
    """Return the first and the last of the `rows` if they were not `kept`, but are in chronological order.

    Their times may well be right, so they get the remark `LONE` in place of `STRAYS`.
    """
    lone = []
    if len(kept) < len(rows):
        if rows[0] != kept[0] and seconds[rows[0]] < seconds[rows[1]]:
            lone.append(rows[0])
        if rows[-1] != kept[-1] and seconds[rows[-1]] > seconds[kept[-1]]:
            lone.append(rows[-1])
    return np.array(lone, np.intp)


def find_misplaced(seconds: Array, kept: Array, rows: Array, step: float) -> Array:
    """Return the `rows` that were dropped as strays, although their dates fill holes between the `kept` rows.

    Their dates are right, and only their places in the file are wrong. `step` is the seconds from one sample to the
    next.
    """
    if len(kept) == len(rows):
        return rows[:0]
    strays = np.setdiff1d(rows, kept)
    times = np.sort(seconds[kept])
    stray_times = seconds[strays]
    # The distance from each stray to the nearest kept time. Within half a step, it would repeat a row, and fill no
    # hole.
    padded = np.concatenate([[-np.inf], times, [np.inf]])
    places = np.searchsorted(times, stray_times)
    distances = np.minimum(stray_times - padded[places], padded[places + 1] - stray_times)
    is_inside = (stray_times > times[0] - MAX_LEAD * step) & (stray_times < times[-1] + MAX_LEAD * step)
    return np.asarray(strays[is_inside & (distances > step / 2)])
