"""The cells of a score histogram (`score_histograms.py`) from which a task's score follows.

Each kind of score has its own cells, and as few as possible, because every cell gets noise. `fill` gives each example a
row with an L2 norm of at most 1. The other methods take `sums`, the sum of these rows, in which each cell has noise
with the standard deviation `noise`.
"""

import math
from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts import SHORT_METRICS, TaskSpec
from edgetrain.contracts.metrics import MAE, RMSE
from edgetrain.federated.privacy.noisy_scores import OF_ERRORS, OF_RANKS, find_noisy_score
from edgetrain.models.scoring.decisions import decide_classes

#: A count is visible if it is at least this many standard deviations of its noise.
MIN_VISIBLE: Final = 3.0
#: The inner edges of the bins for the distance of a logit from the decision threshold.
MARGINS: Final = np.array([0.5, 1, 1.5, 2, 2.5, 3, 3.5, 4, 5, 6, 7.5])
#: The sizes of errors that have a cell, as multiples of the task's `label_scale`. That may be far too large.
KNOTS: Final = np.concatenate([[0], 2 ** (np.arange(-40, 41) / 2)])
#: The weights of an example's count and of its error. Their squares add up to 1.
COUNT_WEIGHT: Final = math.sqrt(1 / 5)
ERROR_WEIGHT: Final = math.sqrt(4 / 5)
#: Errors are visible up to the last `WINDOW` neighbouring cells whose sum exceeds this many standard deviations.
#: Noise alone does so in one histogram of 100,000.
WINDOW: Final = 3
MIN_VISIBLE_ERRORS: Final = 5.0
#: With fewer examples than this many standard deviations, a quarter of the errors could be hidden.
MIN_ERROR_EXAMPLES: Final = 40.0


@dataclass(frozen=True)
class Decisions:
    """The wrong and the right answers, for an accuracy. Other scores of classes divide these two cells further."""

    spec: TaskSpec

    @property
    def width(self) -> int:
        """Return the number of cells for wrong answers. As many for right answers follow."""
        return 1

    @property
    def size(self) -> int:
        """Return the number of cells."""
        return 2 * self.width

    def fill(self, logits: Float64, labels: Array) -> Float64:
        """Return the examples' rows. An example with a logit that is not finite counts as wrong."""
        is_usable = np.asarray(np.isfinite(logits).all(1))
        usable = np.where(is_usable[:, None], logits, 0)
        chosen = decide_classes(usable, self.spec.thresholds, are_logits=True)
        is_right = is_usable & (chosen == labels)
        rows = np.zeros((len(labels), self.size))
        rows[np.arange(len(labels)), is_right * self.width + self._choose_cells(usable, labels)] = 1
        return rows

    def count_answers(self, sums: Float64) -> Float64:
        """Return the numbers of wrong and of right answers."""
        return np.asarray(sums[: 2 * self.width].reshape(2, -1).sum(1))

    @property
    def answers_noise(self) -> float:
        """Return the largest noise of these two numbers, as a multiple of a cell's."""
        return math.sqrt(self.width)

    def compute_accuracy(self, sums: Float64) -> float:
        """Return the share of right answers."""
        wrong, right = self.count_answers(sums)
        return float(np.clip(right / max(wrong + right, 1), 0, 1))

    def compute_score(self, sums: Float64, noise: float) -> float:  # noqa: ARG002
        """Return the score."""
        return self.compute_accuracy(sums)

    def estimate_unknown(self, sums: Float64, noise: float) -> float:  # noqa: ARG002
        """Return the part of the score, from 0 to 1, that rests on classes whose examples the noise hides."""
        return 0.0

    def _choose_cells(self, logits: Float64, labels: Array) -> Array:  # noqa: ARG002
        """Return each example's cell among the wrong or the right answers."""
        return np.zeros(len(labels), np.intp)


