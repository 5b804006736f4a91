"""Test a source on its later examples, if it is too long to be tested as a whole (ADR 61).

A source is *long* if the data have too few others: one video, a fixed camera, a single log. It is cut into *stretches*
of time, which take its place as sources.
"""

import math
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.sources import Sources, name_sources
from edgetrain.tasks.example_identity import Mask

#: With fewer sources, all are long.
MIN_SOURCES: Final = 4
#: A source is long if it has more than this fraction of a class.
MAX_OF_A_CLASS: Final = 0.8
#: About this many stretches are tested. More would be too short to be independent, and fewer give a wide interval.
TESTED_STRETCHES: Final = 6
#: If a class has this many runs of consecutive examples, none of them is cut.
MIN_RUNS: Final = 4


def find_long(sources: Array, classes: Array) -> Mask:
    """Return for each example whether its source is long."""
    distinct, places = np.unique(sources, return_inverse=True)
    if len(distinct) < MIN_SOURCES:
        return np.ones(len(sources), np.bool_)
    return find_dominant(places, classes)


def find_dominant(sources: Array, groups: Array) -> Mask:
    """Return for each example whether its source has most examples of any group, such as a class or a client."""
    _, places, totals = np.unique(groups, return_inverse=True, return_counts=True)
    _, pairs, counts = np.unique(
        np.unique(sources, return_inverse=True)[1] * len(totals) + places, return_inverse=True, return_counts=True
    )
    return np.isin(sources, sources[counts[pairs] > MAX_OF_A_CLASS * totals[places]])


def mark_changes(labels: Array) -> Mask:
    """Return which examples, in the order of time, begin a run of one label."""
    return np.append(True, labels[1:] != labels[:-1])


def find_run_starts(classes: Array) -> Array:
    """Return for each example in the order of time the first one from which it cannot be parted.

    That is the start of its run of one class, since a model could recognise the run. Only a class with few runs has to
    be cut anywhere.
    """
    places = np.arange(len(classes))
    is_first = mark_changes(classes)
    labels, runs = np.unique(classes[is_first], return_counts=True)
    return np.maximum.accumulate(np.where(is_first | np.isin(classes, labels[runs < MIN_RUNS]), places, 0))


def mark_last_of_classes(classes: Array, share: float) -> Mask:
    """Return which of a source's examples, in the order of time, are the last `share` of their class."""
    starts = find_run_starts(classes)
    tested = np.zeros(len(classes), np.bool_)
    for label in np.unique(classes) if share else ():
        rows = np.flatnonzero(classes == label)
        first = starts[rows[-math.ceil(round(share * len(rows), 6))]]
        tested[rows] = (rows >= first) & (first > rows[0])
    return tested


def cut_equal_stretches(keys: Array, classes: Array, tested: Mask) -> Sources:
    """Return the stretch of each of a source's examples, which are in the order of time. None has both sides.

    A stretch is named after the key of its first example.
    """
    length = max(1, (int(tested.sum()) or len(tested) // TESTED_STRETCHES) // TESTED_STRETCHES)
    _, firsts, places = np.unique(
        2 * (find_run_starts(classes) // length) + tested, return_index=True, return_inverse=True
    )
    return np.asarray(name_starts(keys[firsts])[places])


def name_starts(keys: Array) -> Sources:
    """Return the keys of the stretches that begin with examples that have these keys."""
    return name_sources(f"stretch from {key}" for key in keys.tolist())


def split_rows(values: Array, wanted: Mask | None = None) -> list[Array]:
    """Return the positions of each distinct value, among all or among the `wanted` ones."""
    rows = np.arange(len(values)) if wanted is None else np.flatnonzero(wanted)
    rows = rows[np.argsort(values[rows], kind="stable")]
    return np.split(rows, np.unique(values[rows], return_index=True)[1][1:]) if len(rows) else []
