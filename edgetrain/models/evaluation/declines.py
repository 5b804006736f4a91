"""The rule by which a model has declined during a run, and the earlier round that should replace it (ADR 53).

A run without `keep` publishes that round, and the verdict on any other run names it. Both use `find_decline`.

The *score* is the metric by which the task's models are compared. A decline is *steady* if it is a lasting trend of
the score or the loss, as with overfitting, and *clear* if an earlier score lies outside the last one's interval.
"""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from edgetrain.contracts import metric_of
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import is_score
from edgetrain.contracts.quality import Findings
from edgetrain.contracts.results import ModelResults, find_effective
from edgetrain.contracts.round_metrics import Decline
from edgetrain.models.evaluation.assessments import name_first_metric
from edgetrain.models.evaluation.chance import estimate_chance

#: A round is clearly better than another by more than the confidence interval,
#: or without one by this much (`Metric.worsening`). A steady decline has to be as large.
CLEAR_DIFFERENCE: Final = 0.03
#: A smaller difference is no decline, however narrow the interval is. Most runs then need no interval for the choice.
MIN_DECLINE: Final = 0.005
#: It takes this many rounds after the best one to tell a steady decline from chance.
MIN_DECLINING_ROUNDS: Final = 12

#: A model's results in detail, if there are any.
DetailedResults = ModelResults | Findings | None


class Measured(NamedTuple):
    """A round's test metrics, and the sites or devices whose examples have given them; none if the cloud has."""

    metrics: Mapping[str, float]
    testers: frozenset[str] = frozenset()


def find_decline(
    rounds: Mapping[int, Measured],
    score: str,
    assess: Callable[[], DetailedResults] | None,
    *,
    trusts_trends: bool = True,
) -> Decline | None:
    """Return how the model of the last measured round has declined, or None if it has not.

    Args:
        rounds: the results by round, in order.
        score: the task's score.
        assess: returns that model's results in detail, and is called only if they matter. With None, only a steady
            decline counts.
        trusts_trends: whether a steady decline counts.
    """
    measured = {number: one for number, one in rounds.items() if score in one.metrics}
    if not measured or not is_score(score):
        return None
    last = measured[max(measured)]
    if trusts_trends and _has_declined_steadily(measured, score, _find_best(measured, score)):
        return _describe(measured, score, _choose_round(measured, score), is_steady=True)
    # Other owners have other test examples, so a single round of theirs may only have been easier.
    alike = {number: one for number, one in measured.items() if one.testers == last.testers}
    best = alike[_find_best(alike, score)].metrics[score]
    own = last.metrics[score]
    is_large = metric_of(score).worsening(own, best) > MIN_DECLINE
    if assess is not None and is_large and is_clearly_better(assess(), score, best, own):
        return _describe(alike, score, _choose_round(alike, score), is_steady=False)
    if not trusts_trends or not all("loss" in one.metrics for one in measured.values()):
        return None
    # The probabilities of an overfitting classifier become too extreme long before its score suffers.
    number = _find_lowest_loss(measured, score, own)
    if _has_declined_steadily(measured, "loss", number):
        return _describe(measured, "loss", number, is_steady=True)
    return None


def list_candidates(rounds: Mapping[int, Measured], score: str) -> list[int]:
    """Return the rounds that `find_decline` may name, whatever rounds follow: no other has a better score and loss."""
    measured = {number: one for number, one in rounds.items() if score in one.metrics}
    return sorted({_find_lowest_loss(measured, score, one.metrics[score]) for one in measured.values()})


def is_clearly_better(results: DetailedResults, metric: str, other: float, own: float) -> bool:
    """Return whether another value of a metric is better than a model's `own` by more than chance explains."""
    # By how much `own` is worse than `other`: a difference, or for most errors a fraction.
    gain = metric_of(metric).worsening(own, other)
    interval = None
    if isinstance(results, Assessment):
        # A task may call its score by a short name, such as `mae`.
        full_name = name_first_metric(results) if metric == results.metric else metric
        interval = results.intervals.get(metric) or results.intervals.get(full_name)
    if interval is None:
        effective = find_effective(results)
        return gain > max(CLEAR_DIFFERENCE, 0 if effective is None else estimate_chance(effective))
    low, high = interval
    return gain > 0 and not low <= other <= high


def _find_best(rounds: Mapping[int, Measured], score: str) -> int:
    """Return the round with the best score; in a tie, the latest."""
    return min(rounds, key=lambda number: (_rank(score, rounds[number].metrics[score]), -number))


def _choose_round(rounds: Mapping[int, Measured], score: str) -> int:
    """Return the round with the lowest loss among those whose score is at least as near to the best as to the last.

    The best score itself owes more to luck with the test examples, on which the round is also reported.
    """
    best = rounds[_find_best(rounds, score)].metrics[score]
    return _find_lowest_loss(rounds, score, (best + rounds[max(rounds)].metrics[score]) / 2)


def _find_lowest_loss(rounds: Mapping[int, Measured], score: str, bound: float) -> int:
    """Return the round with the lowest loss among those whose score is no worse than `bound`.

    In a tie, or without a loss, the better score wins, and then the later round.
    """
    ranks = {number: _rank(score, one.metrics[score]) for number, one in rounds.items()}
    worst = _rank(score, bound)
    good = (number for number, rank in ranks.items() if rank <= worst)
    return min(good, key=lambda number: (rounds[number].metrics.get("loss", 0), ranks[number], -number))


def _rank(metric: str, value: float) -> float:
    """Return a number that is lower for a better value."""
    return value if metric_of(metric).is_error else -value


def _has_declined_steadily(rounds: Mapping[int, Measured], metric: str, since: int) -> bool:
    """Return whether a metric has become steadily worse after round `since`.

    On a small test set, the confidence interval is so wide that it hides such a decline. But all rounds are measured on
    the same examples, so a lasting trend among them is meaningful within that interval, too.
    """
    best, *later = (one.metrics[metric] for number, one in rounds.items() if number >= since)
    if len(later) < MIN_DECLINING_ROUNDS or metric_of(metric).worsening(later[-1], best) <= CLEAR_DIFFERENCE:
        return False
    # Each round of the last third has to be worse than each round of the first third.
    ranks = [_rank(metric, value) for value in later]
    third = len(ranks) // 3
    return min(ranks[-third:]) > max(ranks[:third])


def _describe(rounds: Mapping[int, Measured], metric: str, number: int, *, is_steady: bool) -> Decline:
    value = rounds[number].metrics[metric]
    last_value = rounds[max(rounds)].metrics[metric]
    return Decline(round=number, metric=metric, value=value, last_value=last_value, is_steady=is_steady)
