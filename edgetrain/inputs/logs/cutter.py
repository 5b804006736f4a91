"""Cut a log into windows while its rows arrive, in constant memory.

Training, files, requests and streams all use this code, so the windows must not depend on the pieces in which the rows
arrive (ADR 81). `ordering.Timeline` first puts the rows in order. `Grid` then gives each row a *position*, which is its
time in samples since the last gap, and resamples each window from the rows near it. A window is cut only when `margin`
further samples have arrived, so that no later row can change it.

Forecasts cannot wait that long, and use `forecast_cutter.py`.

*Samples* are evenly spaced, `rate` in a second, whereas rows may come at any time. A *window* has `length` samples, and
one starts every `hop` samples. A *gap* is a step between two rows of more than `max_gap` samples. These settings are in
`Windows`.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.logs.ordering import Rows, Timeline
from edgetrain.inputs.logs.resampling import LOBES, resample
from edgetrain.inputs.logs.spec import Windows

#: Positions are rounded to this part of a sample, so that the notation of times does not change a window.
RESOLUTION: Final = 256
#: The part of a sample by which a step may exceed `max_gap`, and by which a window may end after the last row.
SLACK: Final = 0.5
#: A log counts as resampled if its rate differs by this factor.
OTHER_RATE: Final = 1.2

GAPS: Final = "Gaps in time, which no window spans"
EMPTY: Final = "Skipped rows in which all channels are missing"
FILLED: Final = "Windows in which missing values were interpolated"
INCOMPLETE: Final = "Skipped windows in which {} is missing for too long"
FASTER: Final = "Windows that were resampled from a higher rate"
SLOWER: Final = "Windows that were resampled from a lower rate, and so lack the fastest changes"

#: The time at which a window starts, and its samples.
Window = tuple[float, Array]


@dataclass(frozen=True)
class Cut:
    """Windows `x` [n, length, channels], with the seconds at which each starts and ends."""

    x: Array
    starts: Array
    ends: Array

    def __len__(self) -> int:
        return len(self.x)

    @classmethod
    def collect(cls, settings: Windows, windows: Iterable[Window]) -> Self:
        """Return single windows as arrays."""
        every = [*windows]
        x = np.array([samples for _, samples in every], np.float32).reshape(-1, *settings.shape)
        starts = np.array([start for start, _ in every], np.float64)
        return cls(x, starts, starts + settings.length / settings.rate)

    @classmethod
    def join(cls, cuts: Sequence[Self]) -> Self:
        """Return the windows of one or more cuts, in their order."""
        return cls(*map(np.concatenate, zip(*((cut.x, cut.starts, cut.ends) for cut in cuts), strict=True)))


class Grid:
    """Cuts rows that are in order into windows.

    The first row after each gap starts a window, and further ones follow every `hop` samples.
    """

    def __init__(self, settings: Windows, counts: Counter[str]) -> None:
        self._settings = settings
        self._counts = counts
        #: The samples on each side of a window whose rows have a part in it.
        self.margin = max(LOBES, settings.max_gap)
        #: The times of the first row since the last gap and of the latest row, and the position of the next window.
        self._origin = 0.0
        self._latest = np.nan
        self._next = 0
        # The positions [n] and the values [n, channels] of the rows that a later window may still need.
        self._positions: Array = np.empty(0)
        self._values: Array = np.empty((0, len(settings.channels)))

    @property
    def next_start(self) -> float:
        """The time at which the next window starts; infinite if a further row will decide that."""
        return self._origin + self._next / self._settings.rate if len(self._positions) else np.inf

    def cut(self, rows: Rows) -> Iterator[Window]:
        """Add rows, and yield the windows that they complete."""
        has_values = ~np.isnan(rows.values).all(1)
        self._counts[EMPTY] += int((~has_values).sum())
        seconds = rows.seconds[has_values]
        values = rows.values[has_values]
        is_gap = np.diff(seconds, prepend=self._latest) * self._settings.rate > self._settings.max_gap + SLACK
        # Handle each stretch between two gaps. A gap closes the last windows of the stretch before it.
        for begin, end in pairwise(sorted({0, *np.flatnonzero(is_gap).tolist(), len(seconds)})):
            if is_gap[begin]:
                self._counts[GAPS] += 1
                yield from self.close()
            self._append(seconds[begin:end], values[begin:end])
            yield from self._cut_until(self._positions[-1] - self.margin)
        if rows.are_last:
            yield from self.close()

    def _append(self, seconds: Array, values: Array) -> None:
        if not len(self._positions):
            self._origin = float(seconds[0])
            self._next = 0
        positions = np.floor((seconds - self._origin) * self._settings.rate * RESOLUTION + 0.5) / RESOLUTION
        # Forget the rows that lie before the margin of the next window.
        kept = self._positions >= self._next - self.margin
        self._positions = np.concatenate([self._positions[kept], positions])
        self._values = np.concatenate([self._values[kept], values])
        self._latest = seconds[-1]

    def close(self) -> Iterator[Window]:
        """Yield the last windows. Further rows begin anew."""
        if len(self._positions):
            yield from self._cut_until(self._positions[-1] + SLACK)
        self._positions = self._positions[:0]
        self._values = self._values[:0]
        self._latest = np.nan

    def _cut_until(self, position: float) -> Iterator[Window]:
        """Yield the windows whose last sample is not after a position."""
        settings = self._settings
        if self._next + settings.length - 1 > position:
            return
        first = float(self._positions[0])
        # Complete rows that lie exactly on the samples need no resampling, and a window is a slice of them.
        are_samples = first.is_integer() and first <= self._next and (np.diff(self._positions) == 1).all()
        are_samples = are_samples and not np.isnan(self._values).any()
        while (last := self._next + settings.length - 1) <= position:
            samples: Array | None
            if are_samples:
                samples = self._values[self._next - int(first) :][: settings.length]
            else:
                near = slice(*np.searchsorted(self._positions, [self._next - self.margin, last + self.margin]))
                samples = self._compute_samples(self._positions[near] - self._next, self._values[near])
            if samples is not None:
                yield self._origin + self._next / settings.rate, samples.astype(np.float32)
            self._next += settings.hop

    def _compute_samples(self, positions: Array, values: Array) -> Array | None:
        """Return a window from the rows near it, or None if a channel has a gap in it.

        `positions` [n] count from the window's first sample, and `values` [n, channels] has NaN for missing readings.
        The window is [length, channels].
        """
        length = self._settings.length
        is_known = ~np.isnan(values)
        is_inside = (positions >= 0) & (positions < length)
        # A part is a set of positions with their values. With missing values, each channel has its own positions.
        if is_known.all():
            parts = [(positions, values)]
        else:
            parts = [(positions[known], values[known, at : at + 1]) for at, known in enumerate(is_known.T)]
            lacking = [at for at, (known_positions, _) in enumerate(parts) if self._has_gap(known_positions)]
            if lacking:
                self._counts[INCOMPLETE.format(self._settings.channels[lacking[0]])] += 1
                return None
            # Where several sensors make a log, empty cells are normal, and get no remark.
            self._counts[FILLED] += not self._settings.joins_sensors and not is_known[is_inside].all()
        readings = int(is_known[is_inside].sum(0).max())
        self._counts[FASTER] += readings > length * OTHER_RATE
        self._counts[SLOWER] += readings < length / OTHER_RATE
        channels = []
        for known_positions, numbers in parts:
            # Rounding can give two rows the same position, but the spline needs rising ones.
            is_new = np.diff(known_positions, prepend=-np.inf) > 0
            channels.append(resample(known_positions[is_new], numbers[is_new], length))
        return np.hstack(channels)

    def _has_gap(self, positions: Array) -> bool:
        """Return whether one channel's readings leave too long a part of the window empty."""
        length = self._settings.length
        # The window's two edges count as readings, so that an empty beginning or end is a step, too.
        steps = np.diff(np.clip(positions, -1, length), prepend=-1, append=length)
        return bool(steps.max() > self._settings.max_gap + SLACK)


class WindowCutter:
    """Cuts rows as a logger writes them. `counts` says how often each irregularity has occurred."""

    def __init__(self, settings: Windows) -> None:
        self._settings = settings
        self._timeline = Timeline(settings)
        self.counts = self._timeline.counts
        self._grid = Grid(settings, self.counts)

    def feed(self, seconds: Array, values: Array) -> Cut:
        """Add rows: finite `seconds` [n], and `values` [n, channels] with NaN for missing ones.

        Return the windows that they complete.

        Raises:
            DataFileInvalid: the clock stands still.
        """
        ordered = self._timeline.feed(seconds, values)
        return Cut.collect(self._settings, (window for rows in ordered for window in self._grid.cut(rows)))

    def finish(self) -> Cut:
        """Return the last windows. Further rows begin anew, as after a gap."""
        return Cut.collect(self._settings, self._grid.cut(self._timeline.finish()))
