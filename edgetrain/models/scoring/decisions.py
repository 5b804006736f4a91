"""Decide a classifier's class from its outputs and its thresholds. `web/src/decisions.ts` is the browsers' port.

A version of a classifier may have a *threshold* between 0 and 1 for each class. The class with the largest probability
/ threshold wins, so a smaller threshold makes the model predict that class more often. Predictions and metrics both use
`decide_classes`, and therefore agree.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64


def decide_classes(
    outputs: npt.NDArray[Any], thresholds: Sequence[float] | None, *, are_logits: bool = False
) -> npt.NDArray[np.intp]:
    """Return the index of the winning class for each of the `outputs` [..., classes], in an array [...].

    The outputs are probabilities, or with `are_logits` the inputs of a softmax. Without thresholds, the most likely
    class wins. In a tie the class with the smaller threshold wins, and then the first. So with two classes whose
    thresholds add up to 1, the class with the smaller one is predicted as soon as its probability reaches that
    threshold.
    """
    if thresholds is None:
        return np.asarray(outputs.argmax(-1))
    wide = outputs.astype(np.float64)
    if are_logits:
        wide = np.exp(wide - wide.max(-1, keepdims=True))  # the softmax's divisor changes no order
    # `argmax` takes the first of equal values, so the classes are sorted by their thresholds first.
    order = np.argsort(thresholds, kind="stable")
    return np.asarray(order[divide_by_thresholds(wide, thresholds)[..., order].argmax(-1)])


def divide_by_thresholds(probabilities: Float64, thresholds: Sequence[float] | None) -> Float64:
    """Return what the decision compares: each class's probability, divided by its threshold if there are any."""
    return probabilities if thresholds is None else probabilities / np.asarray(thresholds)


def move_thresholds(
    thresholds: Sequence[float] | None, places: Sequence[int | None], width: int
) -> tuple[float, ...] | None:
    """Carry a model's thresholds over to another list of classes.

    Args:
        thresholds: One for each of the model's own classes, or None.
        places: For each of these classes, its position in the other list, or None if that list lacks it.
        width: The length of the other list. Classes that the model lacks get its largest threshold; the value does not
            matter, because the model never predicts them.
    """
    if thresholds is None:
        return None
    by_place = dict(zip(places, thresholds, strict=True))
    return tuple(by_place.get(place, max(thresholds)) for place in range(width))
