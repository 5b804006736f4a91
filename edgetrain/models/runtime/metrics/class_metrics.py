"""Metrics for classes, and for several labels per example.

The metrics have Keras's names, and are computed in NumPy from logits. Each is a function of `Answers`, which derives
the probabilities, predictions and counts that they share. The functions that take `counts` also serve tallies, so that
the counts of many sites give the same metric as their pooled examples.

`task_metrics.py` looks metrics up in `CLASS_METRICS`. A *tally* is a vector of one client's counts that can be added to
those of others (`tally_parts.py`).

A task either gives each example exactly one class (*exclusive*, with a softmax), or any number of labels (multilabel,
with a sigmoid for each). In both cases *label* means a column of the logits. For a task with a class for each pixel or
step, each of those is an example here. Precision, recall, F1 and AUC are macro averages, which means that each label
counts equally. Their `micro_` forms pool all labels first. *Chances* are probabilities or their logarithms.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64
from edgetrain.contracts.metrics import TOP
from edgetrain.models.runtime.metrics.number_metrics import Weights, average_rows
from edgetrain.models.scoring.decisions import decide_classes

Flags = npt.NDArray[np.bool_]
#: Whole numbers, or sums of weights.
Counts = npt.NDArray[Any]
# Keras's constant, which keeps probabilities away from 0 and 1.
EPSILON: Final = 1e-7


@dataclass(frozen=True)
class Answers:
    """Labels, and the logits that a model returned for them.

    Attributes:
        given: each example's class number. If several labels may apply: [examples, labels], with 1 for each label that
            applies and 0 for the others.
        raw: the logits, [examples, labels].
        only_defined: whether a mean leaves out the labels for which it would divide by 0, and is NaN if none remains.
            Otherwise such a label counts as 0, if it occurs in the truth or in the predictions.
        thresholds: the decision threshold of each class; without them the most likely class is predicted.
        choices: predictions [examples, labels] that were made already, and do not follow from these logits.
        weights: each example's sample weight, which is positive.
    """

    given: npt.NDArray[Any]
    raw: npt.NDArray[Any]
    only_defined: bool = False
    thresholds: Sequence[float] | None = None
    choices: Flags | None = None
    weights: Weights = None

    @property
    def is_exclusive(self) -> bool:
        """Return whether each example has exactly one class."""
        return self.given.ndim == 1

    @cached_property
    def truth(self) -> Flags:
        """Return which labels each example has, [examples, labels]. Class numbers become one-hot rows."""
        return np.asarray(self.given[:, None] == np.arange(self.raw.shape[1]) if self.is_exclusive else self.given > 0)

    @cached_property
    def logits(self) -> Float64:
        """Return the logits in float64, for precise sums."""
        return self.raw.astype(np.float64)

    @cached_property
    def log_chances(self) -> Float64:
        """Return the natural logarithms of the probabilities, [examples, labels]."""
        if self.is_exclusive:
            return self.logits - np.logaddexp.reduce(self.logits, axis=1, keepdims=True)
        # Independent labels have a sigmoid each, in place of the softmax above.
        return -np.logaddexp(0, -self.logits)

    @cached_property
    def decided(self) -> npt.NDArray[np.intp]:
        """Return the number of each example's predicted class: that with the largest probability / threshold."""
        return decide_classes(self.raw, self.thresholds, are_logits=True)

    @cached_property
    def chosen(self) -> Flags:
        """Return the predictions [examples, labels]: the `decided` class, or each label with a positive logit."""
        if self.choices is not None:
            return self.choices
        if self.is_exclusive:
            return np.asarray(self.decided[:, None] == np.arange(self.raw.shape[1]))
        return self.raw > 0

    @property
    def counted(self) -> slice:
        """Return the columns that count for precision, recall, F1 and AUC.

        These are all labels, except that of exactly two classes only the second, positive one counts.
        """
        return slice(1 if self.is_exclusive and self.raw.shape[1] == 2 else 0, None)

    @property
    def foreground(self) -> slice:
        """Return the columns that count for Dice and IoU: all labels, or all classes but the first, the background."""
        return slice(int(self.is_exclusive), None)

    @property
    def counts(self) -> Counts:
        """Return an array [3, labels] with each label's true positives, actual positives and predicted positives."""
        return np.stack([self.count(flags) for flags in (self.truth & self.chosen, self.truth, self.chosen)])

    @property
    def pooled(self) -> "Answers":
        """Return each counted label of each example as an example with a single label, for micro averages."""
        chances = self.log_chances[:, self.counted]
        # A class's probability p becomes the logit log(p / (1 - p)) of "this class or not", with p kept below 1.
        logits = chances - np.log1p(-np.minimum(np.exp(chances), 1 - EPSILON**2)) if self.is_exclusive else self.logits
        truth = self.truth[:, self.counted].reshape(-1, 1)
        # What thresholds have decided does not follow from such a logit, so it is passed on.
        choices = None if self.thresholds is None else self.chosen[:, self.counted].reshape(-1, 1)
        weights = None if self.weights is None else np.repeat(self.weights, chances.shape[1])
        return Answers(truth, logits.reshape(-1, 1), self.only_defined, choices=choices, weights=weights)

    def count(self, flags: Flags) -> Counts:
        """Return for each column of `flags` [examples, labels] the number of examples that have it, or their weight."""
        return np.asarray(flags.sum(0, dtype=np.int64) if self.weights is None else self.weights @ flags)

    def average(self, values: npt.NDArray[Any]) -> float:
        """Return the mean of values [examples, ...], by the examples' weights."""
        return average_rows(values, self.weights)

    def mean(self, values: Sequence[float] | Float64, otherwise: float) -> float:
        """Return the mean of the labels' values. Without any, return NaN if `only_defined`, and else `otherwise`."""
        return mean_of(values, otherwise, only_defined=self.only_defined)


