"""Cut a log with labels into windows, and choose test windows that share no row with training windows.

A log is divided into *stretches* at each gap in time and each change of class, and no window reaches across two of
them. Rows arrive in pieces, so a stretch keeps only those that later windows still need.

Neighbouring windows overlap, so a random test set would test on rows that were trained on. Test windows are therefore
chosen in runs, and `find_overlapping` finds the neighbours that have to be dropped (ADR 81).

`Windows` gives `length`, `hop` and `max_gap` in *samples*, of which there are `rate` in a second. `SLACK` is a
tolerance of half a sample. A `Grid` resamples rows into windows, and needs `margin` samples on each side of a window
for that. A window's *side* is the set that it belongs to: training, validation or test.
"""

import math
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from itertools import chain, islice, pairwise
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.known_sides import TEST, UNKNOWN
from edgetrain.inputs.logs.cutter import GAPS, SLACK, Grid, Window
from edgetrain.inputs.logs.ordering import Rows, Timeline
from edgetrain.inputs.logs.reader import BATCH_NUMBERS
from edgetrain.inputs.logs.spec import Windows

TOO_SHORT: Final = "Skipped rows in stretches that give no window"
WITHOUT_NUMBER: Final = "Skipped windows without a label"
#: Consecutive windows that an owner's test set takes or leaves together.
BLOCK: Final = 16


class LabelledWindows(NamedTuple):
    """Windows, their labels, and for each how many of the windows just before it share rows with it."""

    #: [windows, *settings.shape]
    x: Array
    #: [windows, n], with the n columns of the rows' labels.
    y: Array
    overlaps: Array
    #: [windows, 2]: the first of the log's ordered rows that has a part in each, and the one after the last.
    rows: Array


def cut_labelled(
    settings: Windows, pieces: Iterable[tuple[Array, Array, Array]], counts: Counter[str], *, are_classes: bool
) -> Iterator[LabelledWindows]:
    """Yield the windows of one log in batches.

    Args:
        settings: How windows are cut.
        pieces: The log's rows: seconds, values, and labels [rows, n], which are NaN where a row has none.
        counts: Receives the numbers of irregular rows and windows, by remark.
        are_classes: If so, a window lies within one class. Otherwise its label is the last of its numbers or their
            mean, as `settings.label_at` says.
    """
    width = len(settings.channels)
    cut_counts = Counter[str]()
    stretch = _Stretch(settings, 0, cut_counts, are_classes=are_classes)
    earlier_rows = 0
    last_time = np.nan
    # The class -1 stands for rows without a label. A `last_time` of NaN makes the next row begin a stretch: at the
    # start, and after rows that later ones do not continue (`are_last`).
    last_class = -1.0
    for times, cells, are_last in _order_pieces(settings, pieces, counts):
        if len(times):
            # `is_first` marks the rows that begin a stretch. `cells` is [rows, channels + labels].
            is_first = np.diff(times, prepend=last_time) * settings.rate > settings.max_gap + SLACK
            cut_counts[GAPS] += int(is_first.sum())
            if are_classes:
                classes = np.nan_to_num(cells[:, width], nan=-1)
                is_first |= np.diff(classes, prepend=last_class) != 0
                last_class = classes[-1]
            is_first[0] |= np.isnan(last_time)
            for begin, end in pairwise(sorted({0, *np.flatnonzero(is_first).tolist(), len(times)})):
                if is_first[begin]:
                    yield from stretch.close()
                    stretch = _Stretch(settings, earlier_rows + begin, cut_counts, are_classes=are_classes)
                yield from stretch.add(times[begin:end], cells[begin:end, :width], cells[begin:end, width:])
            earlier_rows += len(times)
            last_time = times[-1]
        if are_last:
            last_time = np.nan
    yield from stretch.close()
    counts.update(cut_counts)


def _order_pieces(
    settings: Windows, pieces: Iterable[tuple[Array, Array, Array]], counts: Counter[str]
) -> Iterator[Rows]:
    """Yield the rows in rising order, with their labels after their values."""
    timeline = None
    for seconds, values, labels in pieces:
        timeline = timeline or Timeline(settings, labels.shape[1])
        yield from timeline.feed(seconds, np.hstack([values, labels]))
    if timeline is not None:
        yield timeline.finish()
        counts.update(timeline.counts)


