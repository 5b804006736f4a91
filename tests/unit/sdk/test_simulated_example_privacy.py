"""Simulations whose clients train by DP-SGD."""

import numpy as np
import pytest
from keras import Input, Sequential, layers

import edgetrain

pytestmark = pytest.mark.tensorflow


def examples(count: int, seed: int):
    x = np.random.default_rng(seed).standard_normal((count, 4), np.float32)
    return x, (x.sum(1) > 0).astype(np.int64)


@pytest.mark.parametrize(
    "options", [{"secure_aggregation": True}, {"update_format": "int8", "class_weight": {0: 1.0, 1: 1.1}}]
)
def test_three_clients_learn_behind_a_frozen_batch_normalization(options):
    model = Sequential([Input((4,)), layers.BatchNormalization(trainable=False), layers.Dense(2)])
    result = edgetrain.simulate(
        model,
        data=[examples(400, seed) for seed in range(3)],
        test=examples(300, 3),
        rounds=3,
        steps=20,
        optimizer="sgd",
        learning_rate=0.5,
        example_epsilon=2,
        processes=1,
        progress=False,
        **options,
    )
    assert result.history["accuracy"][-1] > 0.9
    assert np.isnan(result.history["train_loss"]).all()
    assert result.run.rounds[-1].example_epsilon == pytest.approx(2, abs=0.01)
    assert result.verdict.calibration.groups
