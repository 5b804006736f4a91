"""Compute the evenly spaced samples of a log's window from readings at any times.

A *reading* is a row of the log, and a *sample* is a step of the model's input. `cutter.py` calls `resample` for each
window, with the readings in it and around it. It gives their times as *positions*, counted in samples: 0 is the
window's first sample, and 1 its second.

`web/src/recordings/log_resampling.ts` does the same in a browser, so the two have to change together.
"""

import math
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from edgetrain.common.array_types import Array

#: The low-pass filter reads this many samples on each side, so the caller should also pass the readings there.
LOBES: Final = 5
#: Readings that are denser than the samples by at most this fraction need no filter.
TOLERANCE: Final = 0.1


def resample(positions: Array, values: Array, length: int) -> Array:
    """Return the samples [length, channels] from the readings `values` [n, channels] at strictly rising `positions`.

    Readings that are about as dense as the samples, or sparser, are only interpolated, so one at a sample's own
    position keeps its value. Denser ones also pass a Lanczos low-pass filter, so that a fast vibration does not look
    like a slow one (aliasing).
    """
    inside = np.count_nonzero((positions >= 0) & (positions < length))
    # `factor` is the number of readings for each sample, rounded up. If it is at most 1, no filter is needed.
    factor = math.ceil((inside - 1) / length - TOLERANCE)
    if factor <= 1:
        return _interpolate(positions, values, np.arange(length))
    # Interpolate on an even grid that is `factor` times finer, filter that, and keep every `factor`th value.
    fine = _interpolate(positions, values, np.arange(-LOBES * factor, (length - 1 + LOBES) * factor + 1) / factor)
    # The weights are the Lanczos kernel. They are divided by their sum, so that a constant signal keeps its value.
    offsets = np.arange(-LOBES * factor, LOBES * factor + 1) / factor
    weights = np.sinc(offsets) * np.sinc(offsets / LOBES)
    return np.asarray(sliding_window_view(fine, len(weights), axis=0)[::factor] @ (weights / weights.sum()))


def _interpolate(positions: Array, values: Array, wanted: Array) -> Array:
    """Return a cubic Hermite spline at the `wanted` positions. Beyond the first and the last reading it is constant."""
    last = len(positions) - 1
    wanted = np.clip(wanted, positions[0], positions[-1])
    # `left` has, for each wanted position, the index of the last reading at or before it.
    left = np.searchsorted(positions, wanted, side="right") - 1
    if (positions[left] == wanted).all():
        return np.asarray(values[left])
    # The last reading begins no interval, so its position counts as the end of the interval before it.
    left = np.minimum(left, last - 1)
    before = np.maximum(np.arange(last + 1) - 1, 0)
    after = np.minimum(np.arange(last + 1) + 1, last)
    # The slope at a reading is that of the line through its two neighbours. At both ends, the reading itself replaces
    # the missing one.
    slopes = (values[after] - values[before]) / (positions[after] - positions[before])[:, None]
    # For the interval around each wanted position: its length, the fraction of it that comes before the position, and
    # the change of the values over it.
    width = (positions[left + 1] - positions[left])[:, None]
    share = (wanted - positions[left])[:, None] / width
    rise = values[left + 1] - values[left]
    # The spline is the straight line between two readings plus a cubic term, which is 0 at both.
    bend = (1 - share) * (slopes[left] * width - rise) - share * (slopes[left + 1] * width - rise)
    return np.asarray(values[left] + share * (rise + (1 - share) * bend))