def mean_of(values: Sequence[float] | Float64, otherwise: float, *, only_defined: bool) -> float:
    """Return the mean of the values. Without any, return NaN if `only_defined`, and else `otherwise`."""
    return float(np.mean(values)) if len(values) else math.nan if only_defined else otherwise


def accuracy(answers: Answers) -> float:
    """Return the fraction of correctly classified examples, or of correct labels."""
    if answers.is_exclusive:
        return answers.average(answers.decided == answers.given)
    return answers.average(answers.chosen == answers.truth)


def top_k_categorical_accuracy(answers: Answers) -> float:
    """Return the fraction of examples whose class is among the five most likely."""
    true_logit = np.where(answers.truth, answers.raw, -np.inf).max(1, keepdims=True)
    # `TOP` is 5. Only strictly higher logits are counted, so a tie is decided in favour of the true class.
    return answers.average((answers.raw > true_logit).sum(1) < TOP)


def precision(answers: Answers) -> float:
    """Return the fraction of a label's predictions that are correct, averaged over the labels."""
    return _mean_share(answers, of_truth=0.0)


def recall(answers: Answers) -> float:
    """Return the fraction of a label's examples that are detected, averaged over the labels."""
    return _mean_share(answers, of_truth=1.0)


def balanced_accuracy(answers: Answers) -> float:
    """Return the mean recall over the classes or labels that have examples.

    Unlike `recall`, it counts both of two classes.
    """
    return mean_recall(answers.counts)


def f1_score(answers: Answers) -> float:
    """Return the harmonic mean of a label's precision and recall, averaged over the labels."""
    return _mean_share(answers, of_truth=0.5)


def mean_io_u(answers: Answers) -> float:
    """Return intersection over union, averaged over the classes.

    For each class, the intersection is the examples that have it and are predicted to have it. The union is those that
    have it or are predicted to.
    """
    return overlap_of(answers.counts)


def dice(answers: Answers) -> float:
    """Return Dice's coefficient, which is the F1 score of the pixels, averaged over the foreground's classes."""
    return share_of(answers.counts[:, answers.foreground], of_truth=0.5, only_defined=answers.only_defined)


def iou(answers: Answers) -> float:
    """Return intersection over union, averaged over the foreground's classes."""
    return overlap_of(answers.counts[:, answers.foreground], only_defined=answers.only_defined)


