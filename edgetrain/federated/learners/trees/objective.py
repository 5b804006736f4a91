"""The loss of boosted trees: its gradients as integers, and the scales that keep them in range.

Clients sum integers, so each example's gradient and Hessian, its *terms*, are rounded to steps of 1 / `UNIT`. That
works only if they are about 1, and the labels' scale is not known in advance. So a run's first round sums labels and
weights exactly (`start`), and each later round divides them by the `Scales` that the round before it has measured
(`adjust`).

A *score* is one raw output of the forest for an example: a predicted number, or a logit. `scores` is [examples,
outputs], and a *residual* is a label minus its score. The forest's `bias` is the constant with which each score starts.
Its `deviation` is the largest scale that the residuals have had, and 0 in a new forest. *Moments* are exact sums from
which `read_moments` gives a mean and a deviation.

An argument `labels` is a total of `sum_labels` over the clients. An argument `terms` is a total of the rows of
`compute_terms`: the number of examples, and then for each score the gradient, the Hessian and the squared gradient.

`compute_exp`, `compute_log` and `sum_in_order` replace NumPy's functions, because they give the same bits on every
processor. Only the reported loss uses NumPy's.
"""

from dataclasses import replace
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.contracts import TaskSpec
from edgetrain.federated.learners.trees.arithmetic import (
    MOMENTS,
    compute_exp,
    compute_log,
    read_moments,
    sum_in_order,
    sum_moments,
    to_float32,
)
from edgetrain.federated.learners.trees.forest import MAX_FLOAT, Forest
from edgetrain.federated.learners.trees.plan import count_terms
from edgetrain.federated.learners.trees.quantiles import MIN_NORMAL

#: The integer for a typical gradient. One that is more than 65,536 times as large is clipped.
UNIT: Final = 2**16
#: The bound of that clipping, in steps of 1 / `UNIT`.
MAX_TERM: Final = 2**32
#: The least ratio of Hessian to gradient. A confident mistake, as of a base version on changed data, has almost no
#: Hessian. A leaf's value is a gradient divided by a Hessian, and would then be huge.
MIN_CURVATURE: Final = 1 / 8
#: The least share of a scale that remains after a round.
MIN_SCALE_CHANGE: Final = 1 / 16
#: A higher score counts as this one before it becomes an exponent, so that a row with a typo gets a finite answer.
MAX_EXPONENT: Final = 80


class Scales(NamedTuple):
    """The divisors that bring a round's terms near to 1.

    Attributes:
        residual_scale: [scores], for the examples' residuals.
        weight_scale: [1], for their weights.
        class_scale: [labels], also for the weights, by the example's class, if classes are balanced.
    """

    residual_scale: Float32
    weight_scale: Float32
    class_scale: Float32


