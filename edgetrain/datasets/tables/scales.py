"""Measure a column's mean and deviation so that they show no value of fewer than ten people (ADR 69).

One extreme salary could be read back from a plain mean and deviation. Here an outlier counts as the nearest other
number, and no person counts with very many rows. A survey sees one table at a time, so `GroupSpread` keeps only the
numbers that may turn out to be outliers, and sums up all others.
"""

from dataclasses import replace
from itertools import pairwise, starmap
from typing import Final, Literal

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.federated.small_groups import SCALE_REACH, count_outer, find_fences
from edgetrain.inputs.tables.cells import clip_to_float32
from edgetrain.inputs.tables.persons import Persons
from edgetrain.inputs.tables.survey import NUMBERS_AT_ONCE, Spread

#: About this many of one person's rows in a table count at most.
MAX_PERSON_ROWS: Final = 200
#: From this many people on, `count_outer` no longer depends on their number.
MANY_PEOPLE: Final = 4 * limits.MIN_GROUP
#: The rows that are sorted first. They set bounds that most other rows are within.
FIRST_ROWS: Final = 4096


class GroupSpread:
    """The running statistics of people's numbers."""

    def __init__(self) -> None:
        # The rows of the most extreme people, and the statistics of all other rows, which are within `_inner`.
        self._values = np.empty(0)
        self._persons = np.empty(0, np.int64)
        self._middle = Spread()
        self._inner = (np.inf, -np.inf)
        self._people = set[int]()

    def add(self, values: Array, persons: Persons) -> None:
        """Add numbers, except NaN, each with the key of its person."""
        if (gaps := np.isnan(values)).any():
            values = values[~gaps]
            persons = persons[~gaps]
        counted = _thin_out(persons)
        values = values[counted]
        persons = persons[counted]
        for part in starmap(slice, pairwise([0, *range(FIRST_ROWS, len(values), NUMBERS_AT_ONCE), None])):
            if len(self._people) < MANY_PEOPLE:
                self._people.update(np.unique(persons[part])[:MANY_PEOPLE].tolist())
            self._keep_ends(clip_to_float32(values[part]), persons[part])

    def measure(self, min_group: int, *, or_else: Literal["rows", "readings"] | None = None) -> Spread | None:
        """Return the statistics, or None if fewer than `min_group` people have a number.

        Only `low` and `high` are single numbers, and must not go into a task.

        `or_else` names what may be counted in place of too few people: their rows, or their different readings.
        """
        values = self._values
        persons = self._persons
        people = len(self._people)
        if people < min_group:
            if or_else is None or len(values if or_else == "rows" else np.unique(values)) < min_group:
                return None
            people = len(values)
            persons = np.arange(people)
        outer = count_outer(people, limits.MIN_GROUP)
        lowest, highest = _rank_ends(values, persons)
        low, high = find_fences(values[lowest[outer]], values[highest[outer]], SCALE_REACH)
        usual = values[(low <= values) & (values <= high)]
        spread = replace(self._middle)
        spread.add(values.clip(usual.min(), usual.max()))
        return replace(spread, low=values.min(), high=values.max())

    def _keep_ends(self, values: Array, persons: Persons) -> None:
        """Add rows, and move those to the middle that can no longer become outliers."""
        is_inner = (self._inner[0] <= values) & (values <= self._inner[1])
        if is_inner.all():
            self._middle.add(values)
            return
        self._middle.add(values[is_inner])
        values = np.concatenate([self._values, values[~is_inner]])
        persons = np.concatenate([self._persons, persons[~is_inner]])
        lowest, highest = _rank_ends(values, persons)
        if len(lowest) == limits.MIN_GROUP:
            self._inner = (values[lowest[-1]], values[highest[-1]])
        is_kept = (values < self._inner[0]) | (values > self._inner[1])
        is_kept[lowest] = is_kept[highest] = True
        self._middle.add(values[~is_kept])
        self._values = values[is_kept]
        self._persons = persons[is_kept]


def _rank_ends(values: Array, persons: Persons) -> tuple[Array, Array]:
    """Return a row for each of the `MIN_GROUP` people with the lowest numbers, and the same for the highest.

    It is the person's most extreme row, and the most extreme person comes first.
    """

    def rank(order: Array) -> Array:
        firsts = np.unique(persons[order], return_index=True)[1]
        return order[np.sort(firsts)[: limits.MIN_GROUP]]

    rising = np.argsort(values)
    return rank(rising), rank(rising[::-1])


def _thin_out(persons: Persons) -> Array | slice:
    """Return which rows count, so that no person has much more than `MAX_PERSON_ROWS`."""
    is_sorted = (persons[1:] >= persons[:-1]).all()
    if is_sorted and (persons[MAX_PERSON_ROWS:] > persons[:-MAX_PERSON_ROWS]).all():
        return slice(None)
    _, which, counts = np.unique(persons, return_inverse=True, return_counts=True)
    # The rows are drawn at random, because taking every n-th one could coincide with a period in them.
    return np.flatnonzero(np.random.default_rng(0).random(len(persons)) * counts[which] < MAX_PERSON_ROWS)
