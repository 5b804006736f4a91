"""Compare a version with the one that it would replace.

These comparisons are shown to people. Whether a version goes live is decided in `server/comparison/gate.py`, which
shares `is_worse` and `allows_change` with them.

A *score* is a metric by which models can be ranked. A version's *verdict* says in words how good it is, and its
*caveats* are reasons to doubt its figures. Its *interface* is what it takes and answers, such as columns and classes.
The manifest's `lineage` records how the version was made. *Omissions* are examples that sites or devices have left out.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final

from edgetrain.common.text.names import listed
from edgetrain.common.text.warning_label import WARNING, has_label
from edgetrain.contracts import AT_SITES, Manifest, metric_of
from edgetrain.contracts.metrics import choose_shared_score
from edgetrain.contracts.quality import Quality
from edgetrain.contracts.verdicts import Comparison, InterfaceChange, Verdict
from edgetrain.models.evaluation.chance import estimate_margin, is_hidden_by_noise
from edgetrain.models.evaluation.omissions import list_omission_advice
from edgetrain.models.evaluation.score_notes import ADD_SCORE, explain_score
from edgetrain.models.evaluation.verdicts import (
    append_caveats,
    read_published_result,
    verdict_on,
)
from edgetrain.models.scoring.metric_words import format_apart, format_metric, name_metric

Metrics = Mapping[str, float]
#: Tolerance for rounding errors: 0.95 - 0.94 is slightly more than 0.01.
ROUNDING: Final = 1e-9
#: The end of the sentence which says that two versions may have been measured on different examples.
REMEDY: Final = "; `edgetrain evaluate` with both versions uses the same ones"
HAS_CAVEATS: Final = "Warning: its figures may not hold for new examples."


def is_worse(metric: str, new: float, old: float, margin: float = 0) -> bool:
    """Return whether `new` is worse than `old` by more than the margin, which for an error is a fraction of `old`."""
    return metric_of(metric).worsening(new, old) > margin + ROUNDING


def allows_change(change: InterfaceChange | None, *, is_accepted: bool | None) -> bool:
    """Return whether a change of interface may go live without a person.

    `is_accepted` is the operator's explicit choice. If there is none, a change may go live unless it refuses input that
    the live version answers.
    """
    if change is None:
        return True
    if is_accepted is None:
        return not change.refuses_input
    return is_accepted


def find_test_data(manifest: Manifest) -> str | None:
    """Return the id of the imported data set on whose test set a version was measured without noise, or None.

    Two versions' published metrics are known to be comparable only if they have the same id.
    """
    quality = manifest.lineage.results
    # `AT_SITES` stands in for an id if the operator has no data.
    dataset = manifest.lineage.test_dataset_id or manifest.lineage.dataset_id
    if quality is None:
        # Without detailed results, nothing records where it was tested, so that is inferred.
        is_in_cloud = not manifest.has_trainer and not manifest.lineage.is_private and not manifest.lineage.sites
    else:
        is_in_cloud = quality.tested_by == "cloud"
    if not is_in_cloud or not manifest.metrics or dataset in (None, AT_SITES):
        return None
    return dataset


def compare_versions(new: Manifest, old: Manifest, change: InterfaceChange | None = None) -> Comparison:
    """Compare two versions by the metrics with which they were published.

    If the `change` of interface shows that they have different classes, the result says that they cannot be compared.
    """
    if change is not None and (classes := [*change.added_classes, *change.removed_classes]):
        return Comparison(
            version=new.version,
            other_version=old.version,
            summary=(
                f"The published figures of versions {new.version} and {old.version} cannot be compared, "
                f"because only one of them has the {'classes' if classes[1:] else 'class'} {listed(classes)}; "
                "`edgetrain evaluate` with both versions measures them on the same examples."
            ),
            interface_change=change,
        )
    is_same_data = find_test_data(new) is not None and find_test_data(new) == find_test_data(old)
    # `test_part` is set if only half of the test set was reported, because the other half chose the round.
    is_same_data &= new.lineage.test_part == old.lineage.test_part
    is_same_data &= _count_tests(new) == _count_tests(old) or None in (_count_tests(new), _count_tests(old))
    caveats = list_unshared_caveats(verdict_on(new), verdict_on(old))
    chance = explain_published_chance(new, new.metrics, old.metrics)
    return compare_metrics(
        new.version,
        new.metrics,
        old.version,
        old.metrics,
        is_same_data=is_same_data,
        caveats=caveats,
        chance=chance,
        deviation=math.hypot(*(one.lineage.metrics_deviation or 0 for one in (new, old))),
    ).model_copy(update={"interface_change": change})


def _count_tests(manifest: Manifest) -> int | None:
    """Return on how many test examples a version was measured, which are fewer if it has trained on some."""
    quality = manifest.lineage.results
    if isinstance(quality, Quality):
        return quality.test.pictures
    return None if quality is None else quality.examples


def explain_chance(
    version: int,
    metrics: Metrics,
    intervals: Mapping[str, tuple[float, float]],
    other_metrics: Metrics,
    margin: float | None = None,
) -> str | None:
    """Return a sentence if another version's score differs from this one's by no more than chance explains.

    The sentence is only shown, and decides nothing.

    Args:
        version: the number of the version whose intervals are known.
        metrics: its metrics.
        intervals: the 95 % confidence intervals of some of these.
        other_metrics: the metrics of the version with which it is compared.
        margin: the largest difference that chance explains over the examples' sources. It replaces the intervals.
    """
    metric = choose_shared_score(metrics, other_metrics)
    if metric is None or (difference := abs(metrics[metric] - other_metrics[metric])) <= ROUNDING:
        return None
    if margin is not None:
        amount = format_metric(metric, min(margin, 1) if metric_of(metric).is_share else margin)
        sentence = f"The difference may be chance, which explains up to {amount} on these examples."
        return sentence if difference <= margin else None
    low, high = intervals.get(metric, (math.inf, -math.inf))
    if not low <= other_metrics[metric] <= high:
        return None
    ends = f"{format_metric(metric, low).removesuffix(' %')} to {format_metric(metric, high)}"
    return f"The difference may be chance: version {version}'s {name_metric(metric)} is {ends} with 95 % confidence."


def explain_published_chance(
    manifest: Manifest, metrics: Metrics, other_metrics: Metrics, margin: float | None = None
) -> str | None:
    """Return the sentence of `explain_chance`, by the intervals with which a version was published.

    Args:
        manifest: the version.
        metrics: its metrics in the comparison, which may have been measured later.
        other_metrics: those of the version with which it is compared.
        margin: as in `explain_chance`, if the measurement of both versions has given one.
    """
    published = read_published_result(manifest)
    # An interval says nothing about a result on other examples. The same ones give the same value, up to rounding.
    metric = choose_shared_score(metrics, other_metrics) or ""
    is_published = math.isclose(metrics.get(metric, math.nan), published.metrics.get(metric, math.nan), rel_tol=1e-6)
    if margin is None and is_published:
        margin = estimate_margin(manifest.lineage.results, metrics, other_metrics)
    return explain_chance(manifest.version, metrics, published.intervals if is_published else {}, other_metrics, margin)


def list_unshared_caveats(first: Verdict | None, second: Verdict | None) -> list[str]:
    """Return the caveats that only one of two verdicts has, and that make their comparison unfair."""
    one, other = (set(verdict.caveats if verdict else ()) for verdict in (first, second))
    return sorted(one ^ other)


def compare_metrics(
    version: int,
    metrics: Metrics,
    other: int,
    other_metrics: Metrics,
    *,
    is_same_data: bool,
    remedy: str = REMEDY,
    caveats: Sequence[str] = (),
    chance: str | None = None,
    deviation: float = 0,
) -> Comparison:
    """Compare a version with another one by the first score that both have; by the loss if they share no other.

    Args:
        version: the number of the version that is judged.
        metrics: its metrics.
        other: the number of the version with which it is compared.
        other_metrics: that version's metrics.
        is_same_data: whether both are known to have been measured on the same examples.
        remedy: ends the sentence which says that the examples may differ.
        caveats: sentences that are added to the summary.
        chance: the sentence of `explain_chance`, if chance may explain the difference.
        deviation: the standard deviation of the noise in the difference. No version is worse by noise alone.
    """
    metric = choose_shared_score(metrics, other_metrics)
    if metric is None:
        cause = explain_missing_score(metrics, other_metrics)
        if not (metrics and other_metrics):
            cause = f"version {other if metrics else version} was never measured"
        return Comparison(
            version=version,
            other_version=other,
            summary=f"Version {version} cannot be compared with version {other}: {cause}.",
        )
    value = metrics[metric]
    other_value = other_metrics[metric]
    is_hidden = is_hidden_by_noise(value, other_value, deviation)
    worse = not is_hidden and is_worse(metric, value, other_value)
    shown, other_shown = format_apart(metric, value, other_value)
    if worse:
        relation = "worse than"
    elif is_worse(metric, other_value, value):
        relation = "better than"
    else:
        relation = "as good as"
    scores = f"{relation} version {other}: its {name_metric(metric)} is {shown}, compared with {other_shown}"
    verb = "is" if chance is None else "seems"
    summary = f"Version {version} {verb} {scores} on the same test examples."
    if not is_same_data:
        summary = f"Version {version} seems {scores}. They may have been measured on different examples{remedy}."
    if is_hidden:
        summary = (
            f"The noise hides whether version {version} is better or worse than version {other}: "
            f"its {name_metric(metric)} is {shown}, compared with {other_shown}."
        )
    if (why := explain_score(metric, [name for name in metrics if name in other_metrics])) is not None:
        summary = f"{summary} {why}"
    if chance is not None:
        caveats = [chance, *caveats]
    return Comparison(
        version=version,
        other_version=other,
        metric=metric,
        value=value,
        other_value=other_value,
        is_same_data=is_same_data,
        is_worse=worse,
        summary=" ".join([summary, *dict.fromkeys(caveats)]),
    )


def explain_missing_score(metrics: Metrics, other_metrics: Metrics) -> str:
    """Return why `choose_shared_score` finds no score in two results. The text can follow "because"."""
    if metrics.keys().isdisjoint(other_metrics):
        return "they have no metric in common"
    return f"none of the metrics that both have is a score: {ADD_SCORE}"


def warn_beside_verdict(manifest: Manifest) -> str | None:
    """Return the warning with which a run promotes its version.

    It leaves out the caveats, which the run's verdict has.
    """
    verdict = verdict_on(manifest)
    if verdict is None:
        return None
    if verdict.warning:
        return verdict.warning
    return HAS_CAVEATS if verdict.caveats else None


def warn_about(
    manifest: Manifest, comparison: Comparison | None = None, onnx_caveats: Sequence[str] = ()
) -> str | None:
    """Return the warning with which a version goes live, or None.

    It joins the verdict's warning, the finding that the version is worse, its caveats, and the changes of its
    thresholds and interface.
    """
    verdict = append_caveats(verdict_on(manifest), onnx_caveats)
    warnings = [] if verdict is None or verdict.warning is None else [verdict.warning]
    if comparison is not None and comparison.is_worse:
        summary = comparison.summary
        warnings.append(summary if warnings else f"{WARNING}{summary[0].lower()}{summary[1:]}")
    if verdict is not None and verdict.caveats:
        # The text needs the word "Warning" once: from an earlier sentence, from the first caveat, or else from
        # `HAS_CAVEATS`.
        is_announced = warnings or has_label(verdict.caveats[0])
        warnings += [
            *([] if is_announced else [HAS_CAVEATS]),
            *(caveat for caveat in verdict.caveats if caveat not in " ".join(warnings)),
        ]
    if (results := manifest.lineage.results) is not None:
        warnings += list_omission_advice(results.omissions, manifest.task)
    if comparison is not None and comparison.threshold_change is not None and not comparison.is_worse:
        warnings.append(comparison.threshold_change)  # otherwise the summary has it
    if comparison is not None and comparison.interface_change is not None:
        warnings.append(comparison.interface_change.summary)
    return " ".join(warnings) or None
