"""Give each row of a log a time of its own, in rising order.

Loggers write rows late, write them twice, and round their times so that many rows share one. `Timeline` holds rows back
until no late row can come before them, drops the copies, and spaces rows with equal times evenly. Averaging such rows
instead would remove the signal (ADR 81). The result does not depend on the pieces in which the rows arrive.

This is the step between parsing the rows (`rows.py`) and cutting them into windows. `cutter.py` uses it for
predictions, and `edgetrain/datasets/logs/labelled.py` for training.

A *log* is a table of sensor readings, with a column for each *channel*. A *sample* is the task's unit of time, 1 / rate
seconds. A *group* is the rows that share a time, and a *step* is the time from one group to the next. A *gap* is a step
of more than `max_gap` samples, which no window spans. To *release* rows is to return them to the caller.
"""

import math
from collections import Counter
from typing import Final, NamedTuple

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.aligning import SlowReadings, merge_simultaneous
from edgetrain.inputs.logs.spec import Windows

#: A row may be this many samples older than the newest row. If it is older still, the clock counts as restarted.
MAX_DELAY: Final = 10.5
#: Up to this many equal rows with one time are one row that was written again.
MAX_COPIES: Final = 3
#: A step of the clock is unusual if it is this many times as long as its neighbour.
UNUSUAL: Final = 1.5
#: In seconds. Times that are rounded more coarsely than this can hide a gap.
MAX_TICK: Final = 1.5

# Remarks for the user, which are the keys of `Timeline.counts`.
LATE: Final = "Rows that came late, and were put in order"
RESTARTS: Final = "Jumps of the clock backwards, which no window spans"
COPIES: Final = "Skipped rows that repeat the previous one"
SHARED: Final = "Rows that share a time, and were spaced evenly"
COARSE: Final = "Rows whose times are rounded so much that gaps may not show (save the log with fractions of seconds)"


class ClockStandsStill(DataFileInvalid):
    """Too many rows have nearly the same time. The message does not name their file."""


class Rows(NamedTuple):
    """Released rows: rising `seconds` [n] with their `values` [n, channels + labels].

    `are_last` is True if later rows do not continue them, because the log has ended or its clock has restarted.
    """

    seconds: Array
    values: Array
    are_last: bool


