"""Compute the metrics that a task defines as functions, with its program's signature for them."""

from collections.abc import Callable

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec
from edgetrain.models.runtime import signatures
from edgetrain.models.runtime.weighting import weighting_of


def own_metrics(
    run: Callable[..., dict[str, Array]], spec: TaskSpec, labels: Array, answers: Array, counted: Array | None
) -> dict[str, float]:
    """Return the mean of each metric over the labels that are `counted`, or over all;
    `run` calls the signature `measure`.
    """
    size = spec.program_batch
    (y,) = spec.y
    whole = {y.name: labels, signatures.LOGITS: answers, signatures.MASK: np.ones(len(labels))}
    if spec.weighted:
        whole[SAMPLE_WEIGHT] = weighting_of(labels, spec.steps, counted).of(np.arange(len(labels)))
    totals = np.zeros(len(spec.own_metrics))
    for begin in range(0, len(labels), size):
        count = min(size, len(labels) - begin)
        arguments = {name: np.zeros((size, *rows.shape[1:]), np.float32) for name, rows in whole.items()}
        for name, rows in whole.items():
            arguments[name][:count] = rows[begin : begin + count]
        results = run(**arguments)
        totals += [count * float(results[signatures.metric(i)]) for i in range(len(totals))]
    return dict(zip(spec.own_metrics, (totals / len(labels)).tolist(), strict=True))