class _Stretch:
    """Cuts rows that have no gap in time, and no change of class. The first is the log's row `first_row`."""

    def __init__(self, settings: Windows, first_row: int, counts: Counter[str], *, are_classes: bool) -> None:
        self._settings = settings
        self._are_classes = are_classes
        self._log_counts = counts
        self._counts = Counter[str]()
        self._grid = Grid(settings, self._counts)
        # The seconds from a window's start to both ends of the rows that it is interpolated from.
        self._extent = (np.array([-self._grid.margin, settings.length + self._grid.margin]) - SLACK) / settings.rate
        #: The rows that further windows may need, and the position of the first in the log.
        self._times: Array = np.empty(0)
        self._labels: Array = np.empty(0)
        self._first_row = first_row
        self._rows = 0
        self._has_labels = False
        #: The windows in which further rows may still have a part,
        #: and the starts of those that the next one may overlap.
        self._waiting: list[Window] = []
        self._starts = deque[float]()

    def add(self, times: Array, values: Array, labels: Array) -> Iterator[LabelledWindows]:
        """Add at least one row, and yield the windows that are complete."""
        self._has_labels |= not np.isnan(labels).all()
        if self._are_classes and not self._has_labels:
            return
        self._times = np.append(self._times, times)
        self._labels = np.concatenate([self._labels, labels]) if self._rows else labels
        self._rows += len(times)
        yield from self._label_until(times[-1], self._grid.cut(Rows(times, values, False)))
        # Rows before the first one that a waiting or future window needs are dropped.
        earliest = min(times[-1], self._grid.next_start, *(start for start, _ in self._waiting))
        passed = int(np.searchsorted(self._times, earliest + self._extent[0]))
        self._times = self._times[passed:]
        self._labels = self._labels[passed:]
        self._first_row += passed

    def close(self) -> Iterator[LabelledWindows]:
        """Yield the last windows. What was irregular counts only if any row has a label."""
        if self._has_labels:
            yield from self._label_until(np.inf, self._grid.close())
            if not self._starts:
                self._counts[TOO_SHORT] += self._rows
            self._log_counts.update(self._counts)

    def _label_until(self, time: float, windows: Iterator[Window]) -> Iterator[LabelledWindows]:
        """Yield the waiting windows and these, as far as no row after this time has a part in them."""
        every = chain(self._waiting, windows)
        self._waiting = []
        # A batch has about `BATCH_NUMBERS` numbers, which bounds the memory, and at least one window.
        while batch := [*islice(every, BATCH_NUMBERS // math.prod(self._settings.shape) + 1)]:
            starts = np.array([start for start, _ in batch])
            ready = int((starts + self._extent[1] <= time).sum())
            self._waiting += batch[ready:]
            if ready and len((found := self._label(starts[:ready], np.array([x for _, x in batch[:ready]]))).x):
                yield found

    def _label(self, starts: Array, x: Array) -> LabelledWindows:
        """Return those of the windows that have labels."""
        settings = self._settings
        # [windows, 2]: the first kept row in each window, and the one after its last. A window without a row is
        # skipped.
        bounds = np.searchsorted(
            self._times, starts[:, None] + (np.array([0, settings.length]) - SLACK) / settings.rate
        )
        is_kept = bounds[:, 0] < bounds[:, 1]
        y = np.repeat(self._labels[:1], len(x), 0)
        if not self._are_classes:  # a stretch has one class, but each window has its own numbers
            for at in range(len(x)):
                inside = self._labels[slice(*bounds[at])]
                is_kept[at] = not np.isnan(inside).all(0).any()
                if is_kept[at]:
                    y[at] = _find_last_numbers(inside) if settings.label_at == "end" else np.nanmean(inside, 0)
        if not is_kept.all():
            self._counts[WITHOUT_NUMBER] += int((~is_kept).sum())
        # Two windows share rows if their starts are closer than this, in seconds. The margins count, because a window
        # is interpolated from rows on both sides of it.
        reach = (settings.length + 2 * self._grid.margin - 1) / settings.rate
        overlaps = []
        for start in starts[is_kept].tolist():
            while self._starts and start - self._starts[0] >= reach:
                self._starts.popleft()
            overlaps.append(len(self._starts))
            self._starts.append(start)
        rows = self._first_row + np.searchsorted(self._times, starts[is_kept, None] + self._extent)
        return LabelledWindows(x[is_kept], y[is_kept], np.array(overlaps, np.int64), rows)


def _find_last_numbers(labels: Array) -> Array:
    """Return the last number in each column of [rows, n]."""
    backwards = labels[::-1]
    # `argmin` finds the first False, which is the first number from the end.
    return np.asarray(backwards[np.isnan(backwards).argmin(0), np.arange(labels.shape[1])])


def share_labels(labels: Array, order: Array, by_sensor: Iterable[Array]) -> None:
    """Fill in the labels of sensors that have none at all: each of their rows gets those of the row before it.

    Args:
        labels: The labels of all rows. They are changed in place.
        order: The positions that sort the rows by time.
        by_sensor: The rows of each sensor.
    """
    has_own = np.ones(len(labels), np.bool_)
    for rows in by_sensor:
        has_own[rows] = not np.isnan(labels[rows]).all()
    if not has_own.all() and len(sources := order[has_own[order]]):
        # `sources` are the rows with their own labels, by time. The running count picks the latest of them for each
        # row, and rows before the first get the first one's.
        labels[order] = labels[sources[np.maximum(has_own[order].cumsum() - 1, 0)]]


def estimate_windows(settings: Windows, seconds: Array, labels: Array, *, are_classes: bool) -> int:
    """Return about how many windows a log gives at most.

    A class has to last through a window, and a number need not.
    """
    is_labelled = labels[1:] == labels[:-1] if are_classes else True
    steps = np.diff(seconds)
    # Only steps within a stretch count. Their total time, in samples, is divided by the hop.
    counts = is_labelled & (steps > 0) & (steps <= (settings.max_gap + SLACK) / settings.rate)
    return int(steps.sum(where=counts) * settings.rate / settings.hop)


def find_overlapping(chosen: Array, overlaps: Array) -> Array:
    """Return which windows share a row with one of the `chosen`, including these."""
    places = np.arange(len(chosen))
    before = np.append(0, chosen.cumsum())
    # Window i overlaps those from firsts[i] to the last one that reaches back to i. The running count of chosen windows
    # shows whether there is one in that range.
    firsts = places - overlaps
    return np.asarray(before[np.searchsorted(firsts, places, side="right")] > before[firsts])


def choose_last(classes: Array, overlaps: Array, share: float, earlier: Array, end: float = 1) -> Array:
    """Return the mask of the test windows: the last `share` of each class, if that leaves it a window to train on.

    Args:
        classes: The class of each window.
        overlaps: For each window, how many of the windows just before it share rows with it.
        share: The share of each class that tests.
        earlier: Each window's side in earlier imports, or UNKNOWN. It is kept, so only new windows fill up the share.
        end: With a value below 1, the test windows end at that fraction of the class's windows. Those that do not fit
            before it are taken from the last ones.
    """
    tested = earlier == TEST
    if tested.all():  # the whole client was a test client
        tested = ~tested
        earlier = np.full_like(earlier, UNKNOWN)
    # A new window may not be tested if it shares rows with one that has trained or validated before. These two
    # sides have lower numbers than `TEST`.
    is_free = (earlier == UNKNOWN) & ~find_overlapping(earlier < TEST, overlaps)
    for label in np.unique(classes):
        of_class = np.flatnonzero(classes == label)
        # Rounding to 6 digits keeps a float's error from adding a window.
        wanted = math.ceil(round(share * len(of_class), 6)) - int(tested[of_class].sum())
        # No candidate overlaps the class's first window, which is thus left for training.
        candidates = of_class[is_free[of_class] & (of_class - overlaps[of_class] > of_class[0])]
        # The rotation puts the candidates just before `end` last, from where they are taken.
        candidates = np.roll(candidates, -round(end * len(candidates)))
        tested[candidates[::-1][: max(wanted, 0)]] = True
    return np.asarray(tested)


def find_block_starts(overlaps: Array) -> Array:
    """Return the position of the first window of each window's block. Blocks stay as they are while logs grow."""
    places = np.arange(len(overlaps))
    # Blocks are counted from the latest window that overlaps no earlier one, such as the first of a stretch.
    return np.asarray(places - (places - np.maximum.accumulate(np.where(overlaps == 0, places, 0))) % BLOCK)
