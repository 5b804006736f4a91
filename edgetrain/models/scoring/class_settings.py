"""Read the settings that give a number for each class: `class_weight` and `class_thresholds`."""

import math
from collections.abc import Mapping, Sequence
from numbers import Real
from typing import Any, Final

import numpy as np

from edgetrain.contracts.probabilities import THRESHOLD_DIGITS
from edgetrain.errors import TaskInvalid
from edgetrain.inputs.classes import Classes

#: How far the thresholds of all classes may add up to more or less than 1:
#: as far as rounding each to two digits can take them.
SUM_TOLERANCE: Final = 0.05


def number_classes(setting: str, given: Any, labels: Sequence[str], expected: str) -> dict[int, Any]:
    """Return a setting's values by the classes' numbers.

    It is a mapping by name or number, or a list with a value for each class.

    Raises:
        TaskInvalid: it is neither, and the message ends with what is `expected`; or a class is unknown or repeated.
    """
    if isinstance(given, list | tuple | np.ndarray) and len(given) == len(labels):
        return dict(enumerate(given))
    if not isinstance(given, Mapping):
        raise TaskInvalid(f"{setting} is {given!r}: expected {expected}")
    classes = Classes(labels)
    # A table's classes 1 and 2 are names, which users write as numbers.
    are_names = all(str(label) in labels for label in given)
    values: dict[int, Any] = {}
    for label, value in given.items():
        key = label.item() if isinstance(label, np.generic) else label
        number = classes.number_of(str(key) if are_names else key)
        if number is None or number in values:
            raise TaskInvalid(
                f"{setting} has the class {key!r}: expected each of {', '.join(labels[:10])} at most once"
            )
        values[number] = value
    return values


def parse_thresholds(given: Any, labels: Sequence[str], setting: str = "thresholds") -> tuple[float, ...] | None:
    """Return the threshold of each class in order. The classes that are left out share the rest of 1 equally.

    Args:
        given: probabilities by class, or a list with one for each class.
        labels: the names of the classes.
        setting: the setting's name in messages.

    Returns:
        None if all are equal, because the most likely class is then predicted, as it is without thresholds.

    Raises:
        TaskInvalid: a class or a threshold is invalid, nothing is left for the other classes,
            or those of all do not add up to 1.
    """
    stated = number_classes(setting, given, labels, 'probabilities by class, such as {"fails": 0.04}')
    for number, value in stated.items():
        if not isinstance(value, Real | np.floating) or not 0 < float(value) < 1:
            raise TaskInvalid(
                f"{setting} has {value!r} for the class {labels[number]!r}: expected a probability above 0 and below 1"
            )
    total = math.fsum(map(float, stated.values()))
    others = [label for number, label in enumerate(labels) if number not in stated]
    if others and round(total, THRESHOLD_DIGITS) >= 1:
        raise TaskInvalid(
            f"{setting} add up to {total:g}, which leaves nothing for the class {others[0]!r}: "
            "expected a sum below 1, or thresholds for all classes with a sum of 1"
        )
    if not others and abs(total - 1) > SUM_TOLERANCE:
        raise TaskInvalid(
            f"{setting} add up to {total:g} for all classes: expected a sum of 1, because only their ratios decide; "
            "or leave out one class, which then gets the rest"
        )
    # The threshold of each class that is left out, rounded to `THRESHOLD_DIGITS` significant digits.
    share = float(f"{(1 - total) / max(len(others), 1):.{THRESHOLD_DIGITS}g}")
    thresholds = tuple(float(stated.get(number, share)) for number in range(len(labels)))
    return thresholds if len(set(thresholds)) > 1 else None
