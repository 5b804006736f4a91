"""Find out whether a classifier's probabilities are clearly off (ADR 53).

Two faults are looked for. A class is *shifted* if its mean probability differs from its share of the test examples. The
model is *overconfident* if it makes more errors than its probabilities predict. A fault is reported only if it is large
enough to matter, and too large to be chance.
"""

import math
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.probabilities import Miscalibration
from edgetrain.models.scoring.intervals import count_effective, count_independent, sum_sources

#: The highest probability that a calibrated model gets a false alarm. It applies once to the tests of all classes
#: together, and once to the test for overconfidence.
FALSE_ALARM_RATE: Final = 0.005
#: A shift matters if the odds of a class's mean probability and those of its share differ by this factor, either way.
MIN_CLASS_FACTOR: Final = 1.5
#: Overconfidence matters if the error rate is at least `MIN_ERROR_FACTOR` times what the model expects, and also
#: exceeds that by at least `MIN_EXTRA_ERRORS`.
MIN_ERROR_FACTOR: Final = 2.0
MIN_EXTRA_ERRORS: Final = 0.05


def find_miscalibration(
    spec: TaskSpec, truth: Array, probabilities: Array, sources: Array | None = None, weights: Array | None = None
) -> Miscalibration | None:
    """Return the most shifted class, or else the model's overconfidence, or None.

    Args:
        spec: the task's spec.
        truth: each example's class.
        probabilities: the model's probabilities, [examples, classes].
        sources: each example's source, if they have any.
        weights: each example's sample weight, if they have any.
    """
    examples, classes = probabilities.shape
    # The result is published, and a figure from fewer examples could reveal something about single ones.
    if examples < limits.MIN_GROUP:
        return None
    is_true = truth[:, None] == np.arange(classes)
    first = int(classes == 2)  # of two classes only the second is tested, because the first mirrors it
    effects = _estimate_design_effects(is_true, probabilities, sources, weights)
    expected_sums, observed = (examples * np.average(values, 0, weights)[first:] for values in (probabilities, is_true))
    if (shifted := find_shifted_class(spec, expected_sums, observed, examples, effects[first:])) is not None:
        return shifted
    # No class is shifted, so test for overconfidence. A doubt is the model's own probability of being wrong.
    is_wrong = probabilities.argmax(1) != truth
    doubts = 1 - probabilities.max(1)
    errors = float(np.average(is_wrong, 0, weights))
    expected = float(np.average(doubts, 0, weights))
    if errors < max(MIN_ERROR_FACTOR * expected, expected + MIN_EXTRA_ERRORS):
        return None
    (effect,) = _estimate_design_effects(is_wrong[:, None], doubts[:, None], sources, weights)
    if not _is_beyond_chance(errors, expected, examples / effect, tests=1):
        return None
    # Without a `label`, the figures are the mean confidence and the accuracy. `has_class_weight` would name the task's
    # class weights as the cause, which is done only for a shifted class.
    return Miscalibration(mean_probability=1 - expected, share=1 - errors, has_class_weight=False)


def find_shifted_class(
    spec: TaskSpec, expected: Array, observed: Array, examples: int, effects: Array | None = None
) -> Miscalibration | None:
    """Return the class whose mean probability differs most from its share, if that difference is clear.

    The difference is measured as the ratio of their odds. Probabilities add up to 1, so if one class's are too high,
    others' are too low. A class whose probabilities are too high is then reported, whatever the others' ratios.

    Args:
        spec: the task's spec.
        expected: the sum of each class's probabilities. If there are two classes, only that of the second.
        observed: the number of examples of the same classes.
        examples: the number of all examples.
        effects: the factors by which dependent examples raise the variance of each class's count.
    """
    if examples < limits.MIN_GROUP:
        return None
    # These are all classes, or only the second of two.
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
    """Move a probability away from 0 and 1, so that its odds and logarithms are finite."""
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


def _estimate_design_effects(
    happened: Array, probabilities: Array, sources: Array | None, weights: Array | None
) -> Array:
    """Return each column's design effect: the number of examples, divided by the independent ones that they are worth.

    `happened` (booleans) and `probabilities` are [examples, columns].
    """
    examples, columns = happened.shape
    if sources is None and weights is None:
        return np.ones(columns)
    codes = np.arange(examples) if sources is None else np.unique(sources, return_inverse=True)[1]
    most = examples if weights is None else count_effective(weights)
    effects = []
    for events, chances in zip(happened.T, probabilities.T, strict=True):
        share = float(np.average(events, 0, weights))
        residuals = events - chances
        sums = sum_sources(residuals, codes, weights)
        # A model may know how sources differ. So the variance is that of its residuals, brought to the share's scale.
        spread = max(float(np.average((residuals - sums.mean) ** 2, 0, weights)), 1e-12)
        variance = sums.variance * share * (1 - share) / spread
        effects.append(examples / (count_independent(share, variance, sums.sources, most) if codes.any() else 1))
    return np.array(effects)