def auc(answers: Answers) -> float:
    """Return the probability that an example with a label ranks higher than one without it, averaged over the labels.

    Labels that all or no examples have are ignored. If there are no others, the result is 0.5.
    """
    columns = ((has, chances) for has, chances in _columns(answers) if 0 < has.sum() < len(has))
    return answers.mean([_area(has, chances, answers.weights) for has, chances in columns], 0.5)


def pr_auc(answers: Answers) -> float:
    """Return the area under the curve of precision over recall (the average precision), with all labels pooled."""
    # The pooled answers have exactly one column.
    pooled = answers.pooled
    ((has, chances),) = _columns(pooled)
    # Group the examples by score, the highest first. Each group's positives are weighted by the precision down to it.
    positives, negatives = _count_by_score(has, chances, pooled.weights)
    precisions = positives.cumsum() / (positives + negatives).cumsum()
    return answers.mean([positives @ precisions / positives.sum()] if has.any() else [], 0.0)


def _count(answers: Answers, *, has: bool, chosen: bool) -> float:
    """Return a cell of the confusion matrix, with all labels pooled."""
    pooled = answers.pooled
    return float(pooled.count((pooled.truth == has) & (pooled.chosen == chosen)).sum())


def categorical_crossentropy(answers: Answers) -> float:
    """Return the mean of -log(probability of the example's class)."""
    return answers.average(-np.where(answers.truth, answers.log_chances, 0).sum(1))


def binary_crossentropy(answers: Answers) -> float:
    """Return the mean over all labels of -log(the probability of the truth: that the label applies, or does not)."""
    if not answers.is_exclusive:
        return answers.average(np.logaddexp(0, np.where(answers.truth, -answers.logits, answers.logits)))
    # With two classes, both labels give the same term, which is that of the true class.
    if answers.raw.shape[1] == 2:
        return categorical_crossentropy(answers)
    chances = np.clip(np.exp(answers.log_chances), EPSILON, 1 - EPSILON)
    return answers.average(-np.log(np.where(answers.truth, chances, 1 - chances)))


def hinge(answers: Answers) -> float:
    """Return the mean of max(1 - s z, 0): z is a label's logit, s is 1 if the example has the label, otherwise -1."""
    return answers.average(_margins(answers))


def squared_hinge(answers: Answers) -> float:
    """Return the mean of the squared hinge."""
    return answers.average(_margins(answers) ** 2)


def categorical_hinge(answers: Answers) -> float:
    """Return the mean of max(1 + z' - z, 0).

    z is the logit of the example's class, and z' is the highest of the other logits, but at least 0.
    """
    true_logit = np.where(answers.truth, answers.logits, -np.inf).max(1)
    best_other_logit = np.where(answers.truth, 0, answers.logits).max(1)
    return answers.average(np.maximum(1 + best_other_logit - true_logit, 0))


CLASS_METRICS: Final[dict[str, Callable[[Answers], float]]] = {
    "accuracy": accuracy,
    "binary_accuracy": accuracy,
    "categorical_accuracy": accuracy,
    "sparse_categorical_accuracy": accuracy,
    "top_k_categorical_accuracy": top_k_categorical_accuracy,
    "sparse_top_k_categorical_accuracy": top_k_categorical_accuracy,
    "balanced_accuracy": balanced_accuracy,
    "precision": precision,
    "recall": recall,
    "f1_score": f1_score,
    "auc": auc,
    "micro_precision": lambda answers: precision(answers.pooled),
    "micro_recall": lambda answers: recall(answers.pooled),
    "micro_f1_score": lambda answers: f1_score(answers.pooled),
    "micro_auc": lambda answers: auc(answers.pooled),
    "pr_auc": pr_auc,
    "true_positives": partial(_count, has=True, chosen=True),
    "false_positives": partial(_count, has=False, chosen=True),
    "true_negatives": partial(_count, has=False, chosen=False),
    "false_negatives": partial(_count, has=True, chosen=False),
    "mean_io_u": mean_io_u,
    "dice": dice,
    "iou": iou,
    "binary_crossentropy": binary_crossentropy,
    "categorical_crossentropy": categorical_crossentropy,
    "sparse_categorical_crossentropy": categorical_crossentropy,
    "hinge": hinge,
    "squared_hinge": squared_hinge,
    "categorical_hinge": categorical_hinge,
}
#: The metrics that depend only on which classes or labels are predicted, and not on their scores. They can also be
#: computed for a task's own trainer that returns no probabilities (`trainers/answers.py`).
OF_CHOICES: Final = frozenset(
    {"accuracy", "binary_accuracy", "categorical_accuracy", "sparse_categorical_accuracy", "mean_io_u", "dice", "iou"}
    | {"balanced_accuracy"}
    | {prefix + name for prefix in ("", "micro_") for name in ("precision", "recall", "f1_score")}
    | {"true_positives", "false_positives", "true_negatives", "false_negatives"}
)


