"""Divide a site's rows so that no sum and no rank shows fewer than `min_group` of them (ADR 32).

Nothing here depends on a question's edges, probes or times, so comparing the answers to several shows no smaller group.

- A *block* is `min_group` or a few more numbers of neighbouring rank. Histograms, quartiles and rounded times know a
  number only by its block.
- A *group* is the rows with one word in the column `by`. The *rest* is the rows that are in no group.
- *Outliers* are fewer than `min_group` numbers far from the others. They *dominate* if a deviation would show them.
"""

import math
import operator
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array, Float64, Int64, UInt64
from edgetrain.federated.small_groups import count_outer, find_fences
from edgetrain.inputs.equal_rows import Mask

#: A number is an outlier if it is outside the range of the inner numbers by more than this fraction of that range.
REACH: Final = 0.5
#: The largest share of the squared distances from the median that all outliers may have. In a whole column, there are
#: also limits for the furthest one, and for the furthest two.
MAX_OUTLIERS_SHARE: Final = 0.9
MAX_TOP_SHARES: Final = (1 / 2, 2 / 3)
#: In a pooled sum, a number is known to the largest power of ten that is at most this share of the deviation.
POOLED_STEP: Final = 0.25


@dataclass(frozen=True)
class Blocks:
    """Numbers as a site may describe them: each lies between its `lows` and `highs`, and counts as its `means`.

    All three are sorted, and have an item for each number. An outer block has an infinite bound.
    """

    lows: Float64
    means: Float64
    highs: Float64


def clip_outliers(ordered: Float64, min_group: int) -> Float64:
    """Return sorted numbers with each outlier replaced by the nearest other number."""
    outer = count_outer(len(ordered), min_group)
    low, high = find_fences(ordered[outer], ordered[-1 - outer], REACH)
    return ordered.clip(ordered[np.searchsorted(ordered, low)], ordered[np.searchsorted(ordered, high, "right") - 1])


def make_blocks(numbers: Float64, min_group: int, *, is_pooled: bool = False) -> Blocks:
    """Return the blocks of at least `min_group` numbers, or of none.

    A block's bounds are rounded outwards, unless `min_group` rows have that very number. With `is_pooled`, a number
    outside the two outer blocks is also bounded by its own rounded value.
    """
    if not len(numbers):
        return Blocks(numbers, numbers, numbers)
    ordered = np.sort(numbers)
    usual = clip_outliers(ordered, min_group)
    count = len(ordered) // min_group
    cuts = np.arange(count + 1) * len(ordered) // count
    sizes = np.diff(cuts)
    first = cuts[:-1]
    last = cuts[1:] - 1
    # Half of each block's range. Halving first keeps the difference of two huge numbers from overflowing.
    reach = usual[last] / 2 - usual[first] / 2
    is_frequent = np.searchsorted(ordered, ordered, "right") - np.searchsorted(ordered, ordered) >= min_group
    lows = np.where(is_frequent[first], ordered[first], _round_outwards(usual[first], reach)[0])
    highs = np.where(is_frequent[last], ordered[last], _round_outwards(usual[last], reach)[1])
    lows[0] = lows[0] if is_frequent[0] else -np.inf
    highs[-1] = highs[-1] if is_frequent[-1] else np.inf
    lows = np.repeat(lows, sizes)
    highs = np.repeat(highs, sizes)
    if is_pooled:
        inner = slice(cuts[1], cuts[-2])
        below, above = _round_outwards(ordered[inner], POOLED_STEP * usual.std())
        lows[inner] = np.maximum(lows[inner], below)
        highs[inner] = np.minimum(highs[inner], above)
    # A mean is rounded to the power of two between a quarter and a half of the block's range, because exact means
    # would be equations for the single numbers. If most numbers are whole, so is the mean.
    steps = np.ldexp(1.0, np.frexp(reach)[1] - 1)
    steps = np.where(np.add.reduceat(1.0 * (usual % 1 == 0), first) > sizes / 2, np.maximum(steps, 1), steps)
    means = np.where(reach == 0, usual[first], np.round(np.add.reduceat(usual, first) / sizes / steps) * steps + 0.0)
    return Blocks(np.sort(lows), np.sort(np.repeat(means, sizes)), np.sort(highs))


