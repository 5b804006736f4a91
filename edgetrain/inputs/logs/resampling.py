"""Compute a window's samples from readings at any positions. Position 0 is its first sample, and 1 its second."""

import math
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from edgetrain.common.array_types import Array

#: The samples on each side that the low-pass filter reads.
LOBES: Final = 5
#: Readings that are denser than the samples by at most this share need no filter.
TOLERANCE: Final = 0.1


def resample(positions: Array, values: Array, length: int) -> Array:
    """Return [length, channels] from `values` [n, channels] at rising `positions`.

    Readings at the samples' own positions stay as they are.
    Denser ones pass a Lanczos filter, so that fast vibration does not look slow.
    """
    inside = np.count_nonzero((positions >= 0) & (positions < length))
    # The readings to a sample, rounded up. Without more than one, no filter is needed.
    factor = math.ceil((inside - 1) / length - TOLERANCE)
    if factor <= 1:
        return _interpolate(positions, values, np.arange(length))
    # Interpolate on an even grid that is `factor` times finer, filter that, and keep every `factor`th value.
    fine = _interpolate(positions, values, np.arange(-LOBES * factor, (length - 1 + LOBES) * factor + 1) / factor)
    offsets = np.arange(-LOBES * factor, LOBES * factor + 1) / factor
    weights = np.sinc(offsets) * np.sinc(offsets / LOBES)
    return np.asarray(sliding_window_view(fine, len(weights), axis=0)[::factor] @ (weights / weights.sum()))


def _interpolate(positions: Array, values: Array, wanted: Array) -> Array:
    """Return a cubic Hermite spline at the `wanted` positions. Beyond the first and the last reading it is constant."""
    last = len(positions) - 1
    wanted = np.clip(wanted, positions[0], positions[-1])
    left = np.searchsorted(positions, wanted, side="right") - 1
    if (positions[left] == wanted).all():
        return np.asarray(values[left])
    left = np.minimum(left, last - 1)
    before = np.maximum(np.arange(last + 1) - 1, 0)
    after = np.minimum(np.arange(last + 1) + 1, last)
    # The slope at a reading is that of the line through its two neighbours.
    slopes = (values[after] - values[before]) / (positions[after] - positions[before])[:, None]
    width = (positions[left + 1] - positions[left])[:, None]
    share = (wanted - positions[left])[:, None] / width
    rise = values[left + 1] - values[left]
    # The spline is the straight line between two readings plus a cubic term, which is 0 at both.
    bend = (1 - share) * (slopes[left] * width - rise) - share * (slopes[left + 1] * width - rise)
    return np.asarray(values[left] + share * (rise + (1 - share) * bend))
