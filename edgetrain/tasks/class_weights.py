"""Check a task's `class_weight`, and convert it to the form that `task.json` has.

A user states the weights of the classes in the loss as for Keras's `fit`, by a class's name or number. The compiler
(`compiler/specs.py`) needs one weight for each class, in the order of the labels. `balanced` is passed on as it is,
because those weights depend on the data.
"""

import math
from numbers import Real

import numpy as np

from edgetrain.contracts import ClassWeight
from edgetrain.errors import TaskInvalid
from edgetrain.models.scoring.class_settings import number_classes
from edgetrain.tasks.base import Task

#: What a refusal names as the valid forms.
EXPECTED = '"balanced", or weights by class such as {0: 1, 1: 50}'


def class_weight_of(task: Task) -> ClassWeight | None:
    """Return the weight of each class in order, `balanced`, or None.

    A class that the task leaves out has the weight 1, as in Keras.

    Raises:
        TaskInvalid: the task has no classes, or a class or a weight is invalid.
    """
    stated = task.class_weight
    if stated is None:
        return None
    if task.output_heads:
        raise TaskInvalid(
            "class_weight is set, and the model has several outputs, for which Keras refuses it too: "
            "expected a sample_weight in the data, or loss_weights"
        )
    if task.kind != "classification":
        raise TaskInvalid(
            f"class_weight is set, and the task's kind is {task.kind}: expected classes, or a sample_weight in the data"
        )
    # The type is tested first, because comparing an array with a string may give an array.
    if isinstance(stated, str) and stated == "balanced":
        return "balanced"
    # The result is keyed by the classes' numbers.
    weights = number_classes("class_weight", stated, task.labels, EXPECTED)
    for weight in weights.values():
        if not isinstance(weight, Real | np.floating) or not 0 <= float(weight) < math.inf:
            raise TaskInvalid(f"class_weight has the weight {weight!r}: expected a number from 0")
    return tuple(float(weights.get(number, 1.0)) for number in range(len(task.labels)))
