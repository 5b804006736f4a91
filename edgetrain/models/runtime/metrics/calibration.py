"""Find out whether a classifier's probabilities are clearly off (ADR 53).

Two faults are looked for. A class is *shifted* if its mean probability differs from its share of the test examples. The
model is *overconfident* if it makes more errors than its probabilities predict. A fault is reported only if it is large
enough to matter, and too large to be chance.
"""

import math
from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.probabilities import Miscalibration

#: A calibrated model fails a test by chance at most this often: that of all its classes together,
#: or that of its confidence.
FALSE_ALARM_RATE: Final = 0.005
#: A class's mean probability matters if its odds are this many times those of its share, or that much smaller.
MIN_CLASS_FACTOR: Final = 1.5
#: Overconfidence matters if there are this many times the errors that the model expects,
#: and this share of the examples more.
MIN_ERROR_FACTOR: Final = 2.0
MIN_EXTRA_ERRORS: Final = 0.05


def find_miscalibration(
    spec: TaskSpec, truth: Array, probabilities: Array, clients: Sequence[int] = ()
) -> Miscalibration | None:
    """Return the most shifted class, or else the model's overconfidence, or None.

    Args:
        spec: the task's spec.
        truth: each example's class.
        probabilities: the model's probabilities, [examples, classes].
        clients: the client of each example, if whole clients are tested.
    """
    examples, classes = probabilities.shape
    # Figures that others see must rest on at least this many examples.
    if examples < limits.MIN_GROUP:
        return None
    is_true = truth[:, None] == np.arange(classes)
    first = int(classes == 2)  # of two classes only the second is tested, because the first mirrors it
    effects = _estimate_design_effects(is_true, probabilities, clients)
    sums = probabilities.sum(0)[first:], is_true.sum(0)[first:]
    if (shifted := find_shifted_class(spec, *sums, examples, effects[first:])) is not None:
        return shifted
    # No class is shifted, so test for overconfidence. A doubt is the model's own probability of being wrong.
    is_wrong = probabilities.argmax(1) != truth
    doubts = 1 - probabilities.max(1)
    errors = float(is_wrong.mean())
    expected = float(doubts.mean())
    if errors < max(MIN_ERROR_FACTOR * expected, expected + MIN_EXTRA_ERRORS):
        return None
    (effect,) = _estimate_design_effects(is_wrong[:, None], doubts[:, None], clients)
    if not _is_beyond_chance(errors, expected, examples / effect, tests=1):
        return None
    return Miscalibration(mean_probability=1 - expected, share=1 - errors, has_class_weight=False)


def find_shifted_class(
    spec: TaskSpec, expected: Array, observed: Array, examples: int, effects: Array | None = None
) -> Miscalibration | None:
    """Return the class whose mean probability differs most from its share, if that difference is clear.

    A class whose probabilities are too high is preferred to one whose probabilities are too low.

    Args:
        spec: the task's spec.
        expected: the sum of each class's probabilities. If there are two classes, only that of the second.
        observed: the number of examples of the same classes.
        examples: the number of all examples.
        effects: the factors by which dependent examples raise the variance of each class's count.
    """
    if examples < limits.MIN_GROUP:
        return None
    labels = spec.labels[-len(expected) :]
    shifted = []
    for index, label in enumerate(labels):
        mean = float(expected[index]) / examples
        share = float(observed[index]) / examples
        if not 0 < share < 1:  # a test set that lacks a class was not drawn like the training data
            continue
        factor = _compute_odds(mean) / _compute_odds(share)
        effective_examples = examples if effects is None else examples / effects[index]
        # Each class counts as two tests, because its probabilities may be too high or too low.
        if max(factor, 1 / factor) >= MIN_CLASS_FACTOR and _is_beyond_chance(
            share, mean, effective_examples, tests=2 * len(labels)
        ):
            shifted.append((factor > 1, max(factor, 1 / factor), label, mean, share))
    if not shifted:
        return None
    _, _, label, mean, share = max(shifted)
    if len(spec.labels) == 2 and share > 1 / 2:  # report the rarer class, whose figures show the factor better
        label = spec.labels[0]
        mean = 1 - mean
        share = 1 - share
    is_weighted = spec.class_weight is not None
    return Miscalibration(label=label, mean_probability=mean, share=share, has_class_weight=is_weighted)


def _keep_inside(probability: float) -> float:
    """Return a probability that is neither 0 nor 1, to which certain answers are rounded."""
    return min(max(probability, 1e-12), 1 - 1e-12)


def _compute_odds(probability: float) -> float:
    return _keep_inside(probability) / (1 - _keep_inside(probability))


def _is_beyond_chance(share: float, mean: float, examples: float, *, tests: int) -> bool:
    """Return whether a `share` of independent examples is too far from their `mean` probability to be chance.

    This is Chernoff's bound (W. Hoeffding, 1963, theorem 1), which also holds for few examples with unequal
    probabilities. The allowed rate of false alarms is divided among the `tests`.
    """
    share = _keep_inside(share)
    mean = _keep_inside(mean)
    divergence = share * math.log(share / mean) + (1 - share) * math.log((1 - share) / (1 - mean))
    return examples * divergence > math.log(tests / FALSE_ALARM_RATE)


def _estimate_design_effects(happened: Array, probabilities: Array, clients: Sequence[int]) -> Array:
    """Return each column's design effect: the factor by which differences between clients raise its sum's variance.

    It is at least 1. Dividing the number of examples by it gives the number of independent examples that they are
    worth.
    """
    _, codes, sizes = np.unique(np.asarray(clients, np.int64), return_inverse=True, return_counts=True)
    if len(sizes) < 2:
        return np.ones(happened.shape[1])
    residuals = happened - probabilities
    residuals -= residuals.mean(0)
    by_client = np.zeros((len(sizes), residuals.shape[1]))
    np.add.at(by_client, codes, residuals)
    # The variance of a column's sum, estimated from the clients' totals, with Bessel's correction. It is divided by the
    # variance that independent examples would give.
    between = (by_client**2).sum(0) * len(sizes) / (len(sizes) - 1)
    return np.asarray(np.maximum(between / np.maximum((residuals**2).sum(0), 1e-12), 1))
