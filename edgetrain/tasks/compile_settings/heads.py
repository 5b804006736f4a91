"""Describe the heads of a compiled model with several outputs, name their classes, and complete their metrics.

A *head* is one output of such a model. A program joins all outputs into one row of numbers, and `task.json` records
which part of the row belongs to which head, and how to read it (ADR 29).

The *program* is the training program that Edgetrain builds from the Keras model, and "compiled" refers to Keras's
`compile`. `outputs.kind` is the kind of the whole task, whereas each head has its own kind. A metric's *plain* name is
Edgetrain's, such as "accuracy", without the name of a head.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from edgetrain.contracts import METRICS, Kind
from edgetrain.contracts.heads import TOTAL_LOSS, Head, HeadKind, are_alike, locate_heads
from edgetrain.contracts.metrics import MAE
from edgetrain.errors import TaskInvalid
from edgetrain.tasks.base import Task
from edgetrain.tasks.compile_settings.outputs import HeadMetric, Outputs, WeightedSum
from edgetrain.tasks.kinds import METRICS_OF_KIND
from edgetrain.tasks.model_shapes import name_numbers

#: The metric of a head that was compiled without any.
DEFAULT_METRICS: Final[Mapping[HeadKind, str]] = {
    "classification": "accuracy",
    "multilabel": "f1_score",
    "regression": MAE,
}


def describe_head(outputs: Outputs, at: int, learned: Kind | None, *, wants_probabilities: bool) -> Head:
    """Return the description of one output as a head.

    Args:
        outputs: All outputs of the model.
        at: The position of this one.
        learned: The kind of task that its loss is for, or None for a user's own loss.
        wants_probabilities: Whether its loss reads the output as probabilities.
    """
    name = outputs.head_names[at]
    shape = outputs.shapes[at]
    # The output's final activation: "softmax", "sigmoid" or None.
    ending = outputs.endings[at]
    looks_like_classes = ending == "softmax" or (ending == "sigmoid" and shape == (1,))
    kind: HeadKind = "regression"
    # `multilabel` stands for a binary loss here. On a single number or behind a softmax, that loss learns classes.
    if outputs.kind == "multilabel" or learned == "multilabel":
        kind = "classification" if shape == (1,) or ending == "softmax" else "multilabel"
    elif learned == "classification" or (learned is None and looks_like_classes):
        kind = "classification"
    # If all heads are binary, the program leaves their sigmoids out.
    are_probabilities = outputs.kind != "multilabel" and (ending is not None or wants_probabilities)
    # Probabilities with several axes are measured as numbers, instead of as one yes-or-no label each.
    if kind == "multilabel" and len(shape) > 1 and are_probabilities:  # such as the pixels of an autoencoder
        kind = "regression"
    # Classes are named by their numbers. A single output stands for two classes.
    labels = tuple(map(str, range(max(shape[-1], 2)))) if kind == "classification" else name_numbers([name], [shape])
    return Head(
        name=name,
        kind=kind,
        shape=shape,
        labels=labels,
        # `outputs.keys` is empty unless the Keras model returns a dict.
        is_in_dict=name in outputs.keys,
        are_probabilities=are_probabilities and kind != "regression",
    )


def apply_labels(heads: Sequence[Head], labels: Any, numbers: Sequence[str]) -> dict[str, Any]:
    """Return the attributes `output_heads` and `labels` of a task with heads that states `labels`.

    The result has only the attributes that change. `labels` names the numbers of the row, and `output_heads` has the
    heads with the names of their classes.

    Args:
        heads: The model's heads, with default names for their classes.
        labels: What the task states: a name for each number in the row of all outputs, or a dict with the labels of
            some heads, by their names or positions.
        numbers: The default name of each number in that row.

    Raises:
        TaskInvalid: a dict names no head, or has too many or too few labels for one.
    """
    names = [head.name for head in heads]
    # The labels may just be the heads' names in any order, as a table's label columns are. They then name no classes,
    # so the row gets its default names.
    if isinstance(labels, list | tuple) and sorted(map(str, labels)) == sorted(names):
        return {"labels": name_numbers(names, [head.shape for head in heads])}
    if not isinstance(labels, Mapping):
        if not isinstance(labels, list | tuple) or len(labels) != len(numbers) or tuple(labels) == tuple(numbers):
            return {}  # later checks refuse a wrong one
        # `place` is a head's slice of the row. A head whose classes are not one for each number keeps its names.
        named = [
            _rename(head, labels[place]) if len(head.labels) == head.size else head
            for head, place in locate_heads(heads)
        ]
        return {"output_heads": tuple(named)}
    if not labels.keys() <= {*names, *range(len(heads))}:
        raise TaskInvalid(
            f"labels has {', '.join(map(str, labels))}: expected some of the model's outputs: {', '.join(names)}"
        )
    named = []
    row = [*numbers]
    for at, (head, place) in enumerate(locate_heads(heads)):
        head_labels = labels.get(head.name, labels.get(at))
        named.append(head if head_labels is None else _rename(head, head_labels))
        if head_labels is not None and len(head_labels) == head.size:
            is_own_name = [*head_labels] == [head.name]
            row[place] = head_labels if is_own_name else [f"{head.name}_{label}" for label in head_labels]
    return {"output_heads": tuple(named), "labels": tuple(row)}


def _rename(head: Head, labels: Sequence[Any]) -> Head:
    """Return the head with these names for its classes or numbers. Raises `TaskInvalid` unless each has its own."""
    names = () if isinstance(labels, str) else tuple(map(str, labels))
    if len(names) != len(head.labels) or len({*names}) < len(names):
        raise TaskInvalid(
            f"head {head.name} has the labels {labels!r}: expected {len(head.labels)} different names, "
            f'as in labels={{"{head.name}": [...]}}'
        )
    return head.model_copy(update={"labels": names})


def complete_head_metrics(
    task: type[Task], outputs: Outputs, compiled: Mapping[str, WeightedSum | HeadMetric | None]
) -> dict[str, Any]:
    """Return a task's attributes: `metrics`, the functions of its own metrics, and the heads with their metrics.

    The total loss comes first, because no single head can say whether the model is better.
    `compiled` has the metrics that were given to Keras's `compile`, by name. A head that has a loss but no metric gets
    one from `DEFAULT_METRICS`. If `compiled` is empty, and the heads all have numbers or all have binary labels
    (`are_alike`), the default metrics of the task's kind are added, which measure the whole row.
    """
    # A value is a `WeightedSum` that the program computes, a `HeadMetric` that Edgetrain computes for one head, or None
    # for one of Edgetrain's metrics over all outputs.
    metrics = {TOTAL_LOSS: task.loss, **compiled}
    measured = {metric.output for metric in compiled.values() if metric is not None}
    for at, head in enumerate(outputs.heads):
        if head.has_loss and at not in measured:
            plain = DEFAULT_METRICS[head.kind]
            metrics[_name_head_metric(head, plain)] = HeadMetric(at, plain)
    if not compiled and are_alike(task.kind, outputs.heads):
        metrics |= dict.fromkeys(METRICS_OF_KIND[task.kind])
    # `task.output_heads` are the same heads as `outputs.heads`, but with the user's names for their classes.
    heads = []
    for at, head in enumerate(task.output_heads):
        head_metrics = {
            name: metric.name
            for name, metric in metrics.items()
            if isinstance(metric, HeadMetric) and metric.output == at
        }
        heads.append(head.model_copy(update={"metrics": head_metrics}))
    # A task has the function of each of its own metrics as an attribute of the metric's name.
    functions = {name: metric for name, metric in metrics.items() if isinstance(metric, WeightedSum)}
    return {"metrics": tuple(metrics), "output_heads": tuple(heads), **functions}


def _name_head_metric(head: Head, plain: str) -> str:
    """Return a name whose ending shows in which direction the metric gets better (`edgetrain.contracts.metrics`)."""
    name = re.sub(r"\W+", "_", f"{head.name}_{plain}").lower()
    return f"{name}_share" if METRICS[plain].is_share else name
