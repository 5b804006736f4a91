"""Cut a log with labels into windows, and choose test windows that share no row with training windows."""

import math
from collections import Counter
from collections.abc import Iterator
from itertools import pairwise
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.known_sides import TEST, UNKNOWN
from edgetrain.inputs.logs.cutter import GAPS, SLACK, Grid
from edgetrain.inputs.logs.ordering import Rows, Timeline
from edgetrain.inputs.logs.spec import Windows

TOO_SHORT: Final = "Skipped rows in stretches that give no window"
WITHOUT_NUMBER: Final = "Skipped windows without a label"
#: Consecutive windows that an owner's test set takes or leaves together.
BLOCK: Final = 16


class LabelledWindow(NamedTuple):
    """A window, its labels, and how many of the windows just before it share rows with it."""

    x: Array
    y: Array
    overlaps: int
    #: The first of the log's ordered rows that has a part in it, and the one after the last.
    rows: tuple[int, int]
    #: The side that these rows had with other input settings.
    side: int = UNKNOWN


def cut_labelled(
    settings: Windows, seconds: Array, values: Array, labels: Array, counts: Counter[str], *, are_classes: bool
) -> Iterator[LabelledWindow]:
    """Yield the windows of one log, and add what was irregular to `counts`.

    `labels` [rows, n] are NaN where a row has none. A window lies within one class; for numbers, its label is their mean.
    """
    width, grid = len(settings.channels), Grid(settings, counts)
    timeline = Timeline(settings.rate, settings.max_gap, width + labels.shape[1])
    *ordered, newest = timeline.feed(seconds, np.hstack([values, labels]))
    rest = timeline.finish()
    ordered.append(Rows(np.append(newest.seconds, rest.seconds), np.vstack([newest.values, rest.values]), True))
    counts.update(timeline.counts)
    reach = (settings.length + 2 * grid.margin - 1) / settings.rate
    extent, before = (np.array([-grid.margin, settings.length + grid.margin]) - SLACK) / settings.rate, 0
    for times, cells, _ in ordered:
        is_border = np.diff(times) * settings.rate > settings.max_gap + SLACK
        counts[GAPS] += int(is_border.sum())
        if are_classes:
            is_border |= np.diff(np.nan_to_num(cells[:, width], nan=-1)) != 0
        for begin, end in pairwise([0, *np.flatnonzero(is_border) + 1, len(times)]):
            own, known, starts = times[begin:end], cells[begin:end, width:], list[float]()
            if np.isnan(known).all():
                continue
            for start, x in grid.cut(Rows(own, cells[begin:end, :width], True)):
                bounds = start + (np.array([0, settings.length]) - SLACK) / settings.rate
                inside = known[slice(*np.searchsorted(own, bounds))]
                if np.isnan(inside).all(0).any():
                    counts[WITHOUT_NUMBER] += 1
                    continue
                starts = [*(earlier for earlier in starts if start - earlier < reach), start]
                first, after = (before + begin + np.searchsorted(own, start + extent)).tolist()
                y = inside[0] if are_classes else np.nanmean(inside, 0)
                yield LabelledWindow(x, y, len(starts) - 1, (first, after))
            if not starts:
                counts[TOO_SHORT] += len(own)
        before += len(times)


def find_overlapping(chosen: Array, overlaps: Array) -> Array:
    """Return which windows share a row with one of the `chosen`, including these."""
    places, before = np.arange(len(chosen)), np.append(0, chosen.cumsum())
    firsts = places - overlaps
    return np.asarray(before[np.searchsorted(firsts, places, side="right")] > before[firsts])


def choose_last(classes: Array, overlaps: Array, share: float, earlier: Array) -> Array:
    """Return which windows are test windows: the last `share` of each class, if that leaves it a window to train on.

    Windows keep their `earlier` sides, so only new ones can fill up the share.
    """
    tested = earlier == TEST
    if tested.all():  # the whole client was a test client
        tested, earlier = ~tested, np.full_like(earlier, UNKNOWN)
    is_free = (earlier == UNKNOWN) & ~find_overlapping(earlier < TEST, overlaps)
    for label in np.unique(classes):
        own = np.flatnonzero(classes == label)
        wanted = math.ceil(round(share * len(own), 6)) - int(tested[own].sum())
        candidates = own[is_free[own] & (own - overlaps[own] > own[0])]
        tested[candidates[::-1][: max(wanted, 0)]] = True
    return np.asarray(tested)


def find_block_starts(overlaps: Array) -> Array:
    """Return the position of the first window of each window's block. Blocks stay as they are while logs grow."""
    places = np.arange(len(overlaps))
    return np.asarray(places - (places - np.maximum.accumulate(np.where(overlaps == 0, places, 0))) % BLOCK)
