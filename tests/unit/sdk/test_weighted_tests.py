"""Each way to give a test set passes its sample weights on, and `evaluate` finds the sources of files."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from sklearn.metrics import accuracy_score

import edgetrain

RNG = np.random.default_rng(0)
X = RNG.normal(size=(600, 2)).astype(np.float32).round(3)
Y = (X[:, 0] + RNG.normal(size=600) > 0).astype(int)
#: The hard examples weigh most, so that the weighted accuracy is far lower.
WEIGHTS = np.where(abs(X[:, 0]) < 0.5, 10, 1.0)
ROWS = pd.DataFrame({"a": X[:, 0], "b": X[:, 1], "label": Y, "sample_weight": WEIGHTS})
TRAIN, TEST = slice(400), slice(400, None)
TRAINER = """
import numpy as np

example_shape = (2,)
labels = ["0", "1"]

def initial_weights():
    return {"w": np.zeros(1)}

def train(weights, x, y, sample_weight):
    return weights

def load():
    arrays = np.load("all.npz")
    return tuple(tuple(arrays[part + name] for name in ("x", "y", "sample_weight")) for part in ("", "test_"))
"""
MEASURES = {
    "predict": "def predict(weights, x):\n    return np.stack([0 * x[:, 0], x[:, 0]], 1)",
    "weighted": "def evaluate(weights, x, y, sample_weight):\n"
    "    return {'loss': 1.0, 'accuracy': np.average((x[:, 0] > 0) == y, weights=sample_weight)}",
    "plain": "def evaluate(weights, x, y):\n    return {'loss': 1.0, 'accuracy': np.mean((x[:, 0] > 0) == y)}",
}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    arrays = {"x": X, "y": Y, "sample_weight": WEIGHTS}
    Path("npz").mkdir()
    for file in ("all.npz", "npz/one.npz"):
        parts = ("", TRAIN), ("test_", TEST)
        np.savez(file, **{part + name: values[rows] for name, values in arrays.items() for part, rows in parts})


def simulate(task="trial", **options):
    return edgetrain.simulate(task, rounds=2, save="model", baselines=False, progress=False, processes=1, **options)


@pytest.mark.parametrize(
    "test", [ROWS[TEST], (ROWS[["a", "b"]][TEST], Y[TEST], WEIGHTS[TEST])], ids=["frame", "arrays"]
)
def test_a_given_test_set_and_files_have_their_weights(test):
    result = simulate(data=ROWS[TRAIN], test=test, clients=2, model="trees")
    answers = result.predict(ROWS[["a", "b"]][TEST]).values.argmax(1)
    wanted = accuracy_score(Y[TEST], answers, sample_weight=WEIGHTS[TEST])
    assert abs(wanted - accuracy_score(Y[TEST], answers)) > 0.03
    assert result.history["accuracy"][-1] == pytest.approx(wanted)
    assert "200 weighted test examples" in result.verdict.summary
    ROWS[TEST].to_csv("new.csv", index=False)
    assert edgetrain.evaluate("model", "new.csv").metrics["accuracy"] == pytest.approx(wanted)


@pytest.mark.parametrize("data", [{}, {"npz": "npz"}], ids=["load", "npz"])
@pytest.mark.parametrize("name", MEASURES)
def test_a_trainer_is_measured_with_weights_or_its_verdict_says_that_it_is_not(name, data):
    Path("trial.py").write_text(TRAINER + MEASURES[name])
    result = simulate("trial.py", **data)
    weights = None if name == "plain" else WEIGHTS[TEST]
    assert result.history["accuracy"][-1] == pytest.approx(
        accuracy_score(Y[TEST], X[TEST, 0] > 0, sample_weight=weights)
    )
    assert ("sample weights do not count in loss" in " ".join(result.verdict.caveats)) == (name == "plain")


def test_files_are_measured_over_their_sources_and_their_clients_are_not_taken_for_any():
    rows = ROWS.drop(columns="sample_weight")
    simulate(data=rows[TRAIN], clients=2, model="trees")
    visits = (
        rows[TEST][:25].assign(patient_id=[f"p{number}" for number in range(25)]).loc[np.arange(400, 425).repeat(8)]
    )
    visits.assign(b=RNG.normal(size=200)).sample(frac=1, random_state=0).to_csv("visits.csv", index=False)
    found, as_rows = (edgetrain.evaluate("model", "visits.csv", **given) for given in ({}, {"sources": "none"}))
    assert "on 200 test examples of 25 sources" in found.verdict.summary
    assert any("same patient_id" in note and "person_column" not in note for note in found.notes)
    of_clients = edgetrain.evaluate("model", {f"c{at}": rows[TEST][at::4] for at in range(4)})
    wide, narrow, between = (
        np.ptp(one.verdict.assessment.intervals["accuracy"]) for one in (found, as_rows, of_clients)
    )
    assert wide > 2 * narrow
    assert "of 4 clients" in of_clients.verdict.summary
    assert between < wide