class Recalls(Decisions):
    """The wrong and the right answers for the examples of each class, for a balanced accuracy."""

    @property
    def width(self) -> int:
        return len(self.spec.labels)

    def compute_score(self, sums: Float64, noise: float) -> float:
        wrong, right = sums.reshape(2, -1)
        return _average_shares(right, wrong + right, noise)

    def estimate_unknown(self, sums: Float64, noise: float) -> float:
        return float(_is_hidden(sums.reshape(2, -1).sum(0), noise).mean())

    def _choose_cells(self, logits: Float64, labels: Array) -> Array:  # noqa: ARG002
        return labels


class Confusions(Recalls):
    """The same, and then the wrong answers by the class that they name, for an F1 score.

    A wrong answer is in two cells, and so has the weight 1 / sqrt(2) in each.
    """

    @property
    def size(self) -> int:
        return 3 * self.width

    def fill(self, logits: Float64, labels: Array) -> Float64:
        rows = super().fill(logits, labels)
        rows[:, : self.width] /= math.sqrt(2)
        named = np.flatnonzero(np.isfinite(logits).all(1) & rows[:, : self.width].any(1))
        chosen = decide_classes(logits[named], self.spec.thresholds, are_logits=True)
        rows[named, 2 * self.width + chosen] = 1 / math.sqrt(2)
        return rows

    def count_answers(self, sums: Float64) -> Float64:
        return np.asarray(super().count_answers(sums) * [math.sqrt(2), 1])

    @property
    def answers_noise(self) -> float:
        return math.sqrt(2 * self.width)

    def compute_score(self, sums: Float64, noise: float) -> float:
        return _average_shares(*self._count_f1(sums), noise)

    def estimate_unknown(self, sums: Float64, noise: float) -> float:
        return float(_is_hidden(self._count_f1(sums)[1], noise).mean())

    def _count_f1(self, sums: Float64) -> tuple[Float64, Float64]:
        """Return the numerator and the divisor of each class's F1 score. Of two classes, only the second counts."""
        missed, right, mistaken = sums.reshape(3, -1)[:, int(self.width == 2) :]
        return right, right + (missed + mistaken) / math.sqrt(2)


class Ranks(Decisions):
    """The wrong and the right answers of two classes by their distance from the threshold, for `auc` and `pr_auc`."""

    BINS: Final = len(MARGINS) + 1

    @property
    def width(self) -> int:
        return 2 * self.BINS

    def compute_score(self, sums: Float64, noise: float) -> float:  # noqa: ARG002
        negatives, positives = self._order_classes(sums)
        # Within a bin, half of the other examples count as ranked higher.
        negatives_above = negatives.cumsum() - negatives / 2
        positives_above = positives.cumsum() - positives / 2
        if find_noisy_score(self.spec) == "auc":
            shares = 1 - negatives_above / max(negatives.sum(), 1)
        else:
            shares = (positives_above + 0.5) / np.maximum(positives_above + negatives_above + 0.5, 1)
        return float(np.clip(positives @ shares.clip(0, 1) / max(positives.sum(), 1), 0, 1))

    def estimate_unknown(self, sums: Float64, noise: float) -> float:
        return float(self._order_classes(sums).sum(1).min() <= MIN_VISIBLE * noise * math.sqrt(self.width))

    def _order_classes(self, sums: Float64) -> Float64:
        """Return the examples of both classes by falling probability of the second, [2, bins]."""
        wrong, right = sums.reshape(2, 2, -1)
        return np.array([[*wrong[0, ::-1], *right[0]], [*right[1, ::-1], *wrong[1]]])

    def _choose_cells(self, logits: Float64, labels: Array) -> Array:
        first, second = self.spec.thresholds or (1, 1)
        margins = np.abs(logits[:, 1] - logits[:, 0] - math.log(second / first))
        return np.asarray(labels * self.BINS + np.searchsorted(MARGINS, margins))


