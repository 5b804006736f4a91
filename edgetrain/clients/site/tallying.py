"""Count and sum in a site's tables what a question asks for, as far as the plan of its release allows (ADR 32).

`contracts/sites/descriptions.py` has the layout of the tally. A *cell* is all rows, or one group of them
(`releases.py`). The parts of several cells add up, because a question may name a group in several spellings.

Sums, ranks and histograms are always about at least `min_group` of the site's own rows. Only the counts of words, and
of events on a grid of times, may be smaller, and only in a pooled question.
"""

from collections.abc import Sequence
from functools import cache, partial

import numpy as np

from edgetrain.clients.site.describing import Described, SiteTables
from edgetrain.clients.site.groups import Blocks, make_blocks
from edgetrain.clients.site.releases import Plan
from edgetrain.common.array_types import Float64, Int64
from edgetrain.common.text.answers import EVERY
from edgetrain.common.text.names import plain
from edgetrain.contracts import TallyQuestion
from edgetrain.contracts.sites.descriptions import (
    CURVE_NUMBERS,
    INTERVALS,
    MAX_STEPS,
    ColumnQuestion,
    SurvivalQuestion,
)
from edgetrain.errors import DataFileInvalid, WorkRefused
from edgetrain.federated.hidden_counts import hide_counts
from edgetrain.federated.sums.wide_sums import compute_sum, compute_sum_of_products, encode_digits


def make_tally(tables: SiteTables, plan: Plan, question: TallyQuestion, *, has_exact_times: bool = False) -> Int64:
    """Return the counts and sums that a question asks for. Without `has_exact_times`, times count in blocks.

    Raises:
        DataFileInvalid: the columns of `survival` have a negative time, or an event that is neither yes nor no.
        WorkRefused: the site has fewer than `min_group` rows.
            It does not answer with zeros, because it would then count among the sites that hide each other in a masked
            sum, without hiding any.
    """
    min_group = plan.release.layout.min_group
    if tables.rows < min_group:
        raise WorkRefused(f"the tables have {tables.rows:,} rows, and min_group is {min_group:,}", code="examples")
    counter_of = cache(lambda name: _ColumnCounter(name, tables.columns[name], plan, bool(question.is_pooled)))
    parts = [np.array([tables.rows])]
    for asked in question.columns:
        # A column that this site lacks gives zeros, so that the tallies of all sites have the same layout.
        cells = _find_cells(plan, asked.group) if plain(asked.name) in tables.columns else []
        counted = (counter_of(plain(asked.name)).count(asked, cell) for cell in cells)
        parts.append(sum(counted, np.zeros(sum(asked.sizes), np.int64)))
    if (survival := question.survival) is not None:
        curves = _count_curves(tables, plan, survival, has_exact_times=has_exact_times)
        parts += [curves[_find_cells(plan, group)].sum(0) for group in survival.groups or [None]]
    return np.concatenate(parts, dtype=np.int64)


def _find_cells(plan: Plan, group: Sequence[str] | None) -> list[int]:
    """Return the cells of the group with these spellings, or that of all rows."""
    if group is None:
        return [0]
    return [cell for cell, word in enumerate(plan.release.layout.groups, 1) if word in map(plain, group)]


def _count_table(plan: Plan, categories: Int64, count: int) -> Int64:
    """Return the rows [groups and rest, categories] from each row's category."""
    groups = len(plan.release.layout.groups) + 1
    return np.bincount(plan.division.groups * count + categories, minlength=groups * count).reshape(groups, count)