class Timeline:
    """Sorts late rows, drops copies, and spaces rows that share a time. `counts` says how often it did each."""

    def __init__(self, settings: Windows, labels: int = 0) -> None:
        """A row's values are the channels of the settings, followed by `labels` further numbers."""
        self._settings = settings
        self._period = 1 / settings.rate
        self._max_gap = settings.max_gap
        # This repeats a slow sensor's latest reading in the rows that lack one.
        self._slow = SlowReadings(settings)
        # The rows that are held back, sorted by time.
        self._seconds: Array = np.empty(0)
        self._values: Array = np.empty((0, len(settings.channels) + labels))
        #: The last released group's step to the next group in seconds, and its number of rows. `_space` needs them.
        self._previous = math.inf, 1
        self.counts = Counter[str]()

    def feed(self, seconds: Array, values: Array) -> list[Rows]:
        """Add rows with `seconds` [n] and `values` [n, channels + labels], and return those that are now final.

        The list has one item that `are_last` for each restart of the clock, and then one more. An item may have no
        rows.

        Raises:
            DataFileInvalid: the clock stands still.
        """
        newest = float(self._seconds[-1]) if len(self._seconds) else -math.inf
        released = []
        begin = 0
        is_rising = len(seconds) > 0 and seconds[0] >= newest and (seconds[1:] >= seconds[:-1]).all()
        if is_rising:  # the usual case needs no loop over the rows
            newest = float(seconds[-1])
        else:
            for row, time in enumerate(seconds.tolist()):
                if time >= newest:
                    newest = time
                elif time >= newest - MAX_DELAY * self._period:
                    self.counts[LATE] += 1
                else:
                    # All rows before the restart are released, and a new sequence begins with this row.
                    self.counts[RESTARTS] += 1
                    self._insert(seconds[begin:row], values[begin:row])
                    released.append(self.finish())
                    newest = time
                    begin = row
        self._insert(seconds[begin:], values[begin:])
        return [*released, self._release(newest - MAX_DELAY * self._period)]

    def finish(self) -> Rows:
        """Return the rows that still wait."""
        rows = self._release(math.inf)
        self._slow.forget()
        return rows

    def _insert(self, seconds: Array, values: Array) -> None:
        """Merge rows into those that wait. Rows with equal times keep the order in which they arrived."""
        seconds = np.concatenate([self._seconds, seconds])
        values = np.concatenate([self._values, values])
        order = np.argsort(seconds, kind="stable")
        most = limits.MAX_ROWS_AT_ONCE
        seconds = seconds[order]
        # Rows wait until the clock has advanced, so without this limit they would fill the memory.
        if (seconds[most:] - seconds[:-most] <= MAX_DELAY * self._period).any():
            raise ClockStandsStill(f"over {most:,} rows have nearly the same time: expected a clock that advances")
        self._seconds = seconds
        self._values = values[order]

    def _release(self, before: float) -> Rows:
        """Return the rows before a time, without copies and evenly spaced.

        Unless the log has ended, the rows of the last two times stay, because `_space` needs the two times after a
        group.
        """
        are_last = before == math.inf
        if self._settings.joins_sensors:
            self._merge_sensors(before)
        # A group is the rows with one time: it begins at `firsts`, and has `sizes` rows. The first `ready` groups are
        # released.
        times, firsts, sizes = np.unique(self._seconds[self._seconds < before], return_index=True, return_counts=True)
        ready = len(times) if are_last else len(times) - 2
        if ready <= 0:
            return Rows(self._seconds[:0], self._values[:0], are_last)
        taken = int(sizes[:ready].sum())
        # `taken` has counted the copies, which leave the buffer, too. A group of copies now shrinks to its first row.
        for at in np.flatnonzero((sizes > 1) & (sizes <= MAX_COPIES)):
            group = self._values[firsts[at] : firsts[at] + sizes[at]]
            if np.array_equal(group[1:], group[:-1], equal_nan=True):
                sizes[at] = 1
        steps = np.diff(times, append=math.inf)
        starts, spacings = self._space(times, steps, sizes)
        sizes = sizes[:ready]
        # For each released row: its group, and its place within that.
        groups = np.repeat(np.arange(ready), sizes)
        places = np.arange(len(groups)) - (sizes.cumsum() - sizes)[groups]
        rows = Rows(starts[groups] + places * spacings[groups], self._values[firsts[groups] + places], are_last)
        self.counts[COPIES] += taken - len(groups)
        self.counts[SHARED] += int(sizes[sizes > 1].sum())
        # A group is coarse if it has enough rows to hide a gap, and covers more than `MAX_TICK` seconds.
        self.counts[COARSE] += int(sizes[(sizes > self._max_gap) & (sizes * spacings[:ready] > MAX_TICK)].sum())
        self._seconds = self._seconds[taken:]
        self._values = self._values[taken:]
        self._previous = steps[ready - 1], sizes[-1]
        self._slow.fill(rows.seconds, rows.values)
        return rows

    def _merge_sensors(self, before: float) -> None:
        """Merge the rows that different sensors have written at the same time, up to a time."""
        end = np.searchsorted(self._seconds, before)
        seconds, values = merge_simultaneous(self._seconds[:end], self._values[:end], len(self._settings.channels))
        self._seconds = np.concatenate([seconds, self._seconds[end:]])
        self._values = np.concatenate([values, self._values[end:]])

    def _space(self, times: Array, steps: Array, sizes: Array) -> tuple[Array, Array]:
        """Return the first time and the spacing of each group of rows that share a time.

        A group usually fills the step to the next time. Next to a gap, only a part of its rows exist, so it takes the
        spacing of the neighbouring group, and is moved up to that group.

        Args:
            times: The time of each group.
            steps: The seconds from each group to the next.
            sizes: The number of rows in each group.
        """
        step_before = np.append(self._previous[0], steps[:-1])
        size_before = np.append(self._previous[1], sizes[:-1])
        step_after = np.append(steps[1:], math.inf)
        size_after = np.append(sizes[1:], 1)
        even_spacing = steps / sizes
        spacing_before = step_before / size_before
        spacing_after = step_after / size_after
        # `pace` is the closer spacing of the two neighbouring groups. A group `is_first` if it follows a gap and runs
        # on into the next group. It `is_sparse` if filling its step would spread its rows much wider than that pace.
        pace = np.minimum(spacing_before, spacing_after)
        joins_next = (size_after > 1) & (steps <= UNUSUAL * step_after)
        is_first = joins_next & (step_before > UNUSUAL * steps)
        is_sparse = (sizes > 1) & (even_spacing > UNUSUAL * pace)
        spacings = np.where(is_first | is_sparse, np.minimum(even_spacing, pace), even_spacing)
        # A spacing that would itself be a gap, such as the infinite one of the last group, is replaced by the task's.
        spacings[spacings > self._max_gap * self._period] = self._period
        # These groups end where the next one begins. All others begin at their own time.
        ends_at_next = is_first | (is_sparse & joins_next & (spacing_after < spacing_before))
        return np.where(ends_at_next, times + steps - sizes * spacings, times), spacings
