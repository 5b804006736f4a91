"""The gate's rules for a version's track record (ADR 86). Only `gate` may import them.

The *gate* decides whether a new version goes live. It first compares it with the live version on *today's examples*,
the current test examples. The *track record* adds what earlier versions have achieved. A version's *verdict* is the
rating of its quality by itself, without another version.

Today's test examples share the faults of today's training data, so winning on them is not enough. A version is also
held to *yardsticks*: the results with which the live version and earlier ones were published, and the amounts of data
that they have learned from. A shortfall never rejects it, but leaves the decision to a person. The thresholds below
are a matter of judgement, and were tried on generated data.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from math import hypot, sqrt
from statistics import median
from typing import Final

from edgetrain.common.text.names import listed
from edgetrain.contracts.assessment import ClientResults
from edgetrain.contracts.yardsticks import FoundExamples, ReleaseTerms, Yardstick
from edgetrain.models.evaluation.chance import scale_deviation
from edgetrain.models.evaluation.comparison import is_worse
from edgetrain.models.evaluation.worsening import compute_margin
from edgetrain.models.evaluation.yardsticks import compute_worth, find_shared_metric
from edgetrain.models.scoring.metric_words import format_metric, name_metric
from edgetrain.server.comparison.decision import Decision, Reason
from edgetrain.server.comparison.facts import TrackRecord

#: A version may lack this share of its predecessors' clients or examples.
MAX_LACKING_SHARE: Final = 0.25
#: A version knows a class if it finds this many independent test examples of it.
MIN_FINDS: Final = 5
#: A known class is lost if none of its examples is found. It is also lost if its recall is below this share of the
#: earlier one, and at the same time its finds are this many standard deviations fewer than expected.
MIN_KEPT_RECALL: Final = 0.5
MIN_LOST_DEVIATIONS: Final = 3


def judge_track_record(record: TrackRecord, today: Decision) -> Decision:
    """Return `today`, the decision on today's examples, with any doubts from the track record as further reasons.

    A doubt holds the version back for a person. If the version does not pass, the explanation also names a client
    whose labels may be wrong.
    """
    lost = _list_lost_classes(record)
    doubts = _find_doubts(record, today, lost)
    if not doubts and today.is_good_enough:
        return today
    hint = ""
    worth = compute_worth(record.own.test_examples, record.own.effective_examples)
    if (client := _find_disagreeing_client(record.by_client, worth)) is not None:
        hint = f". Check the labels of {client}, which disagree with the model clearly more than those of the others"
    if not doubts:
        return replace(today, why=today.why + hint)
    remedy = ""
    if "lacking_data" in doubts:  # this comes first, because the lost classes may be in the missing data
        remedy = "Restore the missing data"
    elif lost:
        remedy = f"Add examples of {listed(lost)}"
    why = f"{'; '.join(doubts.values())}{hint}. On today's examples, {today.why}"
    return Decision((*doubts, *today.reasons), why, remedy)


def _find_doubts(record: TrackRecord, today: Decision, lost: list[str]) -> dict[Reason, str]:
    """Return each reason to distrust the version, with its sentence."""
    doubts: dict[Reason, str] = {}
    # A forecast's error follows the season and the clients' levels, so earlier results are not comparable.
    if not record.is_forecast and (lower := _find_shortfall(record, _explain_lower_result)):
        doubts["lower_result"] = lower
    if lacking := _find_shortfall(record, _explain_lacking_data):
        doubts["lacking_data"] = lacking
    if lost:
        doubts["lost_class"] = f"it has lost the {'classes' if len(lost) > 1 else 'class'} {listed(lost)}"
    # Without an earlier result to hold it to, only the verdict can show that a model is useless.
    needs_verdict = record.terms.live_version is None or record.is_forecast
    is_poor = record.verdict is not None and record.verdict.is_poor
    if needs_verdict and is_poor and today.is_good_enough:
        doubts["poor_verdict"] = "its verdict is that it is a poor model"
    return doubts


def _name_yardsticks(terms: ReleaseTerms) -> dict[str, Yardstick]:
    """Return the yardsticks that the terms have, each under the words that name it in a sentence."""
    expected = {f"version {terms.live_version}": terms.live, "earlier versions": terms.earlier}
    return {whose: yardstick for whose, yardstick in expected.items() if yardstick is not None}


def _find_shortfall(record: TrackRecord, explain: Callable[[Yardstick, Yardstick, str], str | None]) -> str | None:
    """Return what `explain` says about the first yardstick that the version misses. The second would only repeat it."""
    for whose, yardstick in _name_yardsticks(record.terms).items():
        if (shortfall := explain(record.own, yardstick, whose)) is not None:
            return shortfall
    return None


def _explain_lower_result(new: Yardstick, old: Yardstick, whose: str) -> str | None:
    """Return a sentence if `new` is clearly worse than `old` in a metric that both have. `whose` names `old`."""
    if (metric := find_shared_metric(new, old)) is None:
        return None
    # The smaller test set leaves more to chance. An unknown size is 0, and if both are unknown, the margin is widest.
    examples = min(filter(None, (new.independent_examples, old.independent_examples)), default=1)
    # `deviation` is that of the noise which sites have added to a result. The two noises are independent.
    deviation = scale_deviation(metric, old.metrics[metric], hypot(new.deviation, old.deviation))
    margin = compute_margin(metric, examples, deviation)
    if not is_worse(metric, new.metrics[metric], old.metrics[metric], margin):
        return None
    value = format_metric(metric, new.metrics[metric])
    expected = format_metric(metric, old.metrics[metric])
    return (
        f"its {name_metric(metric)} of {value} is clearly worse than the {expected} that {whose} had when published, "
        "each on the test set of its own training"
    )


def _explain_lacking_data(new: Yardstick, old: Yardstick, whose: str) -> str | None:
    """Return a sentence if `new` has learned from far fewer clients or examples than `old`, which `whose` names."""
    counts = {
        "clients": (new.training.clients, old.training.clients),
        # Rounds differ if their clients are sampled, so the largest new round is held to the smallest earlier one.
        "examples": (new.training.max_examples, old.training.min_examples),
    }
    for noun, (count, expected) in counts.items():
        if 0 < count < (1 - MAX_LACKING_SHARE) * expected:  # 0 is unknown or private
            return f"{whose} learned from {expected:,} {noun}, and this one from only {count:,}"
    return None


def _list_lost_classes(record: TrackRecord) -> list[str]:
    """Return the classes that an earlier version has known, and that the new one does not find or has not learned."""
    # `finds` and `live_finds` are counted on today's examples. A yardstick's `classes` are the same counts on the test
    # set of its own training.
    lost = _compare_finds(record.finds, record.live_finds)
    own = record.own
    for old in _name_yardsticks(record.terms).values():
        lost |= _compare_finds(own.classes, old.classes)
        if own.training.classes:  # only imports count their training examples by class
            lost |= set(old.training.classes) - set(own.training.classes)
    if record.accepted_classes is not None:
        # These are the classes that the task still has. One that a person has removed is not missed.
        lost &= set(record.accepted_classes)
    return sorted(lost)


def _compare_finds(new: Mapping[str, FoundExamples], old: Mapping[str, FoundExamples]) -> set[str]:
    """Return the classes that `old` knows and `new` does not. Without counts by class, none is known to be lost."""
    if not new:
        return set()
    known = {name: found for name, found in old.items() if found.independent_finds >= MIN_FINDS}
    return {name for name in known if _is_lost(new.get(name), known[name])}


def _is_lost(found: FoundExamples | None, known: FoundExamples) -> bool:
    """Return whether a class is found not at all, or far less often than its earlier recall predicts."""
    if found is None or not found.right:
        return True
    expected = known.recall * found.examples * found.worth
    # The standard deviation of a count is at most the root of its mean.
    return found.independent_finds < min(MIN_KEPT_RECALL * expected, expected - MIN_LOST_DEVIATIONS * sqrt(expected))


def _find_disagreeing_client(results: ClientResults | None, worth: float) -> str | None:
    """Return the weakest client whose result is clearly worse than the usual one. An example counts as `worth`."""
    if results is None:
        return None
    usual = results.p50
    # `weakest` has up to 100 clients, the worst first. If those are all, the worst would pull the median towards its
    # own value, so the median is taken without it.
    if len(results.weakest) == results.clients:
        usual = median(one.value for one in results.weakest[1:])
    for one in results.weakest:
        if is_worse(results.metric, one.value, usual, compute_margin(results.metric, one.examples * worth)):
            return one.client
    return None
