"""Say which of a task's results a score histogram gives (`edgetrain.models.runtime.metrics.score_histograms`).

This module does not import NumPy.
"""

from typing import Final

from edgetrain.contracts import SHORT_METRICS, TaskSpec
from edgetrain.contracts.metrics import ACCURACIES, MAE, MSE, RMSE

#: The scores that need counts of each class, and the most classes for which a histogram has room.
OF_CLASSES: Final = frozenset({"balanced_accuracy", "f1_score"})
MAX_COUNTED_CLASSES: Final = 100
#: The scores that need the order of the examples' probabilities. A histogram has that for two classes.
OF_RANKS: Final = frozenset({"auc", "pr_auc"})
OF_ERRORS: Final = frozenset({MAE, MSE, RMSE})
#: Why `find_noisy_score` finds none.
NO_NOISY_SCORE: Final = (
    "noisy_metrics are for numbers, or for one class for each example with the metric accuracy, balanced_accuracy, "
    "f1_score, or for two classes auc or pr_auc; and not for trainers, heads or a label for each step"
)


def has_probabilities(spec: TaskSpec) -> bool:
    """Return whether a histogram can show if the probabilities of a task's models are true."""
    return spec.kind == "classification" and _has_one_answer(spec)


def find_noisy_score(spec: TaskSpec) -> str | None:
    """Return the first of a task's metrics that a histogram gives, or None. That is usually the one which decides.

    R² would need the labels' variance, so the RMSE stands in for it, which orders models in the same way.
    """
    if has_probabilities(spec):
        known = set(ACCURACIES)
        if len(spec.labels) <= MAX_COUNTED_CLASSES:
            known |= OF_CLASSES
        if len(spec.labels) == 2:
            known |= OF_RANKS
        return _find_first(spec, known)
    if spec.kind != "regression" or not _has_one_answer(spec):
        return None
    first = _find_first(spec, {*OF_ERRORS, "r2_score"})
    return first if first is not None and SHORT_METRICS.get(first, first) in OF_ERRORS else RMSE


def find_accuracy(spec: TaskSpec) -> str | None:
    """Return the task's name for the share of examples that get the right class, if a histogram gives that."""
    return _find_first(spec, set(ACCURACIES)) if has_probabilities(spec) else None


def has_histogram(spec: TaskSpec) -> bool:
    """Return whether a histogram shows anything about a task's models."""
    return has_probabilities(spec) or find_noisy_score(spec) is not None


def can_measure_with_noise(spec: TaskSpec, *, wants_histogram: bool) -> bool:
    """Return whether a site has a noisy tally to send. Without a histogram, a tally has room only for an accuracy."""
    return (find_noisy_score(spec) if wants_histogram else find_accuracy(spec)) is not None


def _has_one_answer(spec: TaskSpec) -> bool:
    """Return whether Edgetrain itself computes one answer for each example, so that it can bound what one adds."""
    return not spec.steps and not spec.heads and spec.trainer is None


def _find_first(spec: TaskSpec, known: set[str]) -> str | None:
    names = (name for name in spec.metrics if name not in spec.own_metrics)
    return next((name for name in names if SHORT_METRICS.get(name, name) in known), None)
