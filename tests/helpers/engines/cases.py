"""Examples with TensorFlow's results, and their comparison with an engine's.

This module needs only a device's packages.
"""

from dataclasses import dataclass
from functools import partial
from math import isclose
from pathlib import Path

import numpy as np

from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec
from edgetrain.models.runtime.steps import Batch

RATE = 0.3
#: Of the random numbers for layers such as Dropout.
SEED = 21


@dataclass(frozen=True)
class Case:
    """A network with its weights, and batches by name.

    A batch has `x`, `y` and perhaps `sample_weight`; and TensorFlow's `answers`, its `loss`,
    and for each weight's name what a step with `RATE` subtracts.
    """

    spec: TaskSpec
    weights: dict[str, np.ndarray]
    batches: dict[str, dict[str, np.ndarray]]

    def save(self, folder: Path) -> None:
        folder.mkdir()
        (folder / "task.json").write_text(self.spec.model_dump_json())
        np.savez(folder / "weights.npz", **self.weights)
        for name, batch in self.batches.items():
            np.savez(folder / f"{name}.npz", **batch)

    @classmethod
    def load(cls, folder: Path) -> "Case":
        arrays = {path.stem: dict(np.load(path)) for path in sorted(folder.glob("*.npz"))}
        return cls(TaskSpec.model_validate_json((folder / "task.json").read_text()), arrays.pop("weights"), arrays)


def labels_of(batch):
    return {name: batch[name] for name in ("y", SAMPLE_WEIGHT) if name in batch}


def batch_of(x, y):
    return Batch(len(x), lambda rows: (x[rows], {name: values[rows] for name, values in y.items()}))


def set_weights(engine, weights):
    for i, weight in enumerate(weights.values()):
        engine.weight(i)[...] = weight


def check(engine, case: Case) -> None:
    """Compare inference, loss, gradients, statistics and a step.

    All batches use one engine: none may affect the next.
    """
    for title, batch in case.batches.items():
        x = batch["x"]
        y = labels_of(batch)
        where = f"{case.spec.title}, {title}, {engine.name}"
        answers = engine.infer(list(case.weights.values()), x).reshape(batch["answers"].shape)
        np.testing.assert_allclose(answers, batch["answers"], rtol=1e-4, atol=1e-5, err_msg=where)
        set_weights(engine, case.weights)
        is_the_loss = partial(isclose, float(batch["loss"]), rel_tol=1e-5, abs_tol=1e-6)
        assert is_the_loss(engine.loss(x, y, np.random.default_rng(SEED))), f"{where}: loss alone"
        assert is_the_loss(engine.gradients(x, y, RATE, np.random.default_rng(SEED))), f"{where}: loss"
        for i, name in enumerate(case.weights):
            found = engine.gradient(i).copy()
            what = f"{where}: gradient of {name}"
            np.testing.assert_allclose(found, batch[name], rtol=2e-4, atol=2e-6, err_msg=what)
            _compare(found, batch[name], what)
        assert is_the_loss(engine.step(batch_of(x, y), RATE, np.random.default_rng(SEED))), f"{where}: loss of a step"
        for i, (name, before) in enumerate(case.weights.items()):
            _compare(engine.weight(i) - before, -batch[name], f"{where}: step of {name}", before)


def _compare(found, wanted, what, weight=0.0):
    """Allow for other orders of summation, and for the rounding of a `weight` to which the values were added."""
    allowed = 2e-5 * np.linalg.norm(wanted) + 1e-7 + 2**-23 * np.linalg.norm(weight)
    assert np.linalg.norm(found - wanted) <= allowed, what
