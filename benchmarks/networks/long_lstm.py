"""One LSTM layer over 500 steps of 9 sensors."""

from typing import Any


def model() -> Any:
    from keras import Sequential, layers

    return Sequential([layers.Input((500, 9)), layers.LSTM(64), layers.Dense(6)])
