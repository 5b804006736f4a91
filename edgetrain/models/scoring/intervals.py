"""Compute the 95 % confidence interval of a score, and of the difference between two models' scores (ADR 53).

The examples of one *source*, such as a person, are not independent, so these intervals rest on how sources differ. A
mean needs only `SourceSums`, which sites and devices can add up. Any other score is computed again without each source
in turn (the jackknife). Nothing here draws random numbers.

A share's interval is that of an *effective* number of independent examples (E. L. Korn, B. I. Graubard, 1998). That
lies between the number of sources and the number of examples. A single source gives no interval.

`sources` has a key for each row, and `weights` a sample weight. Rows with weight 0 do not count.
"""

import math
from collections.abc import Callable, Sequence
from typing import Final, Literal, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array

Interval = tuple[float, float]
#: Takes a boolean for each row, and returns the score on the chosen rows, with their weights.
Score = Callable[[Array], float]
#: A share lies from 0 to 1. An error is at least 0, and a few large ones may dominate it.
Scale = Literal["share", "error", "any"]

#: The normal distribution's quantile for 95 % confidence, and those of Student's t for 1 to 5 degrees of freedom.
Z: Final = 1.959964
FIRST_QUANTILES: Final = (12.7062, 4.3027, 3.1824, 2.7764, 2.5706)
#: Sources are taken to be wholly right or wholly wrong, until they show otherwise. This is the weight of that
#: assumption, as a variance. It keeps an interval honest if a few sources happen to agree.
DOUBT: Final = 0.12
#: In one test of ten, a kind of example is missing of which so many are expected: -log(0.1).
UNSEEN: Final = 2.3
#: An error's upper margin exceeds its lower one by so many times their ratio to the error, up to a ratio of 1.
SKEW: Final = 1.25
#: The jackknife leaves out more sources than this in groups.
MAX_GROUPS: Final = 100


class SourceSums(NamedTuple):
    """The sums over sources from which the interval of a mean follows. Those of different sources can be added.

    A source has the weight w, which is the sum of its rows' weights, and the total t, the weighted sum of their values.
    """

    weight: float  # w
    total: float  # t
    weight_squares: float  # w²
    products: float  # w t
    total_squares: float  # t²

    @property
    def mean(self) -> float:
        """Return the weighted mean of the rows' values."""
        return self.total / self.weight

    @property
    def sources(self) -> float:
        """Return how many sources of equal weight these are worth."""
        return self.weight**2 / self.weight_squares if self.weight_squares > 0 else 0.0

    @property
    def variance(self) -> float:
        """Return the variance of the mean, which is infinite for a single source."""
        if self.sources < 1 + 1e-9:
            return math.inf
        return self.residuals / self.weight**2 * self.sources / (self.sources - 1)

    @property
    def share_variance(self) -> float:
        """Return the variance that is assumed if the mean is a share."""
        if not self.residuals:
            return self.variance
        # If only small sources have failed, the variance is small, although a large one could fail as completely.
        within = max(self.products - self.total_squares, 0)
        likeness = self.residuals / (self.residuals + within)
        return max(self.variance, likeness * self.mean * (1 - self.mean) / self.sources)

    @property
    def residuals(self) -> float:
        """Return the sum of (t - w mean)²."""
        return max(self.total_squares - 2 * self.mean * self.products + self.mean**2 * self.weight_squares, 0)


class Spread(NamedTuple):
    """A score and its variance, with the effective numbers of the sources and of the examples that it rests on."""

    value: float
    variance: float
    sources: float
    examples: float

    def estimate(self, scale: Scale) -> Interval:
        """Return the score's interval."""
        if scale == "share":
            return estimate_share(self.value, count_independent(*self))
        margin = compute_margin(self.variance, self.sources)
        if scale == "any" or self.value <= 0:
            return self.value - margin, self.value + margin
        # A test that lacks the few sources with large errors also shows little spread, so the upper end is further.
        return max(0.0, self.value - margin), self.value + margin * (1 + SKEW * min(margin / self.value, 1))


def sum_sources(values: Array, sources: Array, weights: Array | None = None) -> SourceSums:
    """Return the sums for the mean of the rows' `values`."""
    codes = np.unique(sources, return_inverse=True)[1]
    rows = np.ones(len(values)) if weights is None else weights.astype(np.float64)
    w = np.bincount(codes, rows)
    t = np.bincount(codes, rows * values)
    return SourceSums(*map(float, (w.sum(), t.sum(), w @ w, w @ t, t @ t)))


def count_effective(weights: Array) -> float:
    """Return how many examples of equal weight those with these weights are worth (L. Kish, 1965)."""
    squares = np.square(weights, dtype=np.float64).sum()
    return float(weights.sum(dtype=np.float64) ** 2 / squares) if squares else 0.0


def count_sources(sources: Array) -> int:
    """Return how many different sources the rows have."""
    return len(np.unique(sources))


def estimate_mean(sums: SourceSums, scale: Scale, examples: float = math.inf) -> Interval | None:
    """Return the interval of a mean. A share's is no narrower than that of so many independent `examples`."""
    spread = spread_of_mean(sums, scale, examples)
    return None if spread is None else spread.estimate(scale)


def estimate_score(score: Score, sources: Array, scale: Scale, weights: Array | None = None) -> Interval | None:
    """Return the interval of any score."""
    spread = spread_of_score(score, sources, weights)
    return None if spread is None or (spread.variance == math.inf and scale != "share") else spread.estimate(scale)


def spread_of_mean(sums: SourceSums, scale: Scale, examples: float = math.inf) -> Spread | None:
    """Return how a mean varies between sources, or None for a single source."""
    variance = sums.share_variance if scale == "share" else sums.variance
    if variance == math.inf:
        return None
    return Spread(sums.mean, variance, sums.sources, examples)