@dataclass(frozen=True)
class Errors:
    """The number of examples, and then a cell for each of the `KNOTS`, for a mean absolute or squared error.

    An error is divided between the knots below and above it, so that their weighted mean is that error. A clipped sum
    would need a bound beforehand, and nobody knows one that is tight. Here the bound is chosen after the noise.
    """

    spec: TaskSpec
    name: str

    @property
    def size(self) -> int:
        """Return the number of cells."""
        return 1 + len(KNOTS)

    def fill(self, answers: Float64, labels: Array) -> Float64:
        """Return the examples' rows. An error that is not finite counts as the largest knot."""
        knots = self._list_knots() ** self._power
        with np.errstate(invalid="ignore", over="ignore"):
            errors = np.mean(np.abs(answers - labels.reshape(answers.shape)) ** self._power, 1)
        errors = np.fmin(errors, knots[-1])
        above = np.searchsorted(knots, errors).clip(1)
        upper_part = (errors - knots[above - 1]) / (knots[above] - knots[above - 1])
        rows = np.zeros((len(errors), self.size))
        rows[:, 0] = COUNT_WEIGHT
        rows[np.arange(len(errors)), above] = ERROR_WEIGHT * (1 - upper_part)
        rows[np.arange(len(errors)), above + 1] = ERROR_WEIGHT * upper_part
        return rows

    def count_examples(self, sums: Float64) -> float:
        """Return the number of examples."""
        return float(sums[0] / COUNT_WEIGHT)

    def find_max_error(self, sums: Float64, noise: float) -> float | None:
        """Return the largest knot up to which errors are visible, or None if the noise hides too many."""
        if self.count_examples(sums) < MIN_ERROR_EXAMPLES * noise:
            return None
        windows = np.convolve(sums[1:], np.ones(WINDOW), "valid")
        visible = np.flatnonzero(windows > MIN_VISIBLE_ERRORS * math.sqrt(WINDOW) * noise)
        return float(self._list_knots()[visible[-1] + WINDOW - 1]) if len(visible) else None

    def compute_error(self, sums: Float64, max_error: float, hidden: float = 0) -> float:
        """Return the score. Errors above `max_error` count as 0, except for `hidden` ones, which count as that."""
        knots = self._list_knots()
        total = np.where(knots <= max_error, knots**self._power, 0) @ sums[1:] / ERROR_WEIGHT
        mean = (max(float(total), 0) + hidden * max_error**self._power) / max(self.count_examples(sums), 1)
        return math.sqrt(mean) if self.name == RMSE else mean

    @property
    def _power(self) -> int:
        return 1 if self.name == MAE else 2

    def _list_knots(self) -> Float64:
        return np.asarray(KNOTS * (1 if self.spec.label_scale is None else self.spec.label_scale.deviation))


def choose_score_cells(spec: TaskSpec) -> Decisions | Errors:
    """Return the cells for a task's `find_noisy_score`. A classifier without one gets those of an accuracy."""
    score = find_noisy_score(spec) or "accuracy"
    name = SHORT_METRICS.get(score, score)
    if name in OF_ERRORS:
        return Errors(spec, name)
    if name in OF_RANKS:
        return Ranks(spec)
    return {"balanced_accuracy": Recalls, "f1_score": Confusions}.get(name, Decisions)(spec)


def _is_hidden(counts: Float64, noise: float) -> Array:
    """Return which of these counts, each with the noise of two cells, may be noise alone."""
    return counts < MIN_VISIBLE * math.sqrt(2) * noise


def _average_shares(parts: Float64, totals: Float64, noise: float) -> float:
    """Return the mean of the classes' shares, without those whose total is not above 0."""
    is_counted = totals > 0
    if not is_counted.any():
        return 0.0
    shares = parts[is_counted] / totals[is_counted]
    # Clipping every share would lower the mean of many that are nearly 1.
    shares = np.where(_is_hidden(totals[is_counted], noise), shares.clip(0, 1), shares)
    return float(shares.mean().clip(0, 1))
