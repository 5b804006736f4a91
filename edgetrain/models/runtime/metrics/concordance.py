"""Harrell's concordance of a survival model, its confidence interval, the model's loss, and expected events.

Two rows are a *pair* if it is known which had the event first: one has it, and the other has a later time, or is
censored at the same time. A pair is *concordant* if the first has the higher hazard, and counts half if both have the
same. The concordance is the share of such pairs. lifelines, scikit-survival and R's `concordance` agree with this.

`times` are signed (`inputs/tables/events.py`), and `hazards` are the model's hazard ratios. With sample weights, a pair
has the product of its rows' weights, as in R.
"""

import math
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import CONCORDANCE
from edgetrain.federated.learners.regression.likelihoods import differentiate
from edgetrain.models.scoring.intervals import Interval, SourceSums, Z, compute_margin, compute_wilson_interval

#: The concordance of any constant answer.
CHANCE: Final = 0.5
#: A few events may show hardly any variance. One is worth at most this many independent pairs; by chance, it is 3.
MAX_PAIRS_OF_EVENT: Final = 4


class PairSums(NamedTuple):
    """Sums from which the concordance and its interval follow. Those of different owners can be added.

    `examples` and `events` are counts, and `sources` is the number of sources with an event. The others are a
    `SourceSums`, in which a source's weight is that of the pairs with its rows, and its total that of the concordant
    ones. So each pair counts twice.
    """

    examples: float = 0
    events: float = 0
    sources: float = 0
    weight: float = 0
    total: float = 0
    weight_squares: float = 0
    products: float = 0
    total_squares: float = 0

    @property
    def concordance(self) -> float:
        """Return the share of concordant pairs, or NaN if there is no pair."""
        return self.total / self.weight if self.weight > 0 else math.nan

    def estimate(self) -> Interval | None:
        """Return the 95 % interval, from the variance of the infinitesimal jackknife, which R reports too."""
        share = self.concordance
        if self.sources < 2 or not 0 <= share <= 1:
            return None
        variance = 4 * SourceSums(*self[3:]).residuals / self.weight**2
        # Student's t widens it for few events. Wilson's interval of so many independent pairs stays within 0 and 1.
        variance = (compute_margin(variance, self.sources) / Z) ** 2
        pairs = share * (1 - share) / variance if variance and 0 < share < 1 else self.sources
        return compute_wilson_interval(share, min(pairs, MAX_PAIRS_OF_EVENT * self.events))


def sum_pairs(times: Array, hazards: Array, weights: Array | None = None, sources: Array | None = None) -> PairSums:
    """Return the sums over all pairs of these rows, in O(n log n). No weight is 0."""
    times = times.ravel()
    is_event = ~np.signbit(times)
    if not is_event.any():
        return PairSums(len(times))
    # At the same time, events come before censored rows.
    keys = 2 * np.unique(np.abs(times), return_inverse=True)[1] + ~is_event
    order = np.argsort(keys)
    keys = keys[order]
    is_event = is_event[order]
    ranks = np.unique(hazards.ravel(), return_inverse=True)[1][order]
    rows = np.ones(len(times)) if weights is None else weights.ravel()[order].astype(np.float64)
    # Each row is the second of a pair with the events before it. An event is also the first with all rows after it.
    before, lower_before = _sum_earlier(ranks, rows * is_event, keys.searchsorted(keys))
    after, lower_after = _sum_earlier(ranks[::-1], rows[::-1], (len(keys) - keys.searchsorted(keys, "right"))[::-1])
    pairs = rows * (before + is_event * after[::-1])
    concordant = rows * (before - lower_before + is_event * lower_after[::-1])
    codes = order if sources is None else np.unique(sources, return_inverse=True)[1][order]
    w = np.bincount(codes, pairs)
    t = np.bincount(codes, concordant.clip(0, pairs))
    counts = len(times), is_event.sum(), np.count_nonzero(np.bincount(codes, is_event))
    return PairSums(*map(float, (*counts, w.sum(), t.sum(), w @ w, w @ t, t @ t)))


def _sum_earlier(ranks: Array, weights: Float64, ends: Array) -> tuple[Float64, Float64]:
    """Return for each row i the weight of the first `ends[i]` rows, and of those with a lower rank; equal ones half.

    This is a wavelet matrix. The rows are sorted by one bit of their ranks at a time, from the highest. Each row keeps
    the range of those earlier rows that have had the same bits as itself so far.
    """

    def accumulate(values: Array) -> Array:
        return np.concatenate([[0], values.cumsum()])

    earlier = accumulate(weights)[ends]
    lower = np.zeros(len(ranks))
    rows = np.arange(len(ranks))
    begins = np.zeros_like(ends)
    for bit in reversed(range(int(ranks.max()).bit_length())):
        is_zero = ranks & (1 << bit) == 0
        zeros = accumulate(is_zero)
        of_zeros = accumulate(weights * is_zero)
        lower += ~is_zero * (of_zeros[ends] - of_zeros[begins])
        begins, ends = (np.where(is_zero, own := zeros[at], zeros[-1] + at - own) for at in (begins, ends))
        # Everything moves with its row, so that the look-ups above go through the memory in order.
        moves = np.argsort(~is_zero, kind="stable")
        rows, ranks, weights, lower, begins, ends = (one[moves] for one in (rows, ranks, weights, lower, begins, ends))
    of_all = accumulate(weights)
    lower += (of_all[ends] - of_all[begins]) / 2
    return earlier, np.bincount(rows, lower)


def compute_cox_loss(times: Array, hazards: Array, weights: Array | None = None) -> float:
    """Return the negative logarithm of Cox's partial likelihood for each row, with all rows as one stratum."""
    rows = np.ones(len(times)) if weights is None else weights.ravel().astype(np.float64)
    if not (rows * ~np.signbit(times.ravel())).any():
        return 0.0
    limits = np.finfo(np.float32)
    scores = np.log(hazards.reshape(1, -1).clip(limits.tiny, limits.max), dtype=np.float64)
    return differentiate("cox", scores, times.ravel(), rows, np.ones((1, 1))).loss / float(rows.sum())


def expect_events(times: Array, hazards: Array, weights: Array | None = None) -> Float64:
    """Return how many events the hazard ratios give each row in its time, with Breslow's baseline for all these rows.

    So all rows together expect as many as they have, and only a group of them can show that the model is off.
    """
    rows = np.ones(len(times)) if weights is None else weights.astype(np.float64)
    ratios = hazards.ravel().astype(np.float64)
    ranks = np.unique(np.abs(times.ravel()), return_inverse=True)[1]
    at_risk = np.bincount(ranks, rows * ratios)[::-1].cumsum()[::-1]
    events = np.bincount(ranks, rows * ~np.signbit(times.ravel()))
    return ratios * np.divide(events, at_risk, out=np.zeros(len(events)), where=at_risk > 0).cumsum()[ranks]


def assess_pairs(known: Assessment, sums: PairSums) -> Assessment:
    """Return the assessment `known` with the concordance, its interval, and the number of events."""
    fields: dict[str, object] = {"metric": CONCORDANCE, "events": round(sums.events)}
    if sums.weight > 0:
        fields |= {"scores": {CONCORDANCE: sums.concordance}, "baseline": {CONCORDANCE: CHANCE}}
    if (interval := sums.estimate()) is not None:
        fields["intervals"] = {CONCORDANCE: interval}
    if (left_out := known.examples - round(sums.examples)) > 0:
        caveat = f"{left_out:,} of the test examples are in no pair, because their owners have too few test events."
        fields["caveats"] = (*known.caveats, caveat)
    return known.model_copy(update=fields)