def spread_of_score(score: Score, sources: Array, weights: Array | None = None) -> Spread | None:
    """Return how any score varies between sources, or None for a single source."""
    found = _leave_out([score], sources, weights, MAX_GROUPS)
    if found is None:
        return None
    return Spread(float(found.whole[0]), _measure_variance(found.others[:, 0]), found.sources, found.examples)


def estimate_difference(
    first: Score,
    second: Score,
    sources: Array,
    scale: Scale,
    weights: Array | None = None,
    max_groups: int = MAX_GROUPS,
) -> Interval | None:
    """Return the interval of `first` minus `second`, the scores of two models on the same rows.

    It is symmetric. There is none if a score is undefined without one of the sources.
    """
    found = _leave_out([first, second], sources, weights, max_groups)
    if found is None or not np.isfinite(found.others).all():
        return None
    margin = compute_margin(_measure_variance(found.others[:, 0] - found.others[:, 1]), found.sources)
    if scale == "share":
        # Models that agree on every source here may differ on a kind of source that the test lacks.
        sizes = (
            count_independent(share, _measure_variance(others), found.sources, found.examples)
            for share, others in zip(found.whole.tolist(), found.others.T, strict=True)
        )
        margin = max(margin, UNSEEN / min(sizes))
    difference = float(found.whole[0] - found.whole[1])
    return difference - margin, difference + margin


def count_independent(share: float, variance: float, sources: float, examples: float = math.inf) -> float:
    """Return the effective number of examples of a share with this variance. It is at most `examples`."""
    # From 0 to 1: the variance between sources, as a part of that between examples.
    between = (compute_margin(variance, sources) / Z * sources) ** 2
    spread = max(share * (1 - share), 0)
    likeness = (between + DOUBT) / (sources * spread + DOUBT)
    # If the heavy sources are those that differ, they are worth fewer than their weights alone suggest.
    fewest = min(sources, 1 + spread / variance) if spread and variance else sources
    return min(sources / likeness if likeness < 1 else fewest, examples)


def estimate_share(share: float, examples: float) -> Interval:
    """Return the interval of a share of an effective number of examples (A. Agresti, B. A. Coull, 1998).

    Unlike Wilson's, it also holds if four sources are all right by chance.
    """
    padded = examples + Z**2
    centre = (share * examples + Z**2 / 2) / padded
    half = Z * math.sqrt(max(centre * (1 - centre), 0) / padded)
    return max(0.0, centre - half), min(1.0, centre + half)


def compute_wilson_interval(share: float, examples: float) -> Interval:
    """Return the interval of a share of so many independent examples (E. B. Wilson, 1927)."""
    pull = Z**2 / examples
    centre = share + pull / 2
    half = math.sqrt(pull * (share * (1 - share) + pull / 4))
    return float(max(0, (centre - half) / (1 + pull))), float(min(1, (centre + half) / (1 + pull)))


def combine_intervals(shares: Array, intervals: Sequence[Interval]) -> Interval:
    """Return the interval of the mean of independent shares, from their own (G. Y. Zou, A. Donner, 2008)."""
    below, above = (float(np.linalg.norm(ends - shares)) / len(shares) for ends in np.transpose(intervals))
    return float(shares.mean()) - below, float(shares.mean()) + above


def cover_intervals(*intervals: Interval) -> Interval:
    """Return the smallest interval that contains all of these."""
    return min(low for low, _ in intervals), max(high for _, high in intervals)


def compute_margin(variance: float, sources: float) -> float:
    """Return half the width of a symmetric interval, by Student's t. `sources` may be an effective number."""
    return _compute_t_quantile(max(sources - 1, 1)) * math.sqrt(variance)


def _compute_t_quantile(freedom: float) -> float:
    """Return the 97.5 % quantile of Student's t. For whole degrees of freedom, it errs by at most a thousandth."""
    if freedom <= len(FIRST_QUANTILES):
        # Between whole degrees, the quantile's inverse is nearly linear in theirs.
        inverses = 1 / np.arange(len(FIRST_QUANTILES), 0, -1), 1 / np.array(FIRST_QUANTILES[::-1])
        return float(1 / np.interp(1 / freedom, *inverses))
    # The Cornish-Fisher expansion around the normal quantile, which is too inexact for the degrees in the table.
    terms = Z, (Z**3 + Z) / 4, (5 * Z**5 + 16 * Z**3 + 3 * Z) / 96, (3 * Z**7 + 19 * Z**5 + 17 * Z**3 - 15 * Z) / 384
    return float(sum(term / freedom**power for power, term in enumerate(terms)))


class _LeftOut(NamedTuple):
    """Scores on all rows [scores] and without each group [groups, scores], and the effective numbers."""

    whole: Array
    others: Array
    sources: float
    examples: float


def _leave_out(scores: Sequence[Score], sources: Array, weights: Array | None, max_groups: int) -> _LeftOut | None:
    weights = np.ones(len(sources)) if weights is None else weights
    is_counted = weights > 0
    distinct, codes = np.unique(sources[is_counted], return_inverse=True)
    if len(distinct) < 2:
        return None
    groups = np.full(len(sources), -1)
    groups[is_counted] = codes % max_groups
    masks = (is_counted & (groups != group) for group in range(-1, groups.max() + 1))
    values = np.array([[score(mask) for score in scores] for mask in masks], np.float64)
    sizes = np.bincount(codes, weights[is_counted])
    return _LeftOut(values[0], values[1:], count_effective(sizes), count_effective(weights))


def _measure_variance(others: Array) -> float:
    """Return the jackknife's variance from the scores without each group; infinity if one of them is undefined."""
    return float((len(others) - 1) * others.var()) if np.isfinite(others).all() else math.inf
