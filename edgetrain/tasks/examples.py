"""Check examples against a task. This needs no model, and so no TensorFlow."""

from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.contracts.tasks import find_steps
from edgetrain.inputs.arrays import examples
from edgetrain.inputs.arrays.examples import FloatArray
from edgetrain.models.runtime import weighting
from edgetrain.tasks.base import Task


def checked_weights(task: Task, where: str, weights: Any, count: int) -> FloatArray:
    """Return the weights of `count` examples in the task's format.

    Raises:
        DataFileInvalid: they have another shape, or one is negative or not a number.
    """
    return weighting.checked_weights(where, np.asarray(weights), count, find_steps(task.kind, task.y[0].shape))


def checked_examples(
    task: Task, where: str, x: npt.NDArray[Any], y: npt.NDArray[Any]
) -> tuple[FloatArray, npt.NDArray[Any]]:
    """Return examples in the task's format: `x` [n, *shape] and `y` [n, ...].

    Raises:
        DataFileInvalid: the message names the first wrong sample, counted from 0, and what was expected.
    """
    return examples.checked_examples(
        where,
        x,
        y,
        shape=task.x.shape,
        labels=task.labels,
        x_range=task.x_range,
        kind=task.kind,
        steps=find_steps(task.kind, task.y[0].shape),
    )
