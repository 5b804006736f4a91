"""The benchmark of drift counts what it finds, and also what it misses."""

from collections import defaultdict

import numpy as np
import pytest

from benchmarks.accuracy import drift
from edgetrain.models.inference.predictor import Predictor
from tests.helpers.project import ROOT


@pytest.mark.slow
def test_a_stuck_input_is_reported_and_other_meanings_of_labels_are_missed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(drift, "UNCHANGED_DAYS", 3)
    predictor = Predictor(ROOT / "web" / "tests" / "golden" / "versions" / "prices")
    x = np.random.default_rng(0).random((2000, *predictor.interface.shape), np.float32)
    labels, rows = predictor.predict(x).values[:, 0], np.arange(len(x))
    changes = [("none", "", x), ("stuck", "", x[0 * rows]), ("shuffled", "", x[::-1])]
    data, misses = drift.FieldData(predictor, x, labels, rows % 2, [rows] * 10, changes), defaultdict(list)
    found = [dict(zip(drift.COLUMNS, cells, strict=True)) for _, *cells in drift.replay(data, 1, misses)]
    assert {(one["harmful"], one["reported"], one["days"], one["false"]) for one in found} == {("2", "1", "3", "0")}
    assert misses == {"shuffled": [pytest.approx(2, abs=0.2)] * len(drift.LAYOUTS)}