class _ColumnCounter:
    """Answers questions about one column.

    Its categories are the words that it may count, then all other values, and then the gaps. `_low` and `_high` have
    the bounds of their rows, as [cells, categories].
    """

    def __init__(self, name: str, column: Described, plan: Plan, is_pooled: bool) -> None:
        self._column = column
        self._plan = plan.numbers.get(name)
        self._is_pooled = is_pooled
        self._min_group = plan.release.layout.min_group
        words = column.words if is_pooled else tuple(map(plain, column.column.words))
        self._words = {word: place for place, word in enumerate(words)}
        categories = np.full(len(column.is_filled), len(words))
        if column.places is not None and column.words:
            categories = np.array([self._words.get(word, len(words)) for word in column.words])[column.places]
        table = _count_table(plan, np.where(column.is_filled, categories, len(words) + 1), len(words) + 2)
        self._exact = np.concatenate([table.sum(0, keepdims=True), table[:-1]])
        self._low, self._high = (self._exact, self._exact) if is_pooled else hide_counts(table, self._min_group)
        # Next to the counts of the frequent codes, exact sums would be equations for the hidden ones.
        self._sums_codes = column.numbers is not None and bool(words) and not is_pooled

    def count(self, asked: ColumnQuestion, cell: int) -> Int64:
        """Return a cell's part of a tally."""
        rows = int(self._exact[cell].sum())
        low, high = self._bound_categories(cell)
        numbers = self._list_summed(cell) if asked.sums else np.empty(0)
        _, digits, _, _, bins = asked.sizes
        sums = np.zeros(digits, np.int64)
        if len(numbers):
            # The exact sums are too large for one integer, so each is split into digits that can be added over sites.
            sums = encode_digits([compute_sum(numbers), compute_sum_of_products(numbers, numbers)])
        # A word that is not counted here may be among the other values. Whether it is makes no difference.
        unknown = high[-2] if self._column.places is None else min(high[-2], self._min_group - 1)
        places = [self._words.get(plain(word)) for word in asked.words]
        lows = [0 if place is None else low[place] for place in places]
        highs = [unknown if place is None else high[place] for place in places]
        is_other = ~np.isin(np.arange(len(low) - 1), [place for place in places if place is not None])
        least_others = low[:-1][is_other].sum() - min(low[-2], unknown * places.count(None))
        counts = [rows, rows - high[-1], rows - low[-1], least_others, high[:-1][is_other].sum(), len(numbers)]
        parts = [counts, sums, lows, highs]
        if asked.probes or asked.edges:
            blocks = self._make_blocks(cell)
            if asked.probes:
                below = np.searchsorted(blocks.lows, asked.probes)
                parts += [[len(blocks.lows)], below, np.searchsorted(blocks.highs, asked.probes, "right")]
            parts.append(np.bincount(np.searchsorted(asked.edges, blocks.means, "right"), minlength=bins)[:bins])
        return np.concatenate([np.asarray(part, np.int64) for part in parts])

    def _bound_categories(self, cell: int) -> tuple[Int64, Int64]:
        if self._is_pooled or self._plan is None or self._sums_codes:
            return self._low[cell], self._high[cell]
        # A mean needs the number of its values. So that is exact, unless some of them are held back.
        exact = self._exact[cell]
        placed = len(self._list_placed(cell))
        if placed == exact[0] and self._plan.is_placed[cell]:
            return exact, exact
        return np.array([placed, 0]), np.array([exact.sum(), exact.sum() - placed])

    def _repeat_codes(self, cell: int) -> Float64:
        """Return each frequent code as often as its lower bound says."""
        return np.sort(np.repeat([*map(float, self._words)], self._low[cell, :-2]))

    def _list_summed(self, cell: int) -> Float64:
        if self._sums_codes:
            return self._repeat_codes(cell)
        if self._plan is None or self._column.numbers is None or not self._plan.has_sums[cell]:
            return np.empty(0)
        # Sorting makes the last digits of the sums the same for any order of the rows.
        return np.sort(self._column.numbers[self._plan.is_summed & self._plan.division.select(cell)])

    def _list_placed(self, cell: int) -> Float64:
        if self._plan is None or self._column.numbers is None or not self._plan.is_placed[cell]:
            return np.empty(0)
        numbers = self._column.numbers[self._column.is_filled & self._plan.division.select(cell)]
        return numbers if len(numbers) >= self._min_group else numbers[:0]

    def _make_blocks(self, cell: int) -> Blocks:
        if self._sums_codes:
            return Blocks(*[self._repeat_codes(cell)] * 3)
        return make_blocks(self._list_placed(cell), self._min_group, is_pooled=self._is_pooled)


def is_coarse(tables: SiteTables, asked: SurvivalQuestion) -> bool:
    """Return whether a grid reaches the site's median time. In a finer one, an interval would be one person's time."""
    time = tables.columns.get(plain(asked.time))
    if time is None or time.numbers is None:
        return False
    usual = make_blocks(time.numbers[time.is_filled], tables.said.min_group).means
    return bool(asked.step * MAX_STEPS >= np.median(usual))


def _count_curves(tables: SiteTables, plan: Plan, asked: SurvivalQuestion, *, has_exact_times: bool) -> Int64:
    """Return the curves [cells, CURVE_NUMBERS]. Rows without a time or without an event's value are left out."""
    min_group = plan.release.layout.min_group
    curves = np.zeros((len(plan.release.layout.groups) + 1, CURVE_NUMBERS), np.int64)
    curves[:, 0] = 1
    time = tables.columns.get(plain(asked.time))
    event = tables.columns.get(plain(asked.event))
    if time is None or time.numbers is None or event is None or event.places is None:
        return curves
    if strange := [word for word in event.words if word not in EVERY]:
        raise DataFileInvalid(
            f"{event.column.name} has the value {strange[0]!r}: expected 1 or yes for an event, and 0 or no for a "
            "censored row; rename_values translates others"
        )
    if (time.numbers < 0).any():
        raise DataFileInvalid(f"{time.column.name} has a negative time: expected 0 or more")
    # 0 is for a censored row, 1 for an event, and 2 for a row that is left out.
    states = np.where(time.is_filled, np.array([*(EVERY[word] for word in event.words), 2])[event.places], 2)
    low, high = hide_counts(_count_table(plan, (states == 1).astype(np.int64), 2), min_group)
    ends = np.array([*asked.ends, np.inf])
    times_plan = plan.numbers[plain(asked.time)]
    for cell in np.flatnonzero(times_plan.is_placed[:-1]).tolist():
        censored, events = (time.numbers[times_plan.division.select(cell) & (states == state)] for state in (0, 1))
        if not has_exact_times:
            if (low[cell] != high[cell]).any() or any(0 < len(own) < min_group for own in (censored, events)):
                continue
            censored, events = (make_blocks(times, min_group).means for times in (censored, events))
        is_at_end = ends[np.searchsorted(ends, censored)] == censored
        count = partial(np.bincount, minlength=INTERVALS)
        counts = [count(np.searchsorted(ends, times)) for times in (events, censored[~is_at_end], censored[is_at_end])]
        curves[cell] = np.concatenate([[0, not has_exact_times and min_group > 1], *counts])
    return curves
