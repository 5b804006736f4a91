"""The benchmark of drift counts what it finds, and also what it misses."""

import numpy as np
import pandas as pd

from benchmarks.accuracy import drift
from benchmarks.accuracy.ordered_tables import DEVICE, LABEL, PERIOD, OrderedTable
from edgetrain.models.inference.predictor import Predictor
from edgetrain.tables import Columns, Number
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_version


def test_a_stuck_sensor_is_reported_and_a_doubled_one_is_missed(monkeypatch, tmp_path):
    use_matrices(monkeypatch)
    columns = Columns(Number("a", mean=5, deviation=5), Number("b", mean=5, deviation=5))
    predictor = Predictor(
        write_version(tmp_path, spec_for((2,), ("a", "b"), table_columns=columns.to_json()), np.eye(2))
    )
    rows = pd.DataFrame(np.random.default_rng(0).normal(5, 1, (300, 2)), columns=["a", "b"])
    rows = rows.assign(**{LABEL: rows.idxmax(axis=1), DEVICE: "one", PERIOD: rows.index // 30})
    found, _ = drift.measure(predictor, OrderedTable(rows, rows, ["a", "b"]), onsets=1)
    assert (found.periods, found.alarms) == (5, 0)
    assert [(found.harmful[kind], found.reported[kind]) for kind in ("stuck at 0", "doubled")] == [(2, 2), (2, 0)]
