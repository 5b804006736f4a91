"""Engines that split even small networks, and the results of all that an engine does.

This module does not import TensorFlow.
"""

from unittest.mock import patch

import numpy as np

from edgetrain.models.runtime.native import structures
from tests.helpers.engines.cases import Case, labels_of, set_weights
from tests.helpers.engines.rules import trained

#: With this factor, all work that has several items is split.
FINEST = 1 << 30


def magnified(factor: int = FINEST):
    """Return a context in which new engines take their work for `factor` times as much. With 0 they keep it whole."""
    return patch.object(structures, "MAGNIFIED", factor)


def results(engine, case: Case) -> dict[str, np.ndarray]:
    """Return the results of inference, of each mode of a step, and of DP-SGD,
    on full and short batches and on one of several parts.
    """
    batch = case.spec.program_batch
    examples = case.batches[f"{batch} random"]
    rng = np.random.default_rng(0)
    x = examples["x"]
    y = labels_of(examples)
    found = {"answers": engine.infer(list(case.weights.values()), x)}
    set_weights(engine, case.weights)
    found["losses"] = np.array([engine.loss(x, y, rng), engine.gradients(x, y, 1.0, rng)])
    found["gradients"] = np.concatenate([engine.gradient(i).ravel() for i in range(len(case.weights))])
    before = np.concatenate([weight.ravel() for weight in case.weights.values()])
    steps = [("SGD", None, (batch, batch - 1)), ("all but clipping", None, (batch, batch + 5)), ("all", None, (batch,))]
    steps += [] if case.spec.statistics else [("SGD", 0.1, (batch + 2,)), ("all", 20.0, (3,))]
    for rule, clip_norm, sizes in steps:
        losses, weights = trained(engine, case, rule, sizes, clip_norm)
        found[f"{rule}, {clip_norm}"] = np.concatenate([weight.ravel() for weight in weights]) - before
        found[f"losses of {rule}, {clip_norm}"] = np.array(losses)
    return found


def bytes_of(found: dict[str, np.ndarray]) -> dict[str, bytes]:
    return {name: array.tobytes() for name, array in found.items()}
