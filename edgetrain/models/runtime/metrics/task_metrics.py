"""Compute a task's metrics for a model's output.

`measured` looks up each metric by its Keras name in `class_metrics.py` or `number_metrics.py`, and converts the labels
and answers into the format that it takes.

Evaluations call this with NumPy arrays (`evaluation.py`), and the compiler asks `can_measure` about a task's metrics.

`labels` are the true values, and `answers` are the model's outputs. The task's `kind` says what they are: for
`classification`, class numbers and logits; for `multilabel`, a 0 or 1 and a logit for each label; for `regression`,
true and predicted numbers; for `survival`, signed times and hazard ratios (`concordance.py`).
*Class metrics*, such as accuracy, take an `Answers`, which has the labels and logits
together. *Number metrics*, such as the mean squared error, take two arrays [rows, n].
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SHORT_METRICS, Kind
from edgetrain.contracts.metrics import CONCORDANCE
from edgetrain.models.runtime.metrics.class_metrics import CLASS_METRICS, Answers
from edgetrain.models.runtime.metrics.concordance import CHANCE, sum_pairs
from edgetrain.models.runtime.metrics.number_metrics import NUMBER_METRICS, OF_VARIANCE, average_rows

#: The usual loss of each kind of task. `centres` is a detector's loss (`models/detection/centres.py`).
LOSS_OF_KIND: Final[dict[Kind, str]] = {
    "classification": "softmax_cross_entropy",
    "multilabel": "binary_crossentropy",
    "regression": "mean_squared_error",
    "detection": "centres",
    "survival": "partial_likelihood",
}


def can_measure(kind: Kind, metric: str) -> bool:
    """Return whether a Keras metric is defined for this kind of task."""
    # `SHORT_METRICS` maps short names to full ones, such as `acc` to `accuracy`.
    name = SHORT_METRICS.get(metric, metric)
    if kind == "survival":
        return name == CONCORDANCE
    return name in NUMBER_METRICS or (kind != "regression" and name in CLASS_METRICS)


def measured(
    kind: Kind,
    metrics: Iterable[str],
    labels: Array,
    answers: Array,
    thresholds: Sequence[float] | None = None,
    *,
    only_defined: bool = False,
    weights: Array | None = None,
) -> dict[str, float]:
    """Return the value of each metric.

    If each step of an example (a position in a sequence, or a pixel) has an answer, the steps count as examples.
    For number metrics, a classifier's logits are converted into probabilities.

    Args:
        kind: the kind of task.
        metrics: the metrics' names.
        labels: class numbers [examples, ...], or one value for each label [examples, ..., n].
        answers: logits or predicted numbers, [examples, ..., n].
        thresholds: a classifier's decision threshold for each class.
        only_defined: whether to leave out a metric that would divide by 0. A mean over classes then also leaves out
            each class for which it would. Otherwise such a value counts as 0, and an AUC as 0.5.
        weights: the weight of each answer, [examples, ...]. At least one is positive.
    """
    labels, answers, weights = drop_weightless(labels, answers, weights)
    if kind == "survival":
        value = sum_pairs(labels, answers, weights).concordance
        if math.isnan(value):
            return {} if only_defined else dict.fromkeys(metrics, CHANCE)
        return dict.fromkeys(metrics, value)
    answered = None
    if kind != "regression":
        answered = replace(answers_of(kind, labels, answers, thresholds), only_defined=only_defined, weights=weights)
    values = {}
    for name in metrics:
        full = SHORT_METRICS.get(name, name)
        if answered is not None and full in CLASS_METRICS:
            values[name] = CLASS_METRICS[full](answered)
            continue
        truth, predicted = numbers_of(labels, answers, answered)
        # R² and correlations are undefined if a true number never varies, which is when its range is 0.
        if not only_defined or full not in OF_VARIANCE or np.ptp(truth, axis=0).all():
            values[name] = NUMBER_METRICS[full](truth, predicted, weights)
    return {name: value for name, value in values.items() if not (only_defined and math.isnan(value))}


def drop_weightless(labels: Array, answers: Array, weights: Array | None) -> tuple[Array, Array, Array | None]:
    """Return the labels, answers and weights of the rows whose weight is positive; without weights, all as they are."""
    if weights is None:
        return labels, answers, None
    kept = weights > 0
    return labels[kept], answers[kept], weights[kept]


def accuracy_by_label(
    kind: Kind,
    names: Sequence[str],
    labels: Array,
    answers: Array,
    thresholds: Sequence[float] | None = None,
    weights: Array | None = None,
) -> dict[str, float]:
    """Return the accuracy for each class or label by its name; an empty mapping for a regression.

    For a class it is the fraction of its examples that are classified correctly,
    for a label the fraction of examples for which it is correct.
    """
    if kind in ("regression", "survival"):
        return {}
    labels, answers, weights = drop_weightless(labels, answers, weights)
    answered = answers_of(kind, labels, answers, thresholds)
    # Both arrays are flags [examples, labels]. `is_exclusive` means one class for each example, and a class then counts
    # only its own examples. A class without any is left out.
    right = answered.chosen == answered.truth
    counted = answered.truth if answered.is_exclusive else np.ones_like(answered.truth)
    return {
        name: average_rows(right[rows, i], None if weights is None else weights[rows])
        for i, (name, rows) in enumerate(zip(names, counted.T, strict=True))
        if rows.any()
    }


def is_single_logit(kind: Kind, classes: int, answers: int) -> bool:
    """Return whether a classifier of two classes has only one output, the logit of a sigmoid.

    `classes` and `answers` are the numbers of its classes and of its outputs.
    """
    return kind == "classification" and (classes, answers) == (2, 1)


def answers_of(kind: Kind, labels: Array, answers: Array, thresholds: Sequence[float] | None = None) -> Answers:
    """Return labels and logits in the format of the class metrics.

    A single logit z is equivalent to 0 and z for two classes.
    """
    rows = _rows(answers, answers.shape[-1])
    if kind == "multilabel":
        return Answers(_rows(labels, answers.shape[-1]), rows)
    return Answers(labels.reshape(-1), complete_logits(rows), thresholds=thresholds)


def complete_logits(logits: Array) -> Array:
    """Return a classifier's logits with one for each class: a single logit z becomes 0 and z."""
    return np.concatenate([np.zeros_like(logits), logits], -1) if logits.shape[-1] == 1 else logits


def numbers_of(labels: Array, answers: Array, answered: Answers | None) -> tuple[Array, Array]:
    """Return the true and the predicted values in the format of the number metrics.

    `answered` is the result of `answers_of`, or None for a regression. With it, the true values are flags for each
    class or label, and the predicted ones are probabilities. Both results are [rows, n].
    """
    truth, predicted = (labels, answers) if answered is None else (answered.truth, np.exp(answered.log_chances))
    width = predicted.shape[-1]
    return _rows(truth, width).astype(np.float64), _rows(predicted, width).astype(np.float64)


def _rows(array: Array, width: int) -> Array:
    return array.reshape(-1, width)
