"""Specs and examples for tests of the scaling in private runs."""

import numpy as np

from edgetrain.contracts import DpSgd, InputSpec, LabelScale, RunDefaults, TaskSpec, TensorSpec
from edgetrain.tables import Category, Columns, Number
from tests.helpers.fakes.programs import SPEC

#: Its inputs are: area, its gap, two kinds, and age.
COLUMNS = Columns(Number("area", 500, 290, gaps=True), Category("kind", ["flat", "house"]), Number("age", 50, 29))
LABEL = LabelScale(mean=2e6, deviation=1e6)
WITH_DP_SGD = RunDefaults(rounds=30, dp_sgd=DpSgd())


def make_table_spec(**changes) -> TaskSpec:
    """Return a regression on `COLUMNS` with one hidden layer."""
    shapes = {"kernel": (COLUMNS.width, 4), "bias": (4,), "last kernel": (4, 1), "last bias": (1,)}
    fields = {
        "x": TensorSpec(name="x", shape=(COLUMNS.width,)),
        "y": (TensorSpec(name="y", shape=(1,)),),
        "weights": tuple(TensorSpec(name=name, shape=shape) for name, shape in shapes.items()),
        "kind": "regression",
        "loss": "mean_squared_error",
        "labels": ("price",),
        "metrics": ("mean_absolute_error",),
        "input_spec": InputSpec(columns=COLUMNS.to_json()),
        "label_scale": LABEL,
        "run_defaults": WITH_DP_SGD,
    }
    return SPEC.model_copy(update=fields | changes)


def draw_houses(count: int, seed: int = 0) -> tuple[np.ndarray, np.ndarray]:
    """Return encoded rows that fill a small part of their bounds, of which a tenth lack their area,
    and their prices.
    """
    rng = np.random.default_rng(seed)
    area = rng.normal(90, 20, count)
    age = rng.normal(30, 10, count)
    is_house = rng.random(count) < 0.5
    price = 3000 * area - 2000 * age + 50_000 * is_house + 100_000
    is_gap = rng.random(count) < 0.1
    x = np.column_stack([np.where(is_gap, 500, area), is_gap, ~is_house, is_house, age])
    return np.float32(x), np.float32(price[:, None])
