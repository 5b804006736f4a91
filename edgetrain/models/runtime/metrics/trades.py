"""Count what a classifier would find with other thresholds for its rare classes (ADR 53).

A lower threshold finds more examples of a class, but raises more false alarms. A `Trade` is the table of both for a few
round thresholds near the current one, from which an operator can choose.

The predicted class is the one with the largest probability / threshold. An *answer* is a prediction of the class. It is
a *find* if it is right, and otherwise a *false alarm*. A class is *rare* if it has fewer than `RARE` times the examples
of the commonest class. In this module, `label` is usually a class's index, and `sizes` counts each class's examples.

`assessing.py` calls `count_trades` if it has the logits of all test examples. `assessing_sums.py` estimates them if
it has only the sums that clients report.
"""

import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, NamedTuple

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.probabilities import RARE, Trade, TradeRow, normalize_thresholds
from edgetrain.federated.small_groups import select_cuts
from edgetrain.models.scoring.chosen_thresholds import replace_thresholds
from edgetrain.models.scoring.decisions import decide_classes

_LOW: Final = (0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.3)
#: The thresholds that a table may show: round numbers, symmetric around 0.5. They have nothing to do with a run's
#: rounds.
ROUND_THRESHOLDS: Final = (*_LOW, 0.5, *(round(1 - low, 4) for low in reversed(_LOW)))
#: The most rows of a table, and the most classes that get one.
MAX_ROWS: Final = 8
MAX_TRADES: Final = 5

#: Returns the finds and the false alarms of a class at a threshold, and the number of its answers. With sample weights,
#: the first two are weighted.
CountAt = Callable[[float], tuple[float, float, int]]


def count_trades(spec: TaskSpec, truth: Array, logits: Array, weights: Array | None = None) -> tuple[Trade, ...]:
    """Return a table for each rare class, from the true classes [examples] and the `logits` [examples, classes]."""
    current = normalize_thresholds(spec.thresholds, len(spec.labels))
    is_weighted = weights is not None
    weights = np.ones(len(truth)) if weights is None else weights
    sizes = np.bincount(truth, minlength=len(current))
    amounts = np.bincount(truth, weights, len(current))

    def count_at(label: int, threshold: float) -> tuple[float, float, int]:
        thresholds = spec.thresholds
        if threshold != current[label]:
            # The thresholds of all classes add up to 1, so the others make room in proportion.
            thresholds = replace_thresholds(spec.labels, current, {spec.labels[label]: threshold})
        is_given = decide_classes(logits, thresholds, are_logits=True) == label
        # In this unit, the class's examples weigh as much as their number.
        unit = amounts[label] / sizes[label]
        finds, alarms = (float(weights[is_given & rows].sum() / unit) for rows in (truth == label, truth != label))
        return finds, alarms, int(is_given.sum())

    trades = (
        _tabulate(spec.labels[label], int(sizes[label]), len(truth), current[label], partial(count_at, label))
        for label in _list_rare_classes(current, amounts.tolist())
    )
    return tuple(trade.model_copy(update={"is_weighted": is_weighted}) for trade in trades if trade is not None)


class BinnedScores(NamedTuple):
    """What the clients' sums say about two classes: as numbers of examples, or as their weights.

    Attributes:
        counts: [3, 2]: each class's right answers, examples and answers, at the current thresholds.
        histograms: [2, bins]: how many examples fall into each bin of the second class's logit. Row 0 counts the
            examples of the second class, and row 1 those of the first.
        logits: [bins]: the logit that each bin stands for.
    """

    counts: Array
    histograms: Array
    logits: Array

    def count_given(self, label: int, threshold: float | None) -> tuple[float, float]:
        """Return a class's finds and false alarms at a threshold, or with None at the current one."""
        if threshold is None:
            right, _, answers = self.counts[:, label].tolist()
            return right, answers - right
        # With two classes, a class is predicted if its probability reaches its threshold. The logarithm is that
        # threshold's logit. All examples of a bin count on the same side, which makes the result an estimate.
        # For the first class, the two histograms swap their roles, and the logits change their sign.
        is_given = (self.logits if label else -self.logits) >= math.log(threshold / (1 - threshold))
        finds, alarms = (self.histograms if label else self.histograms[::-1])[:, is_given].sum(1).tolist()
        return finds, alarms


