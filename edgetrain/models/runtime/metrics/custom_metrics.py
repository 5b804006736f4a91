"""Compute the metrics that a task defines as functions, with its program's signature for them.

Such functions are written with Keras, which does not run where models are evaluated. So they are compiled into the
training program, as its signature `measure`. That takes batches of a fixed size, so the last batch is padded and
masked.

A *signature* is a named entry point of the program's LiteRT file.
"""

from collections.abc import Callable

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec
from edgetrain.models.runtime import signatures


def own_metrics(
    run: Callable[..., dict[str, Array]], spec: TaskSpec, labels: Array, answers: Array, counted: Array | None
) -> dict[str, float]:
    """Return the mean of each of the task's custom metrics.

    Args:
        run: calls the program's signature `measure`.
        spec: the task's spec, which names the metrics.
        labels: the true labels.
        answers: the model's logits or numbers.
        counted: the weight of each label, which is 0 or false for padding; None if all count alike. A program that
            is not `weighted` has no input for it.
    """
    size = spec.program_batch
    (y,) = spec.y
    # The mask is 1 for each real example. It stays 0 in the rows that pad the last batch.
    inputs = {y.name: labels, signatures.LOGITS: answers, signatures.MASK: np.ones(len(labels))}
    # The program takes a plain mean, so the weights are scaled to a mean of 1. Those of classes do not apply.
    if spec.weighted:
        inputs[SAMPLE_WEIGHT] = np.ones((len(labels), *spec.steps)) if counted is None else counted / counted.mean()
    totals = np.zeros(len(spec.own_metrics))
    for begin in range(0, len(labels), size):
        count = min(size, len(labels) - begin)
        arguments = {name: np.zeros((size, *rows.shape[1:]), np.float32) for name, rows in inputs.items()}
        for name, rows in inputs.items():
            arguments[name][:count] = rows[begin : begin + count]
        results = run(**arguments)
        # Each result is the mean over the batch's real examples, so it is weighted by their number.
        totals += [count * float(results[signatures.metric(i)]) for i in range(len(totals))]
    return dict(zip(spec.own_metrics, (totals / len(labels)).tolist(), strict=True))
