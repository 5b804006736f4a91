"""Cut a forecast's windows: one that ends at each reading of the first channel, as soon as that reading arrives.

The splines of `cutter.py` need later rows, and waiting for ten hourly samples would take ten hours. So this cutter
counts back from each reading in steps of `1 / rate`, and takes for each sample the reading at that time, or else the
one before it. No later row affects a window (ADR 81).

Predictions (`reader.py`) and imports (`datasets/logs/forecasts.py`) both use it. The terms, whose settings are in
`Windows`:

- A *row* of a log has a time in seconds, and a value or NaN for each *channel*. A *reading* is a value that is present.
  The first channel is the one that is forecast.
- A *window* is one example: `length` evenly spaced *samples* of each channel. A *step* is the time from one sample to
  the next.
- `NEAR` is just below half a step. A reading that is nearer than this to a sample's time counts as being at that time.
- A *gap* is a time of more than `max_gap` steps between two readings of the first channel. No window spans one.
- A *restart* is a long jump of the clock backwards, after which all earlier readings are forgotten.
- A *dip* is a low reading of a running total that may be a glitch (`dips.py`). Its row is skipped.
- A `Cut` has windows [n, length, channels], with the times at which each starts and ends.
"""

import math
from collections import Counter
from itertools import pairwise
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import SECONDS
from edgetrain.inputs.logs.cutter import FASTER, GAPS, OTHER_RATE, Cut
from edgetrain.inputs.logs.dips import DIPS, DipFinder
from edgetrain.inputs.logs.ordering import MAX_DELAY, RESTARTS
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.timetable import MAX_HOLIDAYS, NEAR

#: A window has an outlier if its range is more than `OUTLYING` times its usual range. That is its range without the
#: fraction `TRIMMED` of its lowest samples, and of its highest.
OUTLYING: Final = 100
TRIMMED: Final = 0.05

#: Remarks for the user, which are keys of `ForecastCutter.counts`. `{}` stands for a channel's name.
NOT_LATER: Final = "Skipped rows that repeat a time or come late"
WITHOUT_READING: Final = "Rows without a value of {}, which give no forecast"
HELD: Final = "Windows in which a missing reading was replaced by the one before it"
ABSENT_DAYS: Final = (
    "Windows in which a day without a reading repeats the one before it "
    "(if nothing was sold or counted on it, add a row with 0)"
)
SPARSE: Final = "Windows that lack half of their readings or more"
OUTLIER: Final = (
    "Windows with a reading far from the others, which can spoil a forecast (if it marks a gap, leave it empty)"
)
ABSENT: Final = "Windows without any reading of {}, which then counts as steady"


def mark_restarts(settings: Windows, seconds: Array, previous: float = np.nan) -> Array:
    """Return for each row whether the clock restarts there. `previous` is the time of the row before the first.

    A jump backwards is not a restart if it is at most `MAX_DELAY` steps, as for a row that comes late. With a calendar,
    it may also be one hour, as at the end of summer time.
    """
    longest = MAX_DELAY / settings.rate
    if settings.has_calendar:
        longest = max(longest, SECONDS["h"])
    return np.asarray(np.diff(seconds, prepend=previous) < -longest)


def mark_new_readings(seconds: Array, values: Array, newest: float = -np.inf) -> Array:
    """Return which rows of one channel have a value, and are later than `newest` and all earlier rows with a value."""
    times = np.where(np.isnan(values), -np.inf, seconds)
    return np.asarray(times > np.maximum.accumulate(np.append(newest, times))[:-1])


def find_readings(times: Array, wanted: Array, step: float, last: Array | int) -> Array:
    """Return for each wanted time the position in `times` of the reading that its sample uses.

    That is the nearest reading if it is within `NEAR` steps, and otherwise the last one before the wanted time. `times`
    must rise, and begin before all wanted times. Readings after the position `last` are ignored; for `wanted` [windows,
    length], `last` may be [windows, 1].
    """
    before = np.minimum(np.searchsorted(times, wanted, side="right") - 1, last)
    after = np.minimum(before + 1, last)
    is_nearer = times[after] - wanted < np.minimum(wanted - times[before], NEAR * step)
    return np.where(is_nearer, after, before)


def _count_with_outliers(samples: Array) -> int:
    """Return how many of the windows [n, length] have an outlier.

    A window that is flat apart from its peaks, as one of rain mostly is, does not count.
    """
    ordered = np.sort(samples)
    trimmed = math.ceil(TRIMMED * samples.shape[1])
    usual = ordered[:, -1 - trimmed] - ordered[:, trimmed]
    return int(((usual > 0) & (ordered[:, -1] - ordered[:, 0] > OUTLYING * usual)).sum())


