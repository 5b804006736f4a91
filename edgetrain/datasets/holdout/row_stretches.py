"""Cut ordered examples into stretches that are about independent of each other (ADR 61).

A *run* is consecutive examples with the same label, and a *break* is a jump of the inputs, as between two recordings.
A stretch ends where the label changes, or in a run that is too long to have one side, preferably at a break. All arrays
have the examples in the order of time, and a *start* is the position of a stretch's first example.

Here the stretches are cut first, and the test is made of whole ones. For frames and windows, `stretches.py` chooses the
test first, and cuts it afterwards.
"""

from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.neighbours import ALIKE, find_overlap, spread_evenly
from edgetrain.datasets.holdout.sources import Sources
from edgetrain.datasets.holdout.stretches import mark_changes
from edgetrain.tasks.example_identity import Mask, hash_rows

#: Examples are independent at the distance from which they differ by this fraction of what any two do.
INDEPENDENT: Final = 0.85
#: A break exceeds the usual jump by this many median deviations.
MIN_DEVIATIONS: Final = 6
#: A run that has to be cut gives at least this many stretches.
MIN_PIECES: Final = 5
#: Bounds on the time: the inputs and the examples that are compared, and the stretches of one client.
MAX_COLUMNS: Final = 32
MAX_PAIRS: Final = 2_000
MAX_STRETCHES: Final = 2_000


def cut_stretches(x: Array, labels: Array, max_runs: Array, max_length: int, *, are_classes: bool) -> Array:
    """Return the starts of the stretches.

    Args:
        x: the inputs.
        labels: a number for each example, which is its class if they `are_classes`.
        max_runs: for each example, the longest run of its label that stays whole.
        max_length: stretches are joined up to this length, even if they then still depend on each other.
        are_classes: numbers change with nearly every example, so their stretches end at breaks if there are any.
    """
    jumps, reach = _measure_jumps(x, labels if are_classes else np.zeros(len(x), np.int64))
    of_labels = _measure_reach(labels[:, None].astype(np.float64), are_classes=are_classes)
    length = max(1, min(2 * (min(reach, of_labels) if are_classes else max(reach, of_labels)), max_length))
    length = max(length, len(x) // MAX_STRETCHES)
    usual = np.median(jumps)
    is_break = jumps > max((1 + usual) / 2, usual + MIN_DEVIATIONS * np.median(np.abs(jumps - usual)))
    changes = mark_changes(labels)
    may_start = changes.copy() if are_classes else np.arange(len(x)) == 0
    for further in (is_break & (are_classes | changes), changes):
        may_start |= further & (_measure_runs(may_start) > max_runs)
    runs = _measure_runs(may_start)
    steps = np.clip(runs // MIN_PIECES, 1, length)
    since_start = np.arange(len(x)) - np.flatnonzero(may_start)[may_start.cumsum() - 1]
    may_start |= (runs > max_runs) & (since_start % steps == 0)
    return _join_short(np.flatnonzero(may_start), jumps, length)


def name_by_first_rows(firsts: Array) -> Sources:
    """Return the keys of stretches from the inputs of their first examples, so that they stay as a log grows."""
    keys = hash_rows(firsts)
    order = np.argsort(keys, kind="stable")
    # Stretches that begin with equal inputs are numbered.
    keys[order] += (np.arange(len(keys)) - np.searchsorted(keys[order], keys[order])).astype(np.uint64)
    return ~keys.view(np.int64)


def mark_last_stretches(starts: Array, count: int, share: float) -> Mask:
    """Return which of `count` examples are in the last stretches that come nearest to a share of them.

    That is none if the last stretch has most of the examples.
    """
    sizes = count - starts[1:]
    sizes = sizes[sizes <= max(1 / 2, (1 + share) / 2) * count]
    if not len(sizes) or not share:
        return np.zeros(count, np.bool_)
    return np.asarray(np.arange(count) >= count - sizes[np.abs(np.log(sizes / (share * count))).argmin()])


def _measure_jumps(x: Array, classes: Array) -> tuple[Array, int]:
    """Return how much each example differs from the one before, with 1 for unrelated ones, and the inputs' reach."""
    if (overlap := find_overlap(x)) is not None:
        rows, hop = overlap
        shared = min(MAX_COLUMNS, rows.shape[1] - hop)
        is_new = (rows[:-1, hop : hop + shared] != rows[1:, :shared]).any(1)
        return np.append(0.0, is_new), -(-rows.shape[1] // hop)
    rows = x.reshape(len(x), -1)
    values = np.array(rows[:, spread_evenly(rows.shape[1], MAX_COLUMNS)], np.float32, order="F")
    values[~np.isfinite(values)] = 0
    # What a class has in common lasts as long as its run, and makes no example depend on another.
    sizes = np.maximum(np.bincount(classes), 1)
    for column in values.T if classes.any() else ():
        column -= (np.bincount(classes, column) / sizes).astype(np.float32)[classes]
    apart = _compare(values, None)
    is_alike = _compare(values, 1) < ALIKE * apart
    if not is_alike.any():
        return np.zeros(len(x)), 1
    columns = values.T[is_alike] / apart[is_alike, None].astype(np.float32)
    return np.append(0.0, np.abs(np.diff(columns)).mean(0)), _measure_reach(columns.T)


def _measure_reach(values: Array, *, are_classes: bool = False) -> int:
    """Return the distance from which rows of `values` [rows, columns] are independent, as a power of two."""
    apart = _compare(values, None, are_classes=are_classes).sum()
    reach = 1
    while 2 * reach < len(values) and _compare(values, reach, are_classes=are_classes).sum() < INDEPENDENT * apart:
        reach *= 2
    return reach


def _compare(values: Array, distance: int | None, *, are_classes: bool = False) -> Array:
    """Return each column's mean difference between rows at this distance, or between any two."""
    rng = np.random.default_rng(0)
    firsts = rng.integers(len(values) - (distance or 0), size=MAX_PAIRS)
    seconds = rng.integers(len(values), size=MAX_PAIRS) if distance is None else firsts + distance
    differences = np.abs(values[firsts] - values[seconds])
    return np.asarray((differences > 0 if are_classes else differences).mean(0, np.float64))


def _measure_runs(is_start: Mask) -> Array:
    """Return for each example the distance between the starts before and after it."""
    sizes = np.diff(np.flatnonzero(is_start), append=len(is_start))
    return np.repeat(sizes, sizes)


def _join_short(possible: Array, jumps: Array, length: int) -> Array:
    """Choose starts at least `length` apart. Of those up to twice as far, the one with the largest jump is taken."""
    starts = [0]
    while (first := np.searchsorted(possible, starts[-1] + length)) < len(possible):
        near = possible[first : max(first + 1, np.searchsorted(possible, starts[-1] + 2 * length))]
        starts.append(int(near[jumps[near].argmax()]))
    return np.array(starts)
