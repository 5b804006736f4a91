"""Decide whether a version may go live without a person (ADR 86).

Today's test examples share the faults of today's training data, so winning on them is not enough.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from math import hypot, sqrt
from statistics import median
from typing import Final

from edgetrain.common.text.figures import format_metric, name_metric
from edgetrain.common.text.names import listed
from edgetrain.contracts.assessment import ClientResults
from edgetrain.contracts.verdicts import Verdict
from edgetrain.contracts.yardsticks import FoundExamples, ReleaseTerms, Yardstick
from edgetrain.models.evaluation.comparison import Decision, is_worse
from edgetrain.models.evaluation.worsening import compute_margin
from edgetrain.models.evaluation.yardsticks import find_shared_metric

#: A version may lack this share of its predecessors' clients or examples.
MAX_LACKING_SHARE: Final = 0.25
#: A version knows a class if it finds this many of its test examples.
MIN_FINDS: Final = 5
#: A class is also lost if its recall falls below this share of the earlier one, by this many standard deviations.
MIN_KEPT_RECALL: Final = 0.5
MIN_LOST_DEVIATIONS: Final = 3


@dataclass(frozen=True)
class Candidate:
    """A new version's results, and its comparison with the live version."""

    own: Yardstick
    #: The result of `decide_promotion`, on today's examples.
    compared: Decision
    verdict: Verdict | None = None
    #: What the new and the live version find among today's examples.
    finds: Mapping[str, FoundExamples] = field(default_factory=dict)
    live_finds: Mapping[str, FoundExamples] = field(default_factory=dict)
    #: Only if operators may see results by client.
    by_client: ClientResults | None = None
    #: The task's classes, if a person has allowed changes of interface. Then no other class is missed.
    accepted_classes: Collection[str] | None = None
    #: The error of a forecast follows the season and the clients' levels,
    #: so its verdict takes the place of earlier results.
    is_forecast: bool = False


def decide_release(new: Candidate, terms: ReleaseTerms) -> Decision:
    """Return the comparison's decision, unless there is a reason to leave the version to a person."""
    expected = {f"version {terms.live_version}": terms.live, "earlier versions": terms.earlier}
    yardsticks = {whose: one for whose, one in expected.items() if one is not None}
    doubts = []
    checks = [_explain_lacking_data] if new.is_forecast else [_explain_lower_result, _explain_lacking_data]
    for explain in checks:
        reasons = (explain(new.own, one, whose) for whose, one in yardsticks.items())
        doubts += [*filter(None, reasons)][:1]
    if lost := _list_lost_classes(new, yardsticks.values()):
        doubts.append(f"it has lost the {'classes' if lost[1:] else 'class'} {listed(lost)}")
    needs_verdict = terms.live_version is None or new.is_forecast
    if needs_verdict and new.compared.is_good_enough and new.verdict is not None and new.verdict.is_poor:
        doubts.append("its verdict is that it is a poor model")
    if not doubts and new.compared.is_good_enough:
        return new.compared
    hint = ""
    if (client := _find_disagreeing_client(new.by_client)) is not None:
        hint = f". Check the labels of {client}, which disagree with the model clearly more than those of the others"
    if not doubts:
        return new.compared._replace(why=new.compared.why + hint)
    why = f"{'; '.join(doubts)}{hint}. On today's examples, {new.compared.why}"
    remedy = ""
    if any(_explain_lacking_data(new.own, one, whose) for whose, one in yardsticks.items()):
        remedy = "Restore the missing data"
    elif lost:
        remedy = f"Add examples of {listed(lost)}"
    return Decision(is_good_enough=False, why=why, needs_person=True, remedy=remedy)


def _explain_lower_result(new: Yardstick, old: Yardstick, whose: str) -> str | None:
    if (metric := find_shared_metric(new, old)) is None:
        return None
    examples = min(filter(None, (new.test_examples, old.test_examples)), default=1)
    margin = compute_margin(metric, examples, hypot(new.deviation, old.deviation))
    if not is_worse(metric, new.metrics[metric], old.metrics[metric], margin):
        return None
    value, expected = (format_metric(metric, one.metrics[metric]) for one in (new, old))
    return (
        f"its {name_metric(metric)} of {value} is clearly worse than the {expected} that {whose} had when published, "
        "each on the test set of its own training"
    )


def _explain_lacking_data(new: Yardstick, old: Yardstick, whose: str) -> str | None:
    counts = {
        "clients": (new.training.clients, old.training.clients),
        "examples": (new.training.max_examples, old.training.min_examples),
    }
    for noun, (count, expected) in counts.items():
        if 0 < count < (1 - MAX_LACKING_SHARE) * expected:
            return f"{whose} learned from {expected:,} {noun}, and this one from only {count:,}"
    return None


def _list_lost_classes(new: Candidate, yardsticks: Collection[Yardstick]) -> list[str]:
    lost = _compare_finds(new.finds, new.live_finds)
    for old in yardsticks:
        lost |= _compare_finds(new.own.classes, old.classes)
        if new.own.training.classes:
            lost |= {*old.training.classes} - {*new.own.training.classes}
    if new.accepted_classes is not None:
        lost &= {*new.accepted_classes}
    return sorted(lost)


def _compare_finds(new: Mapping[str, FoundExamples], old: Mapping[str, FoundExamples]) -> set[str]:
    """Return the classes that `old` knows and `new` does not. Without counts by class, none is known to be lost."""
    if not new:
        return set()
    return {name for name, known in old.items() if known.right >= MIN_FINDS and _is_lost(new.get(name), known)}


def _is_lost(found: FoundExamples | None, known: FoundExamples) -> bool:
    if found is None or not found.right:
        return True
    expected = known.recall * found.examples
    return found.right < min(MIN_KEPT_RECALL * expected, expected - MIN_LOST_DEVIATIONS * sqrt(expected))


def _find_disagreeing_client(results: ClientResults | None) -> str | None:
    """Return the weakest client whose result is clearly worse than the usual one."""
    if results is None:
        return None
    usual = median(one.value for one in results.weakest[1:]) if len(results.weakest) == results.clients else results.p50
    for one in results.weakest:
        if is_worse(results.metric, one.value, usual, compute_margin(results.metric, one.examples)):
            return one.client
    return None
