"""Find the order in which a client's rows resemble their neighbours: that of their clock, or of their files (ADR 61).

A table may have several series, such as shops, whose rows share their times. One series then stands for all, and a
stretch has every row of its times.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.neighbours import are_ordered, is_sorted_in_groups, spread_evenly
from edgetrain.datasets.holdout.row_stretches import MAX_PAIRS
from edgetrain.tasks.example_identity import hash_rows


@dataclass(frozen=True)
class Timeline:
    """A client's rows in the order of time.

    Attributes:
        order: the rows from the oldest to the latest, unless that is their own order.
        ticks: if there are several series, the position in that order of each time's first row.
        is_ordered: whether neighbours resemble each other.
    """

    order: Array | None = None
    ticks: Array | None = None
    is_ordered: bool = False

    @property
    def series(self) -> Array | None:
        """The rows of one series in the order of time, or None for all rows as they are."""
        if self.ticks is None:
            return self.order
        return self.ticks if self.order is None else self.order[self.ticks]

    def take(self, values: Array) -> Array:
        """Return the `series` of something that each row has."""
        return values if self.series is None else values[self.series]

    def restore(self, values: Array) -> Array:
        """Return something that the rows have in the order of time, in their own order."""
        if self.order is None:
            return values
        restored = np.empty_like(values)
        restored[self.order] = values
        return restored


def find_timeline(x: Array, y: Array, times: Array | None, order: Array | None) -> Timeline:
    """Return the first order in which the rows resemble their neighbours, or else that of their times.

    Args:
        x: the inputs.
        y: the labels.
        times: each row's time, if it has a clock.
        order: the rows sorted by these, unless that is their own order.
    """
    for timeline in () if times is None else _list_by_clock(x, times, order):
        if are_ordered(x, y, timeline.series):
            return replace(timeline, is_ordered=True)
    # A person's visits may be in a row, although their dates are far apart.
    if (times is None or order is not None) and are_ordered(x, y) and not is_sorted_in_groups(y):
        return Timeline(is_ordered=True)
    return Timeline(order)


def _list_by_clock(x: Array, times: Array, order: Array | None) -> Iterator[Timeline]:
    """Yield the possible timelines of rows with times."""
    yield Timeline(order)
    ticks = np.flatnonzero(np.diff(times if order is None else times[order], prepend=np.nan))
    if 2 * len(ticks) > len(times):
        return
    yield Timeline(order, ticks)
    # In a shuffled table, a category's one-hot inputs tell the series apart.
    flat = x.reshape(len(x), -1)
    is_flag = np.isin(flat[spread_evenly(len(x), MAX_PAIRS)], (0, 1)).all(0)
    if is_flag.any() and not np.isnan(times).any():
        series = hash_rows(flat.compress(is_flag, 1))
        different = np.unique(series, return_counts=True)[0]
        # Small ranks are sorted faster than the hashes.
        ranks = different.searchsorted(series).astype(np.min_scalar_type(len(different)))
        yield Timeline(np.lexsort((ranks, times)), ticks)
