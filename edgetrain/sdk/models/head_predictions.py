"""The `Predictions` of a model with several heads: those of each head, and their columns in a table.

A *head* is one output of a Keras model with several outputs, and has its own kind of task and its own labels. In the
`Predictions` of the `whole` model, `outputs` describes the heads, and `values` has the numbers of all heads in one row
for each example. A head has `steps` if it predicts a class for each step of a sequence.
"""

from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.decisions import decide_classes
from edgetrain.models.inference.answers import split_head_values

if TYPE_CHECKING:
    # That module imports this one.
    from edgetrain.sdk.models.predictions import Predictions


def split_predictions(whole: "Predictions") -> dict[str, "Predictions"]:
    """Return the predictions of each head by its name, as if it were a model of its own."""
    by_head = {}
    for head, values in split_head_values(whole.outputs, whole.kind, whole.values):
        classes = None
        # `values` is [rows, *steps, labels]. With steps, a row has no single class. Heads have no thresholds, so the
        # most likely class wins.
        if head.kind == "classification" and not head.steps:
            classes = tuple(head.labels[at] for at in decide_classes(values, None).tolist())
        by_head[head.name] = replace(
            whole, labels=head.labels, values=values, classes=classes, kind=head.kind, outputs=()
        )
    return by_head


def list_head_columns(whole: "Predictions") -> list[tuple[str, Array]]:
    """Return the titles and the cells of a CSV file's columns: each head's class, and its probabilities or numbers.

    A head that is not `is_one_hot` has a single output for two classes, and gets only the probability of the second.
    """
    columns: list[tuple[str, Array]] = []
    for head in whole.outputs:
        name = head.name
        # `heads` is the result of `split_predictions`.
        of_head = whole.heads[head.name]
        if of_head.kind != "classification":
            # The labels of such a head already begin with its name. Its `values` are [rows, labels].
            columns += zip(of_head.labels, of_head.values.T, strict=True)
            continue
        # [rows, steps, labels]. A head with one class for each row has a single step, which its titles do not name.
        steps = of_head.values.reshape(len(of_head), -1, len(of_head.labels))
        for step in range(steps.shape[1]):
            title = name if of_head.classes is not None else f"{name}_{step}"
            columns.append(
                (f"{title}_prediction", np.array(of_head.labels, object)[decide_classes(steps[:, step], None)])
            )
            if not head.is_one_hot:
                columns.append((title, steps[:, step, 1]))
            else:
                columns += [(f"{title}_{label}", steps[:, step, at]) for at, label in enumerate(of_head.labels)]
    return columns
