"""Align the readings of several sensors in common rows.

Sensors that write their own rows leave the other channels empty, so rows with equal times are merged. A slow sensor has
no reading in most rows, so its latest one is repeated. `ordering.Timeline` does both.

A *log* is a table of readings over time. A *channel* is one of its columns that the model takes as input, and a gap is
NaN. `Windows` has a task's settings for logs. Its `slow_channels` give the seconds for which a reading stays valid.
"""

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.logs.spec import Windows


def merge_simultaneous(seconds: Array, values: Array, channels: int) -> tuple[Array, Array]:
    """Merge rows with equal times into as few rows as their readings need, and return the new seconds and values.

    A time gets as many rows as its fullest channel has readings. Other channels, and the labels, have theirs spread
    evenly over these rows.

    Args:
        seconds: The sorted times [n].
        values: The channels and then the labels [n, width], with NaN for missing ones.
        channels: The number of channels.
    """
    # `times` are the different times, `firsts` the first row of each, and `groups` each row's position in `times`.
    times, firsts, groups = np.unique(seconds, return_index=True, return_inverse=True)
    if len(times) == len(seconds):
        return seconds, values
    is_known = ~np.isnan(values)
    # `readings` [times, width] counts each column's values at each time. A time becomes `sizes` rows, from `starts` on.
    readings = np.add.reduceat(is_known, firsts, dtype=np.int64)
    sizes = np.maximum(readings[:, :channels].max(1), 1)
    starts = sizes.cumsum() - sizes
    merged = np.full((sizes.sum(), values.shape[1]), np.nan)
    for column, counts in enumerate(readings.T):
        rows = np.flatnonzero(is_known[:, column])
        row_groups = groups[rows]
        # `ranks` numbers the column's values within each time, from 0. Of a time's `counts` values, that of rank k goes
        # into the time's row `k * sizes // counts`.
        ranks = np.arange(len(rows)) - (counts.cumsum() - counts)[row_groups]
        merged[starts[row_groups] + ranks * sizes[row_groups] // counts[row_groups], column] = values[rows, column]
    return np.repeat(times, sizes), merged


class SlowReadings:
    """Repeats the latest reading of each slow channel, for as long as the settings allow.

    It does not interpolate, because a stream cannot wait for the next reading (ADR 81).
    """

    def __init__(self, settings: Windows) -> None:
        #: The seconds for which a reading is repeated, by the position of its channel.
        self._max_ages = {settings.channels.index(name): age for name, age in settings.slow_channels.items()}
        #: The time and the value of each channel's latest reading.
        self._latest: dict[int, tuple[float, float]] = {}

    def fill(self, seconds: Array, values: Array) -> None:
        """Fill the gaps of the log's next rows, `values` [n, width], in place. Their times `seconds` [n] rise."""
        for channel, max_age in self._max_ages.items():
            is_known = ~np.isnan(values[:, channel])
            time, value = self._latest.get(channel, (-np.inf, np.nan))
            times = np.append(time, seconds[is_known])
            readings = np.append(value, values[is_known, channel])
            # Entry 0 is the reading from earlier calls, so the number of readings up to a row is the position of its
            # latest.
            latest = is_known.cumsum()
            values[:, channel] = np.where(seconds - times[latest] <= max_age, readings[latest], np.nan)
            self._latest[channel] = times[-1], readings[-1]

    def forget(self) -> None:
        """Forget the latest readings, so that none is repeated after the log's end or a restart of its clock."""
        self._latest.clear()
