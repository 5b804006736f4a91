"""Choose the metrics of a regression that names none, if its labels turn out to be mostly zero (ADR 53).

A generated task has these metrics in its file. Any other gets them from its imported data.
"""

import numpy as np

from edgetrain.common.array_types import Array, Int64
from edgetrain.contracts.metrics import MAE
from edgetrain.tasks.base import Task
from edgetrain.tasks.kinds import is_stated, loss_named


def count_zeros(y: Array) -> Int64:
    """Return how many of the labels' numbers are 0, and how many are not."""
    others = np.count_nonzero(y)
    return np.array([y.size - others, others], np.int64)


def are_mostly_zero(task: Task, counts: Int64) -> bool:
    """Return whether a task predicts numbers that are mostly zero, given `count_zeros` of all training labels."""
    zeros, others = counts.tolist()
    return task.kind == "regression" and bool(zeros > others)


def leaves_score_to_data(task: Task) -> bool:
    """Return whether a task is a regression whose metrics may depend on its labels.

    A loss of absolute errors asks for the median. A task for private runs takes nothing from the clients' data.
    """
    is_for_privacy = task.task_origin is not None and task.task_origin.kind != "clients"
    has_chosen = is_stated(type(task), "metrics") or loss_named(task.loss) == MAE
    return task.kind == "regression" and not has_chosen and not is_for_privacy
