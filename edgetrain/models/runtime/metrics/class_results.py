"""Assess a model's classes or labels: the results of each, the constant answer, and the worst examples.

`assess_counts` needs only counts, which sites and devices can share. `assess_classes` needs the answer for each
example. The intervals here are those of independent examples, which `source_intervals.py` replaces where they are not.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import Kind, TaskSpec
from edgetrain.contracts.assessment import MAX_CONFUSED_CLASSES, Assessment, ClassCounts, ClassWeights, WorstExample
from edgetrain.models.runtime.metrics.answer_rows import AnswerRows, name_columns
from edgetrain.models.runtime.metrics.task_metrics import answers_of
from edgetrain.models.scoring.intervals import combine_intervals, compute_wilson_interval, count_sources

#: With test examples of fewer sources, chance can explain that a class is never given.
MIN_MISSED_SOURCES: Final = 3


def assess_classes(known: Assessment, spec: TaskSpec, rows: AnswerRows, worst_count: int) -> Assessment:
    """Return the assessment `known` with the results by class or label, and at most so many worst examples."""
    answered = answers_of(spec.kind, rows.labels, rows.answers, spec.thresholds)
    names = name_columns(spec, answered.raw.shape[1])
    fields: dict[str, Any] = {}
    if spec.kind == "multilabel":
        counts = answered.counts
        weights = None if rows.weights is None else replace(answered, weights=rows.weights).counts
    else:
        truth = answered.given.astype(np.int64)
        chosen = answered.decided
        counts = _count_classes(truth, chosen, len(names), None)
        weights = None if rows.weights is None else _count_classes(truth, chosen, len(names), rows.weights)
        fields["confusion"] = _count_confusion(names, truth, chosen, counts)
        # The worst examples are the wrong ones whose true class has got the lowest probability.
        wrong = np.flatnonzero(truth != chosen) if worst_count else np.arange(0)
        chances = answered.log_chances[wrong, truth[wrong]] if len(wrong) else wrong
        fields["worst"] = tuple(
            WorstExample(row=row, truth=names[truth[row]], answer=names[chosen[row]])
            for row in wrong[np.argsort(chances, kind="stable")][:worst_count].tolist()
        )
    found = assess_counts(known, spec.kind, names, counts, len(answered.raw), weights, rows.total_weight)
    if rows.sources is not None:
        fields["never_given"] = tuple(
            name
            for name in found.never_given
            if count_sources(rows.sources[answered.truth[:, names.index(name)]]) >= MIN_MISSED_SOURCES
        )
    return found.model_copy(update=fields)


def assess_counts(
    known: Assessment,
    kind: Kind,
    names: Sequence[str],
    counts: Array,
    rows: int,
    weights: Array | None = None,
    total_weight: float | None = None,
) -> Assessment:
    """Return the assessment `known` with the scores, baseline and results by class that follow from counts.

    Args:
        known: the assessment so far.
        kind: classification or multilabel.
        names: the names of the classes or labels.
        counts: [3, labels]: each label's right answers, its examples, and how often it was answered.
        rows: how many examples, or steps of examples, were counted.
        weights: the sums of the sample weights of what `counts` counts, from which the scores then follow.
        total_weight: the sum of the weights of all rows.
    """
    counts = _make_consistent(counts)
    right, true, chosen = amounts = counts if weights is None else _make_consistent(weights)
    # The class with the lowest recall comes first, and classes without examples come last.
    classes = {
        names[label]: ClassCounts(
            **_name_counts(counts[:, label].astype(np.int64)),
            weights=None if weights is None else ClassWeights(**_name_counts(amounts[:, label])),
        )
        for label in sorted(
            np.flatnonzero(true + chosen).tolist(),
            key=lambda label: (not true[label], right[label] / (true[label] or 1)),
        )
    }
    never = tuple(name for name, one in classes.items() if one.examples >= MIN_MISSED_SOURCES and not one.answers)
    fields: dict[str, Any] = {"classes": classes, "never_given": never}
    if kind == "multilabel":
        total = total_weight or rows
        # Missed labels (true - right) plus false alarms (chosen - right). The best constant answer for a label is
        # always or never, whichever is wrong less often.
        wrong = (true + chosen - 2 * right).sum()
        wrong_if_constant = np.minimum(true, total - true).sum()
        scores, baseline = ({"accuracy": float(1 - one / total / len(names))} for one in (wrong, wrong_if_constant))
        return known.model_copy(update={**fields, "scores": scores, "baseline": baseline})
    if not true.any():
        return known
    # The steps of one example depend on each other, so they count as one for the intervals: `sizes` scales each class's
    # number of rows down to examples.
    recalls = right[true > 0] / true[true > 0]
    sizes = counts[1, true > 0] * min(1, known.examples / rows)
    accuracy = float(right.sum() / true.sum())
    of_recalls = [compute_wilson_interval(*one) for one in zip(recalls, sizes, strict=True)]
    intervals = {
        "accuracy": compute_wilson_interval(accuracy, sizes.sum()),
        "balanced_accuracy": combine_intervals(recalls, of_recalls),
    }
    fields["scores"] = {"accuracy": accuracy, "balanced_accuracy": float(recalls.mean())}
    # Always answering with the most frequent class (`constant`) finds all of that class, and none of the others.
    fields["baseline"] = {"accuracy": float(true.max() / true.sum()), "balanced_accuracy": 1 / len(recalls)}
    return known.model_copy(update={**fields, "constant": names[true.argmax()], "intervals": intervals})


def _make_consistent(counts: Array) -> Array:
    """Return counts that can be true. Those that clients report may contradict one another."""
    right, true, chosen = np.maximum(counts, 0)
    return np.stack([np.minimum(right, np.minimum(true, chosen)), true, chosen])


def _name_counts(counts: Array) -> dict[str, Any]:
    return dict(zip(("right", "examples", "answers"), counts.tolist(), strict=True))


def _count_classes(truth: Array, chosen: Array, classes: int, weights: Array | None) -> Array:
    """Return the `counts` of `assess_counts`, or with `weights` their sums."""
    is_right = truth == chosen
    right = np.bincount(truth[is_right], None if weights is None else weights[is_right], classes)
    return np.stack([right, np.bincount(truth, weights, classes), np.bincount(chosen, weights, classes)])


def _count_confusion(names: Sequence[str], truth: Array, chosen: Array, counts: Array) -> dict[str, dict[str, int]]:
    """Return the confusion matrix as true class -> answered class -> count; empty if there are too many classes."""
    if np.count_nonzero(counts.any(0)) > MAX_CONFUSED_CLASSES:
        return {}
    confusion: dict[str, dict[str, int]] = {}
    # Each pair of a true and an answered class is encoded as one number, so that `np.unique` can count the pairs.
    for cell, count in zip(*np.unique(truth * len(names) + chosen, return_counts=True), strict=True):
        confusion.setdefault(names[cell // len(names)], {})[names[cell % len(names)]] = int(count)
    return confusion
