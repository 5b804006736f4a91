"""The 2NN of McMahan et al. (2017) for MNIST: two hidden dense layers of 200 units."""

from typing import Any

labels = tuple(f"c{i}" for i in range(10))


def model() -> Any:
    from keras import Sequential, layers

    hidden = [layers.Dense(200, activation="relu") for _ in range(2)]
    return Sequential([layers.Input((784,)), *hidden, layers.Dense(10)])
