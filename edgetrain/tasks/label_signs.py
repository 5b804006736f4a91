"""Fit a regression to the signs of its imported labels (ADR 53).

A task that names no metrics gets those for labels that are mostly zero. A generated task loses its `non_negative` if
the labels from which it was generated had no negative one, and these have.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np

from edgetrain.common.array_types import Array, Int64
from edgetrain.contracts.datasets import HAS_NEGATIVE_LABELS, MOSTLY_ZERO
from edgetrain.contracts.metrics import MAE
from edgetrain.tasks.base import Task
from edgetrain.tasks.kinds import METRICS_OF_MEANS, is_stated, loss_named


def count_signs(y: Array) -> Int64:
    """Return how many of the labels' numbers are negative, 0 and positive."""
    negative = np.count_nonzero(y < 0)
    others = np.count_nonzero(y)
    return np.array([negative, y.size - others, others - negative], np.int64)


def describe_signs(task: Task, counts: Int64) -> dict[str, bool]:
    """Return the entries for a data set's `source`, given `count_signs` of all its training labels."""
    negative, zeros, positive = counts.tolist()
    found = {MOSTLY_ZERO: zeros > negative + positive, HAS_NEGATIVE_LABELS: negative > 0}
    return {name: True for name, holds in found.items() if holds and task.kind == "regression"}


def fit_to_signs(task: Task, source: Mapping[str, Any]) -> tuple[Task, list[str]]:
    """Return the task for data with these entries of `describe_signs`, and a sentence on each change."""
    notes = []
    # A task without an origin is the user's own, and one for private runs takes nothing from the clients' data.
    origin = None if task.task_origin is None else task.task_origin.kind
    # A loss of absolute errors asks for the median.
    has_score = is_stated(type(task), "metrics") or loss_named(task.loss) == MAE
    if MOSTLY_ZERO in source and task.kind == "regression" and not has_score and origin in (None, "clients"):
        task = task.changed(metrics=METRICS_OF_MEANS)
        notes.append("Most labels are 0, so the first metric is the root mean squared error (`metrics` changes it).")
    if HAS_NEGATIVE_LABELS in source and task.non_negative and origin == "clients":
        task = task.changed(non_negative=False)
        notes.append("Some labels are negative, so answers may be, too, although the task has `non_negative`.")
    return task, notes