def _mark_counts(samples: Array) -> Array:
    """Return which of the windows [n, length] may be counts that sometimes reach 0.

    These have whole numbers, of which the lowest is at most about half the highest.
    """
    lowest = samples.min(1)
    return np.asarray((samples % 1 == 0).all(1) & (lowest >= 0) & (2 * lowest <= samples.max(1) + 1))


class _History:
    """The recent readings of one channel.

    The first entry is a zero from infinitely long ago, so that every time has a reading before it.
    """

    def __init__(self) -> None:
        self.times: Array = np.array([-np.inf])
        self.values: Array = np.zeros(1)

    def add(self, seconds: Array, values: Array) -> Array:
        """Add the new readings among these rows, and return for each row the position of the last that it may use.

        That reading has arrived with the row or before it, and does not have a later time.
        """
        is_new = mark_new_readings(seconds, values, self.times[-1])
        arrived = len(self.times) - 1 + is_new.cumsum()
        self.times = np.append(self.times, seconds[is_new])
        self.values = np.append(self.values, values[is_new])
        return np.asarray(np.minimum(arrived, np.searchsorted(self.times, seconds, side="right") - 1))

    def forget_before(self, time: float) -> None:
        """Drop the readings before a time, except the last of them."""
        old = slice(1, max(1, int(np.searchsorted(self.times, time)) - 1))
        self.times = np.delete(self.times, old)
        self.values = np.delete(self.values, old)