def estimate_trades(spec: TaskSpec, counted: BinnedScores, weighted: BinnedScores) -> tuple[Trade, ...]:
    """Return the table for the rare one of two classes, estimated from the clients' sums. The tuple may be empty."""
    current = normalize_thresholds(spec.thresholds, 2)
    right, sizes, answers = counted.counts.tolist()
    amounts = weighted.counts[1].tolist()
    # Clients report their counts, which may contradict one another. The histograms' rows are in the reverse order of
    # the classes.
    is_consistent = counted.histograms.sum(1).tolist() == sizes[::-1] and all(
        0 <= right[at] <= min(sizes[at], answers[at]) for at in range(2)
    )
    rare = _list_rare_classes(current, amounts)
    if not is_consistent or not rare or weighted.histograms.min() < 0:
        return ()
    (label,) = rare

    def count_at(threshold: float) -> tuple[float, float, int]:
        other = None if threshold == current[label] else threshold
        # In this unit, the class's examples weigh as much as their number.
        finds, alarms = (one * sizes[label] / amounts[label] for one in weighted.count_given(label, other))
        return finds, alarms, int(sum(counted.count_given(label, other)))

    trade = _tabulate(spec.labels[label], sizes[label], sum(sizes), current[label], count_at)
    return () if trade is None else (trade.model_copy(update={"is_estimate": True}),)


def _list_rare_classes(thresholds: Sequence[float], sizes: Sequence[float]) -> list[int]:
    """Return the indices of the classes that get a table, the rarest first.

    Of two classes, one is always chosen. A class without test examples is left out.
    """
    # A low threshold marks a class as rare, too. Ties go to the class with fewer examples, and then to the later one.
    rarest_first = sorted(range(len(sizes)), key=lambda at: (thresholds[at], sizes[at], -at))
    if len(sizes) == 2:
        is_unequal = min(sizes) < RARE * max(sizes)  # then the rare class stays the same, whatever its threshold
        rare = [sizes.index(min(sizes))] if is_unequal else rarest_first[:1]
    else:
        largest = max(sizes)
        highest = max(thresholds)
        rare = [at for at in rarest_first if sizes[at] < RARE * largest or thresholds[at] < RARE * highest]
    return [at for at in rare if sizes[at] > 0][:MAX_TRADES]


def _tabulate(label: str, examples: int, total: int, current: float, count_at: CountAt) -> Trade | None:
    """Return a class's table for the round thresholds nearest to the `current` one; None if there is no other row.

    `label` is the class's name. It has `examples` of the `total` test examples. Any two rows differ by at least
    `limits.MIN_GROUP` answers, so that the table does not reveal the probability of a single example.
    """
    # Distance is measured between the logits of the thresholds.
    nearest = sorted(
        ROUND_THRESHOLDS, key=lambda candidate: abs(math.log(candidate / (1 - candidate) * (1 - current) / current))
    )
    others = [candidate for candidate in nearest if candidate != current][: 2 * MAX_ROWS]
    counts = {candidate: count_at(candidate) for candidate in (current, *others)}
    # A threshold cuts the examples into those that get the class and those below. `select_cuts` keeps, nearest first,
    # the cuts that leave `limits.MIN_GROUP` examples between any two. There are spare candidates for that.
    below = [total - counts[candidate][2] for candidate in others]
    kept = select_cuts(below, total, limits.MIN_GROUP, [total - counts[current][2]])[: MAX_ROWS - 1]
    if not kept:
        return None
    rows = []
    for threshold in sorted([current, *(others[at] for at in kept)]):
        found, false_alarms, _ = counts[threshold]
        answers = found + false_alarms
        rows.append(
            TradeRow(
                threshold=threshold,
                found=round(found),
                false_alarms=round(false_alarms),
                precision=found / answers if answers else None,
                is_current=threshold == current,
            )
        )
    return Trade(label=label, examples=examples, rows=tuple(rows), is_estimate=False)