def _round_outwards(numbers: Float64, most: Array | float) -> tuple[Float64, Float64]:
    """Round numbers down and up, to the largest power of ten that is at most `most`, or to 1 if that is 0."""
    power = np.floor(np.log10(np.where(most > 0, most, 1).clip(1e-300)))
    # Dividing by a power of ten gives the same float as reading the decimal number, and multiplying by 0.1 does not.
    factor = 10.0 ** np.maximum(power, 0)
    divisor = 10.0 ** np.maximum(-power, 0)
    steps = np.round(numbers / factor * divisor)
    nearest = steps * factor / divisor
    return (steps - (nearest > numbers)) * factor / divisor, (steps + (nearest < numbers)) * factor / divisor


def is_dominated(numbers: Float64, min_group: int, max_furthest: Sequence[float] = ()) -> bool:
    """Return whether the deviation of some numbers would show their outliers, or the furthest few of them."""
    ordered = np.sort(numbers)
    is_outlier = ordered != clip_outliers(ordered, min_group)
    if not is_outlier.any():
        return False
    distances = np.abs(ordered / 2 - ordered[len(ordered) // 2] / 2)
    squares = (distances / distances.max()) ** 2
    shares = np.sort(squares[is_outlier])[::-1].cumsum() / squares.sum()
    return bool(shares[-1] > MAX_OUTLIERS_SHARE) or any(map(operator.gt, shares, max_furthest, strict=False))


def choose_summed(numbers: Float64, min_group: int) -> Mask:
    """Return which rows of a column go into its sums: all with a number, unless outliers dominate.

    The `min_group` numbers that are furthest from the median are then left out, so that they hide each other.
    """
    rows = np.flatnonzero(~np.isnan(numbers))
    while len(rows) >= min_group and is_dominated(numbers[rows], min_group, MAX_TOP_SHARES):
        own = numbers[rows]
        rows = rows[np.lexsort((own, np.abs(own / 2 - np.median(own / 2))))[:-min_group]]
    is_summed = np.zeros(len(numbers), np.bool_)
    is_summed[rows] = len(rows) >= min_group
    return is_summed


@dataclass(frozen=True)
class Division:
    """Each row's position among `count` groups, or `count` for the rest. `lots` are pseudo-random, one for each row."""

    groups: Int64
    count: int
    lots: UInt64

    def hide_small(self, is_counted: Mask, min_group: int) -> Self:
        """Return the division in which each group, and the rest, has none of the counted rows or at least `min_group`.

        A small group joins the rest. A small rest would be the difference between all rows and the groups, so the
        largest group fills it up with the rows that have the lowest lots.
        """
        is_small = np.bincount(self.groups[is_counted], minlength=self.count + 1) < min_group
        groups = np.where(is_small[self.groups] & is_counted, self.count, self.groups)
        sizes = np.bincount(groups[is_counted], minlength=self.count + 1)
        if sizes[:-1].any() and 0 < sizes[-1] < min_group:
            rows = np.flatnonzero(is_counted & (groups == sizes[:-1].argmax()))
            lacking = min_group - sizes[-1]
            if len(rows) - lacking >= min_group:
                rows = rows[np.argsort(self.lots[rows], kind="stable")[:lacking]]
            groups[rows] = self.count
        return replace(self, groups=groups)

    def select(self, cell: int) -> Mask:
        """Return which rows are in a cell: 0 is for all rows, and the groups follow."""
        is_member: Mask = (self.groups == cell - 1) | (cell == 0)
        return is_member


def choose_shown(sizes: Int64, is_wanted: Mask) -> Mask:
    """Return which groups may show a sum over `sizes` numbers.

    The sum over all rows is known, so a group that is not wanted needs a second that is held back. That is the rest,
    which comes last and for which nobody asks, or else the smallest.
    """
    is_shown: Mask = is_wanted | (sizes == 0)
    if (~is_shown).sum() == 1:
        costs = np.where(is_shown & (sizes > 0), np.append(sizes[:-1], 0), math.inf)
        is_shown[costs.argmin()] = False
    return is_shown