class ForecastCutter:
    """Cuts the windows of a forecast from a log's rows, which may arrive in pieces. It is used like `WindowCutter`.

    A window's start and end are the times of its first and its last sample. `counts` says how often each remark has
    applied.
    """

    def __init__(self, settings: Windows) -> None:
        self._settings = settings
        self._step = 1 / settings.rate
        # The seconds from a window's last sample to each of its samples, [length]. They rise to 0.
        self._offsets = np.arange(1 - settings.length, 1) * self._step
        self.counts = Counter[str]()
        self._begin_anew()

    def _begin_anew(self) -> None:
        """Forget all readings. The `counts` stay."""
        # There is a history for each channel, and a last one for the calendar's channel, if the task has it.
        self._histories = [_History() for _ in range(self._settings.shape[1])]
        self._dips = DipFinder()
        # The time of the last row that was fed.
        self._previous = np.nan

    def adopt_readings(self, earlier: Self) -> None:
        """Take over the readings of an `earlier` cutter with other settings, for the channels that both have.

        A stream whose settings change then need not wait for a whole window of new rows.
        """
        if earlier._settings.working_days != self._settings.working_days:  # their times are on other axes
            return
        known = dict(zip(earlier._settings.channels, earlier._histories, strict=False))
        for at, name in enumerate(self._settings.channels):
            self._histories[at] = known.get(name, self._histories[at])
        if self._settings.has_calendar and earlier._settings.has_calendar:
            self._histories[-1] = earlier._histories[-1]
        if self._settings.channels[0] == earlier._settings.channels[0]:
            self._dips = earlier._dips
        self._previous = earlier._previous

    def feed(self, seconds: Array, values: Array, is_wanted: Array | None = None) -> Cut:
        """Add rows, and return the windows that end at them.

        `seconds` [n] are finite, and `values` [n, channels] have NaN for missing readings. With a calendar, its channel
        is the last one of `values`. If `is_wanted` [n] is given, only the rows that it marks end a window, but the
        readings of all rows are used.
        """
        if is_wanted is None:
            is_wanted = np.ones(len(seconds), np.bool_)
        is_restart = mark_restarts(self._settings, seconds, self._previous)
        # The empty cut lets `Cut.join` work if no row gives a window.
        cuts = [Cut.collect(self._settings, ())]
        # Each piece runs from one restart to the next.
        for begin, end in pairwise(sorted({0, *np.flatnonzero(is_restart).tolist(), len(seconds)})):
            if is_restart[begin]:
                self.counts[RESTARTS] += 1
                self._begin_anew()
            rows = np.arange(begin, end)
            if self._settings.is_total:
                is_dip = self._dips.mark(values[rows, 0])
                self.counts[DIPS] += int(is_dip.sum())
                rows = rows[~is_dip]
            if len(rows):
                cuts.append(self._cut(seconds[rows], values[rows], is_wanted[rows]))
            self._previous = seconds[end - 1]
        return Cut.join(cuts)

    def finish(self) -> Cut:
        """End the log, so that further rows begin anew. The result is empty, because no window waits for later rows."""
        self._begin_anew()
        return Cut.collect(self._settings, ())

    def _cut(self, seconds: Array, values: Array, is_wanted: Array) -> Cut:
        """Add rows between which the clock does not restart, and return their windows."""
        series = self._histories[0]
        is_new = mark_new_readings(seconds, values[:, 0], series.times[-1])
        self._count_rows(seconds, values[:, 0], is_new)
        # For each channel, [rows]: the position in its history of the last reading that each row may use.
        lasts = [history.add(seconds, column) for history, column in zip(self._histories, values.T, strict=True)]

        # `rows` are those that end a window. `wanted` [windows, length] has the times of the samples, and `places` the
        # position of each one's reading in the history of the first channel.
        rows = np.flatnonzero(is_new & is_wanted)
        wanted = seconds[rows, None] + self._offsets
        places = find_readings(series.times, wanted, self._step, lasts[0][rows, None])
        # A sample's age is the number of steps since the reading that it repeats.
        ages = (wanted - series.times[places]) / self._step
        # Between two readings that are `max_gap` steps apart, the oldest sample has the age `max_gap - 1`. A sample
        # before the log's first reading has an infinite age.
        is_whole = (ages < self._settings.max_gap - 1 + NEAR).all(1)
        rows, wanted, places, ages = (one[is_whole] for one in (rows, wanted, places, ages))
        self._count_windows(places, ages)

        x = np.empty((len(rows), *self._settings.shape), np.float32)
        x[..., 0] = series.values[places]
        for channel in range(1, len(lasts)):
            x[..., channel] = self._sample_channel(channel, wanted, lasts[channel][rows, None])
        # This bounds the memory. Readings are kept for twice the length of a window.
        for history in self._histories:
            history.forget_before(seconds[-1] - 2 * self._settings.length * self._step)
        return Cut(x, wanted[:, 0], seconds[rows])

    def _sample_channel(self, channel: int, wanted: Array, last: Array) -> Array:
        """Return the samples [windows, length] of a channel other than the first, at the `wanted` times.

        Samples before the channel's first reading in a window repeat that reading.
        """
        history = self._histories[channel]
        # `first` and `last` [windows, 1] are the positions of the first reading in each window, and of the last that it
        # may use.
        first = np.searchsorted(history.times, wanted[:, :1] - NEAR * self._step)
        places = np.maximum(find_readings(history.times, wanted, self._step, last), first)
        is_absent = first > last
        # The calendar's channel has no name in `channels`, and gets no remark.
        if is_absent.any() and channel < len(self._settings.channels):
            self.counts[ABSENT.format(self._settings.channels[channel])] += int(is_absent.sum())
        # A window without any reading gets entry 0 of the history, which is 0.
        return np.asarray(history.values[np.where(is_absent, 0, places)])

    def _count_rows(self, seconds: Array, readings: Array, is_new: Array) -> None:
        """Count the rows that are skipped and the long gaps, before the rows are added."""
        settings = self._settings
        is_missing = np.isnan(readings)
        self.counts[NOT_LATER] += int((~is_new & ~is_missing).sum())
        # If several sensors make the log, it is normal that a row lacks the first channel.
        if not settings.joins_sensors:
            self.counts[WITHOUT_READING.format(settings.channels[0])] += int(is_missing.sum())
        # The step from the history's placeholder to the log's first reading is infinite, and is not a gap.
        steps = np.diff(seconds[is_new], prepend=self._histories[0].times[-1]) / self._step
        self.counts[GAPS] += int((np.isfinite(steps) & (steps >= settings.max_gap + NEAR)).sum())

    def _count_windows(self, places: Array, ages: Array) -> None:
        """Count the windows with too few, too many or outlying readings.

        `places` and `ages` [n, length] are the position and the age of the reading that each sample uses.
        """
        settings = self._settings
        length = settings.length
        samples = self._histories[0].values[places]
        # For each window, the number of samples that repeat an earlier reading because they lack their own.
        held = (ages >= NEAR).sum(1)
        self.counts[OUTLIER] += _count_with_outliers(samples)
        # Daily counts, such as sales, often have no row for a day with 0. Repeating the day before is then wrong, so
        # these windows get a remark of their own.
        may_lack_zeros = np.zeros(len(samples), np.bool_)
        if settings.steps == "days" and settings.calendar.size == 1 and not settings.is_total:
            may_lack_zeros = (held > 0) & _mark_counts(samples)
        self.counts[ABSENT_DAYS] += int(may_lack_zeros.sum())
        # Among working days, a few days without a reading are probably holidays, and get no remark.
        holidays = MAX_HOLIDAYS if settings.working_days else 0
        self.counts[HELD] += int(((ages >= holidays + NEAR).any(1) & ~may_lack_zeros).sum())
        self.counts[SPARSE] += int((held >= length // 2).sum())
        # A window that spans clearly more readings than it has samples comes from a log with a higher rate.
        self.counts[FASTER] += int((places[:, -1] - places[:, 0] > length * OTHER_RATE).sum())
