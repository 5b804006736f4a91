"""Two bidirectional GRU layers over 64 steps of 9 sensors."""

from typing import Any


def model() -> Any:
    from keras import Sequential, layers

    cells = layers.GRU(40, return_sequences=True), layers.GRU(40)
    return Sequential([layers.Input((64, 9)), *map(layers.Bidirectional, cells), layers.Dense(6)])