def _mean_share(answers: Answers, *, of_truth: float) -> float:
    """Return `share_of` for the labels that count for precision, recall and F1."""
    return share_of(answers.counts[:, answers.counted], of_truth=of_truth, only_defined=answers.only_defined)


def mean_recall(counts: Counts) -> float:
    """Return the balanced accuracy for `Answers.counts`; 0 if no label has an example."""
    right, true, _ = counts[:, counts[1] > 0]
    return mean_of(right / true, 0.0, only_defined=False)


def overlap_of(counts: Counts, *, only_defined: bool = True) -> float:
    """Return the mean intersection over union for `Answers.counts`."""
    # A label that occurs neither in the truth nor in the predictions has an empty union, and is left out.
    right, true, chosen = counts[:, counts.any(0)]
    return mean_of(right / (true + chosen - right), 0.0, only_defined=only_defined)


def share_of(counts: Counts, *, of_truth: float, only_defined: bool) -> float:
    """Return the precision, the recall or the F1 score for `Answers.counts`.

    Each label's correct predictions are divided by its examples (`of_truth` is 1: recall), by its predictions (0:
    precision), or by the mean of both (0.5: F1). The result is the mean over the labels that occur in the truth or in
    the predictions. A label whose divisor is 0 counts as 0, or with `only_defined` is left out.
    """
    right, true, chosen = counts
    divisors = of_truth * true + (1 - of_truth) * chosen
    shares = np.divide(right, divisors, out=np.zeros(len(right)), where=divisors > 0)
    return mean_of(shares[divisors > 0 if only_defined else counts.any(0)], 0.0, only_defined=only_defined)


def _columns(answers: Answers) -> Iterator[tuple[Flags, Float64]]:
    """Yield for each counted label which examples have it, and the logarithms of their probabilities."""
    return zip(answers.truth[:, answers.counted].T, answers.log_chances[:, answers.counted].T, strict=True)


def _area(has: Flags, chances: Float64, weights: Weights) -> float:
    """Return the area under the receiver operating characteristic.

    That is the share of the pairs of a positive and a negative example that are in the right order. A tie counts half.
    """
    positives, negatives = _count_by_score(has, chances, weights)
    return float(negatives @ (positives.cumsum() - positives / 2) / (positives.sum() * negatives.sum()))


def _count_by_score(has: Flags, chances: Float64, weights: Weights) -> tuple[Counts, Counts]:
    """Return the weight of the examples with a label, and of those without, at each score from the highest down."""
    places = np.unique(-chances, return_inverse=True)[1]
    factors = 1 if weights is None else weights
    return np.bincount(places, has * factors), np.bincount(places, ~has * factors)


def _margins(answers: Answers) -> Float64:
    """Return by how much each label misses a margin of 1. Two classes are treated as one label, the second class."""
    truth = answers.truth[:, answers.counted]
    logits = answers.logits[:, answers.counted]
    # `counted` starts at 1 only for two classes, whose single logit is the difference of theirs.
    if answers.counted.start:
        logits = logits - answers.logits[:, :1]
    return np.maximum(1 - np.where(truth, 1, -1) * logits, 0)
