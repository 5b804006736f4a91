"""Train boosted trees by calling the learner's two sides. This module needs only a device's packages."""

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from edgetrain import limits
from edgetrain.contracts import ClientSettings, InputSpec, TaskSpec, TensorSpec
from edgetrain.federated.learners.base import Batch, Model, Step
from edgetrain.federated.learners.trees.arithmetic import draw_uniform
from edgetrain.federated.learners.trees.learner import TreesLearner
from edgetrain.inputs.tables.columns import Category, Columns, Number
from edgetrain.models.runtime.native.trees import NativeKernels

MIXED = Columns(Number("size"), Number("age", 0.5, gaps=True), Category("shop", [*"abcdef"], gaps=True))


def make_spec(columns: Columns | int, kind: str = "regression", labels: int = 1, class_weight: Any = None) -> TaskSpec:
    return TaskSpec(
        task="table",
        title="Table",
        model="trees",
        program_batch=1,
        x=TensorSpec(name="x", shape=(columns if isinstance(columns, int) else columns.width,)),
        y=(TensorSpec(name="y", shape=() if kind == "classification" else (labels,)),),
        weights=(),
        labels=tuple(map(str, range(labels))),
        loss="softmax_cross_entropy" if kind == "classification" else "mean_squared_error",
        client=ClientSettings(epochs=1, batch_size=1, learning_rate=1),
        input_spec=InputSpec() if isinstance(columns, int) else InputSpec(columns=columns.to_json()),
        kind=kind,
        class_weight=class_weight,
    )


def make_learner(
    columns: Columns | int, kind: str = "regression", labels: int = 1, class_weight: Any = None, **settings: Any
) -> TreesLearner:
    learner = TreesLearner(make_spec(columns, kind, labels, class_weight), {"depth": 4, "version": 1} | settings)
    learner.kernels = NativeKernels
    return learner


def make_batch(*arrays: np.ndarray) -> Batch:
    return Batch(*(one.astype(np.float32) for one in arrays))


def make_mixed_rows(rows: int, kind: str = "regression", labels: int = 1) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return inputs for `MIXED`, labels and weights, with the same bits on every machine."""
    size, age, gap, shop, weights = draw_uniform(Step(0, 0), "rows", 5, rows)
    codes = np.floor(shop * 8)
    is_gap = gap < 0.2
    x = np.column_stack([size, np.where(is_gap, 0.5, age), is_gap, codes[:, None] == np.arange(7)])
    level = (size + np.where(is_gap, 0, age) + codes % 2) / 3
    numbers = level[:, None] * (1 + np.arange(labels))
    y = {"classification": np.floor(level * labels), "multilabel": numbers > 0.6, "regression": numbers}[kind]
    return x, y, np.floor(weights * 5) / 3


def train(
    learner: TreesLearner,
    clients: Sequence[Batch] | Callable[[int], Sequence[Batch]],
    rounds: int,
    base: Model | None = None,
    seed: int = 3,
    min_group: int = limits.MIN_GROUP,
) -> Model:
    model = learner.make_initial_model() if base is None else learner.read_forest(base).to_tensors()
    for step in (Step(number + 1, seed, min_group) for number in range(rounds)):
        present = clients(step.round) if callable(clients) else clients
        total = np.sum([learner.compute_sums(model, batch, step).sums for batch in present], axis=0)
        model = learner.compute_next_model(model, total, step)
    return model


def join_bytes(model: Model) -> bytes:
    return b"".join(model[name].tobytes() for name in sorted(model))
