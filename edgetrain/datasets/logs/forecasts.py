"""Make a forecast's examples from logs without labels, and choose the latest ones for the test.

A *log* has the readings of one or more *channels* over time, and channel 0 is the one that is forecast. An example is a
*window* of past readings, and its label is a later reading of that channel. `Windows` has the settings: a *step* is
`1 / rate` seconds, the label is `ahead` steps after the window's end, and a window is made every `hop` steps. With
`is_total`, channel 0 is a running total, such as a meter's.
"""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.logs.dips import DipFinder
from edgetrain.inputs.logs.forecast_cutter import ForecastCutter, mark_new_readings, mark_restarts
from edgetrain.inputs.logs.ordering import RESTARTS
from edgetrain.inputs.logs.reader import BATCH_NUMBERS
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.timetable import NEAR, find_rows, skips_holidays

#: Files of one series may overlap by this many readings that differ, as when an export ends with an incomplete one.
MAX_CONFLICTS: Final = 2


class Series(NamedTuple):
    """The ordered rows of a log: `seconds` [n], and `values` [n, channels]."""

    seconds: Array
    values: Array


def join_series(parts: Sequence[Series]) -> Series | None:
    """Return logs with dates as one, or None if they have different readings for the same period, as two meters do."""
    first, *others = sorted(parts, key=lambda part: part.seconds[0])
    joined = [first]
    latest = first
    for part in others:
        # Only rows after the end of the logs so far are added. The others are compared, in the channel that is
        # forecast, with the row at or after their time. A missing reading is NaN, and so never counts as a conflict.
        is_later = part.seconds > latest.seconds[-1]
        places = np.minimum(np.searchsorted(latest.seconds, part.seconds[~is_later]), len(latest.seconds) - 1)
        if (np.abs(latest.values[places, 0] - part.values[~is_later, 0]) > 0).sum() > MAX_CONFLICTS:
            return None
        if is_later.any():
            joined.append(Series(part.seconds[is_later], part.values[is_later]))
            latest = part
    return Series(*map(np.concatenate, zip(*joined, strict=True)))


def cut_examples(settings: Windows, series: Series, counts: Counter[str]) -> Iterator[tuple[Array, Array, Array]]:
    """Yield batches of windows, each with their labels [n, 1] and the seconds at which they end.

    The windows are [n, length, channels]. No window or label reaches across a restart of the clock. `counts` gets the
    number of irregular rows for each remark that the user will see, such as `RESTARTS`.
    """
    restarts = np.flatnonzero(mark_restarts(settings, series.seconds))
    counts[RESTARTS] += len(restarts)
    # The rows that are fed at a time, so that their windows have about `BATCH_NUMBERS` numbers.
    size = settings.hop * (BATCH_NUMBERS // math.prod(settings.shape) + 1)
    for begin, end in pairwise([0, *restarts.tolist(), len(series.seconds)]):
        seconds = series.seconds[begin:end]
        values = series.values[begin:end]
        rows, labels = _find_labels(settings, seconds, values[:, 0])
        ends = seconds[rows]
        is_wanted = np.zeros(len(seconds), np.bool_)
        is_wanted[rows] = True
        # The cutter keeps the earlier rows between calls of `feed`, and returns the windows that end at wanted rows. It
        # may return fewer, so each window's label is looked up by its end.
        cutter = ForecastCutter(settings)
        for first in range(0, len(seconds), size):
            piece = slice(first, first + size)
            if len(cut := cutter.feed(seconds[piece], values[piece], is_wanted[piece])):
                yield cut.x, labels[np.searchsorted(ends, cut.ends), None], cut.ends
        counts.update(cutter.counts)


def _find_labels(settings: Windows, seconds: Array, readings: Array) -> tuple[Array, Array]:
    """Return the rows at which windows end, and each one's label: the reading `settings.ahead` steps later.

    Time is divided into periods of `settings.hop` steps, and each period gets its first row for which that reading
    exists. A label is never interpolated to fill a gap.
    """
    step = 1 / settings.rate
    if settings.is_total:
        # A dip is a low reading that is not a reset, as when a meter writes a zero. It must not become a label.
        readings = np.where(DipFinder().mark(readings), np.nan, readings)
    rows = np.flatnonzero(mark_new_readings(seconds, readings))
    times = seconds[rows]
    wanted = times + settings.ahead * step
    # For each reading, the position among `times` of the one that is its label, or -1 if there is none. With
    # `or_later`, a forecast for a working day without a row, such as a holiday, applies to the next row.
    later = find_rows(times, wanted, step, or_later=skips_holidays(settings.calendar, settings.ahead))
    labelled = np.flatnonzero(later >= 0)
    # The number of the hop in which each row lies. `NEAR`, nearly half a step, counts a slightly early row as on time.
    # `times[:1]` is the first time, in a form that also works if there are no rows.
    hops = ((times[labelled] - times[:1]) / step + NEAR) // settings.hop
    chosen = labelled[np.diff(hops, prepend=-1) > 0]
    return rows[chosen], readings[rows[later[chosen]]]


def split_by_time(settings: Windows, ends: Array, share: float) -> tuple[Array, Array]:
    """Return the masks of the training and of the test windows. The test set is the latest `share` by their `ends`.

    Earlier windows whose label lies after the end of the first test window are in neither, so that training sees
    nothing that the test asks the model to forecast.
    """
    # Rounding to 6 digits keeps a float's error from adding a window. At least one window is not tested.
    count = min(math.ceil(round(share * len(ends), 6)), len(ends) - 1)
    first = np.sort(ends)[-count] if count else np.inf
    trained = ends + (settings.ahead - NEAR) / settings.rate < first
    if not trained.any():  # too few for a test, so all train
        return np.ones_like(trained), np.zeros_like(trained)
    return trained, ends >= first