class Objective:
    """The squared error for numbers, and the cross-entropy for classes and labels. Two classes have one score.

    `y` is [examples, 1] for classes, and otherwise [examples, labels].
    """

    def __init__(self, spec: TaskSpec) -> None:
        self.has_classes = spec.kind == "classification"
        self.has_numbers = spec.kind in ("regression", "survival")
        self.non_negative = spec.non_negative
        #: Whether the answer is e to the power of the score, as in Poisson's regression and in Cox's.
        has_counts = spec.learner is not None and bool(spec.learner.settings.get("counts"))
        self.is_exponential = has_counts or spec.kind == "survival"
        #: The number of classes, or else of an example's labels. `outputs` is the number of its scores.
        self.labels = len(spec.labels) if self.has_classes else spec.y[0].size
        self.is_binary = self.has_classes and self.labels == 2
        self.outputs = 1 if self.is_binary else self.labels
        self._class_weight = spec.class_weight
        #: The lengths of `sum_labels` and of `sum_first_moments`.
        self.label_sums = 2 + self.labels
        self.first_sums = MOMENTS * (1 + self.outputs * self.has_numbers)

    def sum_labels(self, y: Float32, weights: Float64) -> Int64:
        """Return the number of examples, their scaled weight, and the examples of each class or label."""
        counts = np.zeros(self.labels, np.int64)
        if self.has_classes:
            counts = np.bincount(y[:, 0].astype(np.intp), minlength=self.labels)
        elif not self.has_numbers:
            counts = np.rint(y).astype(np.int64).sum(0)
        return np.append([len(y), _round_terms(weights).sum()], counts)

    def sum_first_moments(self, scores: Float64, y: Float32, weights: Float32) -> Int64:
        """Return the moments of the weights and of the residuals, whose scales are unknown in a run's first round."""
        return np.concatenate([*map(sum_moments, [weights, *(to_float32(y - scores).T if self.has_numbers else ())])])

    def start(self, forest: Forest, labels: Int64, moments: Int64) -> tuple[Forest, Scales]:
        """Return the forest with its bias, and the first scales."""
        # The first entry of `means` and `deviations` is that of the weights. For numbers, those of the residuals
        # follow.
        means, deviations = np.array([*map(read_moments, moments[: self.first_sums].reshape(-1, MOMENTS))]).T
        # `labels` is a total of `sum_labels`. A class without examples counts as half of one, to keep its logit finite.
        counts = np.maximum(labels[2:], 0.5)
        scale = np.ones(self.outputs)
        bias = forest.bias.astype(np.float64)
        is_new = not forest.deviation.any()
        class_scale = self._measure_classes(labels)
        # For numbers, the bias moves by the mean residual. For classes and labels, a new forest starts from the logits
        # of their frequencies, and a base version keeps its bias.
        if self.has_numbers:
            bias += means[1:]
            # If all residuals are equal, the size of the bias serves as their scale, or 1 if that is 0.
            scale = np.where(deviations[1:] > 0, deviations[1:], np.where(bias == 0, 1, np.abs(bias)))
        elif is_new and self.has_classes:
            # The frequencies include the classes' weights: those that the task states, or the balancing.
            fixed = 1.0 if self._class_weight in (None, "balanced") else np.array(self._class_weight)
            weighted = np.maximum(counts * fixed / class_scale, MIN_NORMAL)
            logits = compute_log(np.maximum(weighted / weighted.max(), 1e-9))
            bias = logits[1:] - logits[0] if self.is_binary else logits
        elif is_new:
            # Each label is a separate yes or no, and starts from its log odds.
            bias = compute_log(counts / np.maximum(labels[0] - counts, 0.5))
        scales = _make_scales(scale, np.where(means[:1] > 0, means[:1], 1), class_scale)
        deviation = np.where(forest.deviation > 0, forest.deviation, scales.residual_scale)
        return replace(forest, bias=to_float32(bias), deviation=deviation), scales

    def adjust(self, scales: Scales, labels: Int64, terms: Float64, round_number: int) -> Scales:
        """Return the next round's scales, given the sum of this round's terms.

        Other clients may have other labels and weights.
        """
        if labels[0] <= 0:
            return scales
        residual, weight, classes = (one.astype(np.float64) for one in scales)
        if self.has_numbers:
            # `terms[3::3]` are the squared gradients, and `terms[2::3]` the Hessians, which for numbers are the
            # weights. So the factor is the root mean square of the residuals in the current scale.
            residual *= np.sqrt(np.maximum(terms[3::3] / np.maximum(terms[2::3], 1), MIN_SCALE_CHANGE**2))
        # The factor is the mean of this round's scaled weights, which should be 1.
        weight *= max(labels[1] / labels[0] / UNIT, MIN_SCALE_CHANGE)
        # The scale of the classes is the running mean over the rounds.
        return _make_scales(residual, weight, classes + (self._measure_classes(labels) - classes) / round_number)

    def answer(self, scores: Float32) -> Float32:
        """Return the model's output for a forest's scores."""
        if self.is_exponential:
            return np.exp(np.minimum(scores, MAX_EXPONENT))
        if self.non_negative:
            return np.maximum(scores, 0)
        # Two classes have one score. A column of zeros before it makes the two logits that a network would have.
        return np.hstack([np.zeros_like(scores), scores]) if self.is_binary else scores

    def measure_unexplained(self, forest: Forest, scales: Scales, terms: Float64) -> float:
        """Return the share of the labels' variance that the forest has left, given the sum of a round's terms."""
        if self.has_numbers:
            # This is the residuals' variance relative to the largest that they have had, averaged over the scores.
            left = sum_in_order(np.square(scales.residual_scale.astype(np.float64) / forest.deviation)) / self.outputs
        else:
            # The Hessian p (1 - p) is a class's variance. Its mean now is compared with that of the bias alone.
            # A Hessian does not depend on the label, so any label will do.
            _, first, _ = self.differentiate(forest.bias[None].astype(np.float64), np.zeros((1, 1), np.float32))
            left = sum_in_order(terms[2::3]) / max(UNIT * terms[0] * sum_in_order(first[0]), 1)
        return float(np.clip(left, 0, 1))

    def scale_weights(self, scales: Scales, y: Float32, weights: Float32) -> Float64:
        """Return weights whose mean over all clients is about 1."""
        scaled: Float64 = weights.astype(np.float64) / scales.weight_scale
        if self._class_weight == "balanced":
            scaled /= scales.class_scale[y[:, 0].astype(np.intp)]
        return np.minimum(scaled, MAX_TERM / UNIT)

    def compute_terms(self, scales: Scales, scores: Float64, y: Float32, weights: Float64) -> tuple[Int64, float]:
        """Return each example's terms (`count_terms`), and the sum of the losses."""
        gradient, hessian, loss = self.differentiate(scores, y)
        if not self.has_numbers:
            hessian = np.maximum(hessian, MIN_CURVATURE * np.abs(gradient))
        gradient *= weights[:, None] / scales.residual_scale
        # Column 0 stays 1, so that its sum counts the examples.
        terms = np.ones((len(y), count_terms(self.outputs)), np.int64)
        for offset, term in enumerate((gradient, hessian * weights[:, None], gradient * gradient), 1):
            terms[:, offset::3] = _round_terms(term)
        return terms, loss

    def differentiate(self, scores: Float64, y: Float32) -> tuple[Float64, Float64, float]:
        """Return the gradients, the Hessians, and the sum of the losses, which is only reported."""
        if self.has_numbers:
            gradient = scores - y
            return gradient, np.ones_like(scores), float(np.square(gradient).sum()) / self.outputs
        if self.has_classes and not self.is_binary:
            powers = compute_exp(scores - scores.max(1, keepdims=True))
            is_label = y == np.arange(self.labels)
            probability = powers / sum_in_order(powers)[:, None]
            return probability - is_label, probability * (1 - probability), -float(np.log(probability[is_label]).sum())
        probability = 1 / (1 + compute_exp(-scores))
        gradient = probability - y
        return gradient, probability * (1 - probability), -float(np.log(1 - np.abs(gradient)).sum()) / self.outputs

    def _measure_classes(self, labels: Int64) -> Float64:
        """Return each class's examples relative to the mean, if classes are balanced."""
        counts = np.maximum(labels[2:], 1.0) if self._class_weight == "balanced" else np.ones(self.labels)
        return np.asarray(counts * self.labels / sum_in_order(counts))


def _make_scales(*scales: Array) -> Scales:
    """Return the scales as positive, finite float32 numbers, so that dividing by them is safe."""
    return Scales(*(np.clip(one, MIN_NORMAL, MAX_FLOAT).astype(np.float32) for one in scales))


def _round_terms(terms: Float64) -> Int64:
    """Return terms as clipped integers, in steps of 1 / `UNIT`."""
    scaled = terms * UNIT
    np.clip(scaled, -MAX_TERM, MAX_TERM, out=scaled)
    return np.rint(scaled, out=scaled).astype(np.int64)
