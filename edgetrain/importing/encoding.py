"""Describe how a data set's examples are encoded, and count their labels.

The `Encoding` is part of a data set's id and of its index. So a task whose shapes, classes or columns have changed gets
a new data set, and a run can notice that stored data no longer fit the task.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.contracts import Encoding
from edgetrain.datasets.sources import ENCODING
from edgetrain.inputs.declarations import describe_encoding
from edgetrain.server.validation.data_and_program import columns_sha256
from edgetrain.tasks.base import Task

Counts = npt.NDArray[np.int64]


def derive_encoding(task: Task, labels: tuple[str, ...] = ()) -> Encoding:
    """Return the encoding that this release uses for the task. `labels` are class names from the data, if any.

    `ENCODING` is the version of the data readers. `describe_encoding` returns those settings of the task's kind of
    input on which stored examples depend, such as the hop between a log's windows.
    """
    # Classification and detection have no `kind` here: `count_labels` tells them apart by the type of their labels.
    kind = task.kind if task.kind in ("multilabel", "regression", "survival") else None
    return Encoding(
        version=ENCODING,
        labels=labels or task.labels,
        x=task.x,
        y=task.y,
        kind=kind,
        weighted=task.weighted is True,
        columns=columns_sha256(task),
        input_settings=describe_encoding(task),
    )


def serialise_data_settings(task: Task, encoding: Encoding) -> dict[str, Any]:
    """Return the task's settings that affect how examples are stored or checked, as JSON."""
    return {"encoding": encoding.model_dump(mode="json"), "x_range": task.x_range}


def count_labels(y: npt.NDArray[Any], encoding: Encoding) -> Counts:
    """Count the examples of each label; for sequences the steps, for a detector the objects.

    `y` has class numbers [examples] or [examples, steps], flags [examples, labels] for a multilabel task, or a
    detector's floats [examples, objects, 6]. A negative class marks padding. Numbers and times have no counts.
    """
    if encoding.kind in ("regression", "survival"):
        return np.zeros(0, np.int64)
    if encoding.kind == "multilabel":
        return np.asarray(y.sum(0), np.int64)
    classes = y[..., 0] if y.dtype.kind == "f" else y  # an object's first number is its class
    return np.bincount(classes[classes >= 0].astype(np.int64), minlength=len(encoding.labels))


def select_client_counts(counts: Mapping[str, Counts]) -> dict[str, tuple[int, ...]]:
    """Return the clients' counts of labels for an index: those of the largest clients, as far as they fit."""
    # The limit is on the numbers of all clients together, and each client takes one for each label.
    width = max(map(len, counts.values()), default=0)
    largest = sorted(counts, key=lambda client: (-counts[client].sum(), client))
    kept = largest[: limits.MAX_CLIENT_LABEL_COUNTS // width] if width else []
    return {client: tuple(counts[client].tolist()) for client in kept}
