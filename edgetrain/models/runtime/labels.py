"""Check labels by the kind of task."""

from collections.abc import Callable, Mapping
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import Kind
from edgetrain.errors import DataInvalid
from edgetrain.models.runtime.signatures import check_classes, check_objects


def check_flags(name: str, labels: Array, count: int) -> None:
    """Check that each label is 1 or 0.

    Raises:
        DataInvalid: one is something else.
    """
    wrong = labels[(labels != 0) & (labels != 1)]
    if wrong.size:
        raise DataInvalid(f"{name} holds {wrong.flat[0]}: expected 0 or 1 for each of {count} labels")


def check_numbers(name: str, labels: Array, count: int) -> None:
    """Check that learned numbers are finite.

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
}
