"""The rules by which a new version's results on today's examples decide whether it goes live.

The *live* version is the one that is served now. The *gate* (`gate.decide_going_live`) is the one function that makes
this decision, and only it may import these rules. It also considers earlier results, which these rules ignore.

A `Decision` has reasons for programs, and a sentence for people. The reasons `first_version` and `no_worse` let a
version go live, `worse` and `worse_than_constant` reject it, and the others here leave it to a person.
A *constant box* is a detector's baseline, which answers every image with the same box.
"""

from collections.abc import Mapping
from typing import Final

from edgetrain.common.text.figures import counted, format_decimal
from edgetrain.contracts import metric_of
from edgetrain.models.evaluation.chance import is_hidden_by_noise
from edgetrain.models.evaluation.comparison import allows_change, explain_missing_score, is_worse
from edgetrain.models.evaluation.score_notes import explain_score
from edgetrain.server.comparison.decision import Decision, Reason
from edgetrain.server.comparison.facts import Scores, Unmeasured

#: With fewer independent test examples of all clients together, a person has to decide.
MIN_COMPARED_EXAMPLES: Final = 20


def judge_unmeasured(unmeasured: Unmeasured) -> Decision:
    """Leave a version without results to a person, unless it would replace none."""
    if unmeasured.live_version is None:
        why = f"there was no live version. It was not measured, because {unmeasured.cause}"
        return Decision(("first_version",), why)
    return _leave_to_person("not_comparable", unmeasured.cause)


def judge_scores(scores: Scores, *, margin: float, is_change_accepted: bool | None) -> Decision:
    """Decide by the results of both versions. The first rule that applies wins.

    Args:
        scores: `metrics` are the new version's results and `live_metrics` the live one's, and `metric` names the one
            that decides. `change` says how the versions' inputs and answers differ, if they do.
        margin: How much worse than the live version the new one may be. For an error, it is a fraction of the live
            version's.
        is_change_accepted: The user's answer to such a change. With None, it passes unless the new version would refuse
            input that the live one takes.
    """
    # Results that may be chance cannot show that a version is bad, either, so this comes before any rejection.
    if (doubt := check_conclusive(scores)) is not None:
        return doubt
    metric = scores.metric
    assert metric is not None, "results without a score are not conclusive"  # noqa: S101
    if (rejection := check_constant_box(scores.metrics)) is not None:
        return rejection

    score = "no score was measured"
    if metric in scores.metrics:
        score = f"{metric} is {format_decimal(scores.metrics[metric])}"
    if scores.live_version is None:
        return Decision(("first_version",), f"{score}, and there was no live version")

    on_change = "" if scores.change is None else _continue_with(scores.change.summary)
    if (obstacle := _find_obstacle(scores, metric)) is not None:
        why = f"{score}; version {scores.live_version} cannot be compared, because {obstacle}{on_change}"
        return Decision(("not_comparable",), why)

    live_value = scores.live_metrics[metric]
    has_lost = is_worse(metric, scores.metrics[metric], live_value, margin)
    result = _describe_result(metric, margin, has_lost=has_lost)
    # These sentences help to read the score, and decide nothing.
    remarks = filter(None, (explain_score(metric, scores.metrics), *scores.caveats))
    why = f"{score}, compared with {format_decimal(live_value)} for version {scores.live_version}: {result}"
    why += "".join(map(_continue_with, remarks)) + on_change
    if has_lost:
        return Decision(("worse",), why)
    if not allows_change(scores.change, is_accepted=is_change_accepted):
        return Decision(("unconfirmed_change",), f"its change of interface was not confirmed. Its {why}")
    return Decision(("no_worse",), why)


def check_conclusive(scores: Scores) -> Decision | None:
    """Return the decision on results that have no score, or whose difference may be chance; None for any others."""
    if scores.metric is None:
        return _leave_to_person("inconclusive", explain_missing_score(scores.metrics, scores.live_metrics))
    doubt = _explain_chance(scores, scores.metric)
    return None if doubt is None else _leave_to_person("inconclusive", doubt)


def check_constant_box(metrics: Mapping[str, float]) -> Decision | None:
    """Return the rejection of a detector that does not beat a constant box; None for any other model."""
    from edgetrain.models.detection.baselines import worse_than_constant  # here, so that routes start without NumPy

    why = worse_than_constant(dict(metrics))
    return None if why is None else Decision(("worse_than_constant",), why)


def _explain_chance(scores: Scores, metric: str) -> str | None:
    """Return why the difference between the two results may be chance, if it may."""
    if scores.live_version is None or _find_obstacle(scores, metric) is not None:
        return None
    value = scores.metrics[metric]
    live_value = scores.live_metrics[metric]
    both = f"{metric} {format_decimal(value)} and {format_decimal(live_value)}"
    independent = scores.examples
    if scores.effective_examples is not None:
        independent = min(independent, int(scores.effective_examples))
    if independent < MIN_COMPARED_EXAMPLES:
        if scores.is_count_private:
            return f"{both} rest on fewer than {MIN_COMPARED_EXAMPLES} independent examples"
        if scores.examples < MIN_COMPARED_EXAMPLES:
            return f"{both} rest on {scores.examples} examples, fewer than {MIN_COMPARED_EXAMPLES}"
        return (
            f"{both} rest on {scores.examples:,} examples that are worth only "
            f"{counted(independent, 'independent one')}, fewer than {MIN_COMPARED_EXAMPLES}"
        )
    # `deviation` is that of the noise which sites have added for privacy, and 0 without any.
    if is_hidden_by_noise(value, live_value, scores.deviation):
        return f"the sites' noise hides the difference between {both}"
    return None


def _find_obstacle(scores: Scores, metric: str) -> str | None:
    """Return why the two versions cannot be compared by this metric, if they cannot."""
    # It says why the live version could not be measured on these examples.
    if scores.obstacle is not None:
        return scores.obstacle
    if metric not in scores.metrics or metric not in scores.live_metrics:
        return explain_missing_score(scores.metrics, scores.live_metrics)
    return None


def _describe_result(metric: str, margin: float, *, has_lost: bool) -> str:
    """Return the words for the outcome. "Below the margin" means worse than it allows, also for an error."""
    if not margin:
        return "worse" if has_lost else "no worse"
    allowed = f"{100 * margin:g} %" if metric_of(metric).is_error else f"{margin:g}"
    return f"{'below' if has_lost else 'within'} the margin of {allowed}"


def _continue_with(sentence: str) -> str:
    """Return a sentence as it is appended to a decision's `why`, whose last full stop is left to the caller."""
    return f". {sentence.removesuffix('.')}"


def _leave_to_person(reason: Reason, cause: str) -> Decision:
    return Decision((reason,), f"it could not be judged, because {cause}")
