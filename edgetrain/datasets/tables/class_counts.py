"""Choose a generated classifier's thresholds, penalties and first bias from the rows of each class (ADR 53).

`counts` is always the number of rows of each class, in the order of the task's labels. The results are written into the
source of the generated task.

A task is *generated* if Edgetrain writes its Python file for a user's table. `datasets/proposals.py` does that, and is
the main caller. A classifier with *thresholds* predicts the class with the largest probability / threshold. Its
probabilities are *true* if they match the classes' real frequencies, which training with class weights would distort.
"""

import math
from collections.abc import Sequence
from typing import Final

from edgetrain.contracts.tasks import ClassWeight, Thresholds

#: If one class has this share of the rows, the others are rare: always answering it would look like a good model.
DOMINANT_CLASS_SHARE: Final = 0.9
#: A class with fewer rows, which may be a typo, counts as if it had this many.
MIN_CLASS_ROWS: Final = 10
#: The factors of Keras's L1 and L2 regularisers if some classes are rare. Their unit is the standard error of the
#: largest class's share, which is about the gradient that a useless input gets by chance.
RARE_L1: Final = 0.65
RARE_L2: Final = 0.2
#: Without rare classes, a table with at least WIDE_INPUTS inputs gets this L1 penalty besides its weight decay.
WIDE_L1: Final = 0.18
#: The L1 penalties hold for this many inputs, and grow with the fourth root of their number.
WIDE_INPUTS: Final = 30
#: The largest threshold with two digits.
MAX_THRESHOLD: Final = 0.99


def has_rare_classes(counts: Sequence[int]) -> bool:
    """Return whether nearly all rows have the same class. It is False if `counts` is empty."""
    return bool(counts) and max(counts) >= DOMINANT_CLASS_SHARE * sum(counts)


def count_rare_rows(counts: Sequence[int]) -> int:
    """Return the number of rows outside the most frequent class."""
    return sum(counts) - max(counts)


def choose_thresholds(counts: Sequence[int]) -> dict[int, float]:
    """Return a threshold for each class but the most frequent one, by the class's position among the labels.

    Each threshold is its class's share of the rows. With true probabilities, that gives the best balanced accuracy.
    """
    usual = counts.index(max(counts))
    rows = [max(count, MIN_CLASS_ROWS) for count in counts]
    return {number: _round(class_rows / sum(rows)) for number, class_rows in enumerate(rows) if number != usual}


def replace_class_weights(
    weights: ClassWeight | None, thresholds: Thresholds | None
) -> tuple[ClassWeight | None, Thresholds | None]:
    """Replace a task's class weights by thresholds, and return the new (weights, thresholds).

    A weight multiplies its class's odds, as does dividing its threshold by that weight. So the model decides alike, but
    has true probabilities. `balanced` and a weight of 0 have no equivalent threshold, and both arguments are then
    returned unchanged.
    """
    if not isinstance(weights, tuple) or not all(weights):
        return weights, thresholds
    # Only the ratios between thresholds decide, so they are scaled to a sum of 1. Each has to stay below 1.
    earlier = thresholds or (1.0,) * len(weights)
    ratios = [threshold / weight for threshold, weight in zip(earlier, weights, strict=True)]
    replaced = tuple(min(_round(ratio / sum(ratios)), MAX_THRESHOLD) for ratio in ratios)
    # Equal thresholds change no decision, so they are left out.
    return None, replaced if len(set(replaced)) > 1 else None


def choose_l1(counts: Sequence[int], inputs: int) -> float:
    """Return the L1 penalty on the weights of a network's first layer, or 0. `inputs` is the number of its inputs."""
    if has_rare_classes(counts):
        factor = RARE_L1
    elif counts and inputs >= WIDE_INPUTS:
        factor = WIDE_L1
    else:
        return 0.0
    return _round(factor * _compute_standard_error(counts) * (inputs / WIDE_INPUTS) ** 0.25)


def choose_l2(counts: Sequence[int]) -> float:
    """Return the L2 penalty on a network's kernels (its weights without the biases), or 0 if no class is rare.

    It replaces the weight decay, which would pull the biases to equal shares.
    """
    return _round(RARE_L2 * _compute_standard_error(counts)) if has_rare_classes(counts) else 0.0


def choose_first_bias(counts: Sequence[int]) -> float:
    """Return the initial bias of the most frequent class, so that an untrained network starts near the classes' shares.

    It is the logarithm of that class's rows divided by the mean rows of the other classes.
    """
    others = max(count_rare_rows(counts) / (len(counts) - 1), 1)
    return _round(math.log(max(counts) / others))


def _compute_standard_error(counts: Sequence[int]) -> float:
    """Return the standard error of the most frequent class's share."""
    rows = sum(counts)
    # This is sqrt(p * (1 - p) / rows) for the share p. One rare row is assumed at least, so that it is not 0.
    return math.sqrt(max(counts) * max(count_rare_rows(counts), 1) / rows**3)


def _round(value: float) -> float:
    """Round to two significant digits, so that a task's file shows no exact count."""
    return float(f"{value:.2g}")
