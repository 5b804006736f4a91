"""The predictor gives the answers of Keras's own `predict` for the kinds of tasks that
`tests/e2e/test_whole_life.py` lacks.
"""

import numpy as np
import pytest
from keras import Sequential, layers

import edgetrain
from edgetrain import keys
from edgetrain.models.inference.self_test import load_tested

RNG = np.random.default_rng(0)
NUMBERS = RNG.normal(size=(60, 4)).astype(np.float32)
IDS = RNG.integers(0, 5, (60, 4))
KINDS = {
    "one sigmoid": (
        NUMBERS,
        (NUMBERS[:, 0] > 0) * 1,
        "classification",
        lambda: [layers.Dense(1, activation="sigmoid")],
    ),
    "several labels": (
        NUMBERS,
        (NUMBERS[:, :2] > 0) * 1,
        "multilabel",
        lambda: [layers.Dense(2, activation="sigmoid")],
    ),
    "numbers": (NUMBERS, NUMBERS[:, :2] * 3, "regression", lambda: [layers.Dense(2)]),
    "steps": (IDS, IDS % 3, "classification", lambda: [layers.Embedding(5, 4), layers.Dense(3, activation="softmax")]),
}


@pytest.mark.parametrize("name", KINDS)
def test_the_answers_are_those_of_keras(name, tmp_path):
    x, y, kind, ending = KINDS[name]
    model = Sequential([layers.Input((4,)), *ending()])
    result = edgetrain.simulate(
        model, data=(x, y), clients=2, kind=kind, rounds=1, folder=tmp_path / "out", progress=False, processes=1
    )
    expected = result.keras_model().predict(x, verbose=0)
    if name == "one sigmoid":
        expected = np.hstack([1 - expected, expected])
    np.testing.assert_allclose(result.predict(x).values, expected, atol=1e-5)
    (test,) = tmp_path.glob(f"out/models/models/*/*/{keys.SELF_TEST_FILE}")
    predictor = load_tested(test.parent, None)
    if name == "steps":
        with pytest.raises(edgetrain.errors.InputInvalid, match="row 1"):
            predictor.predict(np.array([[0, 1, 2, 3], [0, 1, 2, 5]]))
