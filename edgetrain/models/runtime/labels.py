"""Check labels by the kind of task.

Labels reach a training program as float32, and it cannot refuse a wrong one. So callers check them first, with the
function that `CHECKS` has for the task's kind. Each takes a name for the message, the labels, and how many classes or
outputs the task has.

Each raises `DataInvalid` for the first wrong label. The callers are training programs and learners before they train,
`metrics/evaluation.py` before it measures, and the checks of what a task's own trainer predicts. The checks for class
numbers and for a detector's boxes are in `signatures.py`.
"""

from collections.abc import Callable, Mapping
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import Kind
from edgetrain.errors import DataInvalid
from edgetrain.models.runtime.signatures import check_classes, check_objects


def check_flags(name: str, labels: Array, count: int) -> None:
    """Check that each label of a multilabel task is 1 (it applies) or 0. `count` serves only for the message.

    Raises:
        DataInvalid: one is something else.
    """
    wrong = labels[(labels != 0) & (labels != 1)]
    if wrong.size:
        raise DataInvalid(f"{name} holds {wrong.flat[0]}: expected 0 or 1 for each of {count} labels")


def check_numbers(name: str, labels: Array, count: int) -> None:
    """Check that the targets of a regression are finite. `count` serves only for the message.

    Raises:
        DataInvalid: one is not.
    """
    wrong = labels[~np.isfinite(labels)]
    if wrong.size:
        raise DataInvalid(f"{name} holds {wrong.flat[0]}: expected {count} finite number{'' if count == 1 else 's'}")


CHECKS: Final[Mapping[Kind, Callable[[str, Array, int], None]]] = {
    "classification": check_classes,
    "multilabel": check_flags,
    "regression": check_numbers,
    "detection": check_objects,
    "survival": check_numbers,
}
