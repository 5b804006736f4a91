"""Read a task's `class_weight`."""

import math
from collections.abc import Mapping
from numbers import Real

import numpy as np

from edgetrain.common.text.classes import Classes
from edgetrain.contracts import ClassWeight
from edgetrain.errors import TaskInvalid
from edgetrain.tasks.base import Task

EXPECTED = 'expected "balanced", or weights by class such as {0: 1, 1: 50}'


def class_weight_of(task: Task) -> ClassWeight | None:
    """Return the weight of each class in order, `balanced`, or None. A class that the task leaves out has the weight 1, as in Keras.

    Raises:
        TaskInvalid: the task has no classes, or a class or a weight is invalid.
    """
    given = task.class_weight
    if given is None:
        return None
    if task.kind != "classification":
        raise TaskInvalid(
            f"class_weight is set, and the task's kind is {task.kind}: expected classes, or a sample_weight in the data"
        )
    if isinstance(given, str) and given == "balanced":
        return "balanced"
    if isinstance(given, list | tuple | np.ndarray) and len(given) == len(task.labels):
        given = dict(enumerate(given))
    if not isinstance(given, Mapping):
        raise TaskInvalid(f"class_weight is {given!r}: {EXPECTED}")
    classes, weights = Classes(task.labels), dict[int, float]()
    for label, weight in given.items():
        key = label.item() if isinstance(label, np.generic) else label
        # A table's classes 1 and 2 are names, which users write as numbers.
        number = classes.number_of(str(key) if all(str(other) in task.labels for other in given) else key)
        if number is None or number in weights:
            raise TaskInvalid(
                f"class_weight has the class {key!r}: expected each of {', '.join(task.labels[:10])} at most once"
            )
        if not isinstance(weight, Real | np.floating) or not 0 <= float(weight) < math.inf:
            raise TaskInvalid(f"class_weight has the weight {weight!r}: expected a number from 0")
        weights[number] = float(weight)
    return tuple(weights.get(number, 1.0) for number in range(len(task.labels)))
