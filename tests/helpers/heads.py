"""A model with three heads of different kinds, and examples from which all can be learned."""

from typing import Any, Final

import numpy as np

TEAMS: Final = ("billing", "legal", "sales")
TASK_FILE: Final = f"""
import keras
from keras import layers

labels = {{"team": {TEAMS}}}


def model():
    row = keras.Input((4,))
    hidden = layers.Dense(12, "tanh")(row)
    outputs = [
        layers.Dense(1, name="urgent")(hidden),
        layers.Dense(3, "softmax", name="team")(hidden),
        layers.Dense(1, name="hours")(hidden),
    ]
    built = keras.Model(row, outputs)
    losses = [keras.losses.BinaryCrossentropy(from_logits=True), "sparse_categorical_crossentropy", "mse"]
    metrics = {{"urgent": keras.metrics.AUC(from_logits=True, name="auc")}}
    built.compile(keras.optimizers.Adam(0.03), losses, loss_weights=[1, 1, 0.5], metrics=metrics)
    return built
"""


def make_tickets(count: int, seed: int) -> tuple[Any, dict[str, Any]]:
    """Return inputs, and the labels of each head in the order of the outputs."""
    x = np.random.default_rng(seed).normal(size=(count, 4)).astype(np.float32)
    return x, {"urgent": (x[:, 0] > 0).astype(int), "team": x[:, 1:].argmax(1), "hours": 2 + x[:, 0] - x[:, 1]}
