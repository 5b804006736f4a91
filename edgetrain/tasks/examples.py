"""Check examples against a task. This needs no model, and so no TensorFlow.

`where` is what error messages call the data, such as a file or a client. A model with several outputs has a *head* for
each. Users may give its labels by head, as in a dict, but training needs them joined into one array.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain.contracts.tasks import find_steps
from edgetrain.inputs.arrays import examples
from edgetrain.inputs.arrays.examples import FloatArray
from edgetrain.inputs.arrays.head_labels import convert_given_labels, expand_class_numbers
from edgetrain.models.runtime import weighting
from edgetrain.tasks.base import Task


def checked_weights(task: Task, where: str, weights: Any, count: int) -> FloatArray:
    """Return the weights of `count` examples in the task's format.

    Raises:
        DataFileInvalid: they have another shape, or one is negative or not a number.
    """
    # `find_steps` gives the axes along which one example has several labels, such as the steps of a series.
    return weighting.checked_weights(where, np.asarray(weights), count, find_steps(task.kind, task.y[0].shape))


def convert_task_labels(task: Task, where: str, y: Any, x: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """Return the labels that a task's `load` has for the examples `x` as one array, also if they are given by head.

    Raises:
        DataFileInvalid: they do not fit the task's heads.
    """
    # The last argument converts the labels of one head, or all labels if they are not given by head, into an array.
    return convert_given_labels(where, y, task.output_heads, len(x) if x.ndim else 0, lambda _, part: np.asarray(part))


def checked_examples(
    task: Task, where: str, x: npt.NDArray[Any], y: npt.NDArray[Any]
) -> tuple[FloatArray, npt.NDArray[Any]]:
    """Return examples in the task's format: `x` [n, *shape] and `y` [n, ...].

    Raises:
        DataFileInvalid: the message names the first wrong sample, counted from 0, and what was expected.
    """
    if task.output_heads:
        y = expand_class_numbers(where, y, task.output_heads)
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
