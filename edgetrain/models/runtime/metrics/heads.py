"""Split the answers of a model with several outputs (*heads*), so that each is measured like a separate model.

The heads' labels and answers follow each other in one flat row of numbers (`edgetrain.contracts.heads`). This module
cuts out each head's part, and converts it into the format that the usual metrics take.

`evaluation.py` measures the heads with this, and `assessing.py` and the modules for tallies split their answers. `spec`
is the task's `task.json`, and `labels` and `answers` are [examples, the numbers of all heads]. A `Head` has its `kind`
of task and the `shape` of its output for one example. If it classifies each position of a sequence or each pixel,
`steps` is the shape of those.
"""

from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.heads import Head, locate_heads
from edgetrain.contracts.metrics import MAE
from edgetrain.contracts.tasks import InputSpec
from edgetrain.models.runtime.metrics.task_metrics import measured
from edgetrain.models.runtime.stored_examples import NOTHING_BESIDE, Beside, weigh_answers

#: Smaller probabilities are raised to this, so that their logarithm is finite. It is near float32's smallest normal.
MIN_PROBABILITY: Final = 1e-37


class HeadAnswers(NamedTuple):
    """A head's `labels` and its logits or numbers, in the format of a model with one output, which `spec` describes."""

    head: Head
    spec: TaskSpec
    labels: Array
    answers: Array


def describe_as_task(spec: TaskSpec, head: Head) -> TaskSpec:
    """Return the `task.json` of an imaginary task that has only this head.

    The head is measured by it, and compared with a baseline that always gives the same answer.
    """
    # A classifier's label is one class number for each step, or a single one. Other heads keep all their numbers.
    shape = head.steps if head.kind == "classification" else (head.size,)
    head_fields = {
        "kind": head.kind,
        "labels": head.labels,
        "y": (spec.y[0].model_copy(update={"shape": shape}),),
        "metrics": (MAE if head.kind == "regression" else "accuracy",),
    }
    return spec.model_copy(update={**head_fields, "heads": (), "preprocessing": {}, "input_spec": InputSpec()})


def split_heads(spec: TaskSpec, labels: Array, answers: Array) -> dict[str, HeadAnswers]:
    """Return each head's labels and answers, by its name. A head without a loss has no labels, and is left out."""
    by_name = {}
    for head, place in locate_heads(spec.heads):
        if not head.has_loss:
            continue
        truth = labels[:, place]
        outputs = answers[:, place]
        if head.kind == "classification":
            # The labels are stored like the outputs: one-hot, or as one 0 or 1. The metrics take class numbers.
            truth = truth.reshape(-1, *head.shape)
            truth = truth.argmax(-1) if head.is_one_hot else (truth[..., 0] >= 0.5).astype(np.int64)
            outputs = outputs.reshape(-1, *head.shape)
        # The metrics take logits.
        if head.are_probabilities:
            outputs = _convert_to_logits(head, outputs)
        by_name[head.name] = HeadAnswers(head, describe_as_task(spec, head), truth, outputs)
    return by_name


def measure_heads(
    spec: TaskSpec, labels: Array, answers: Array, *, only_defined: bool = False, beside: Beside = NOTHING_BESIDE
) -> dict[str, float]:
    """Return the metrics that are computed from the answers of single heads, by their names in the task.

    With `only_defined`, a metric that would divide by 0 is left out (see `measured`).
    """
    metrics: dict[str, float] = {}
    for head, _, truth, outputs in split_heads(spec, labels, answers).values():
        # `head.metrics` maps a metric's name in the task to its plain name, such as `accuracy`.
        weights = weigh_answers(beside, outputs)
        values = measured(head.kind, head.metrics.values(), truth, outputs, only_defined=only_defined, weights=weights)
        metrics |= {name: values[plain] for name, plain in head.metrics.items() if plain in values}
    return metrics


def _convert_to_logits(head: Head, probabilities: Array) -> Array:
    """Undo a head's softmax if it has a column for each class, and otherwise its sigmoids.

    The logits of a softmax are log(p), up to a constant that does not matter. That of a sigmoid is log(p) - log(1 - p).
    """
    logits = np.log(np.maximum(probabilities, MIN_PROBABILITY))
    if not head.is_one_hot:
        logits -= np.log(np.maximum(1 - probabilities, MIN_PROBABILITY))
    return np.asarray(logits)
