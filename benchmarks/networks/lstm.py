"""LEAF's network for Shakespeare: two LSTM layers over 80 characters."""

from typing import Any


def model() -> Any:
    from keras import Sequential, layers

    cells = layers.LSTM(256, return_sequences=True), layers.LSTM(256)
    return Sequential([layers.Input((80,)), layers.Embedding(80, 8), *cells, layers.Dense(80)])
