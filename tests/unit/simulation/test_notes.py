"""What a simulation says about its data and its model."""

import keras
import numpy as np
import pandas as pd
import pytest

import edgetrain

pytestmark = pytest.mark.tensorflow

X = np.random.default_rng(0).normal(size=(600, 4)).astype(np.float32)
Y = (X[:, 0] > 0).astype(int)
QUICKLY = {"clients": 2, "processes": 1, "baselines": False}


def simulate(task, **options):
    said = []
    return edgetrain.simulate(task, say=said.append, **QUICKLY, **options), "\n".join(said)


def test_a_kept_round_is_shown_and_its_score_and_the_skew_are_named_once():
    keras.utils.set_random_seed(0)
    model = keras.Sequential([keras.Input([4]), keras.layers.Dense(1, "sigmoid")])
    model.compile("sgd", "binary_crossentropy", metrics=[keras.metrics.FalseNegatives(), keras.metrics.AUC()])
    # The labels are noise, so that the last round is not the best.
    result, said = simulate(model, data=(X, Y[::-1]), keep="best", rounds=8, learning_rate=0.1)
    kept = result.run.model.round
    assert kept < 8
    assert f"with the model of round {kept}: " in repr(result)
    assert f"loss {result.history['loss'][kept - 1]:.4g}" in repr(result)
    assert said.count("Models are compared by their AUC") == 1
    assert "its own mix of labels (alpha=0.3); alpha=1000 divides them evenly" in said
    assert "mix of labels" not in simulate(model, data=(X, Y), rounds=1, alpha=1000)[1]


def test_a_weak_network_names_the_columns_that_it_has_left_out(tmp_path):
    shops = np.random.default_rng(0).integers(150, size=600)
    frame = pd.DataFrame({"heat": X[:, 0], "shop": [f"s{at}x" for at in shops], "fails": shops % 2})
    for _ in ("generated", "existing"):
        said = simulate(tmp_path / "shops.py", data=frame, label_column="fails", model="network", rounds=1)[1]
        assert "The network does not see shop, because of too many categories" in said
        assert "keep_column=" in said.splitlines()[-1]
