"""LEAF's network for FEMNIST: two 5 x 5 convolutions with pools, two dense layers, 62 classes."""

from typing import Any


def model(first: int = 32, second: int = 64, units: int = 2048) -> Any:
    from keras import Sequential, layers

    return Sequential(
        [
            layers.Input((28, 28, 1)),
            layers.Conv2D(first, 5, padding="same", activation="relu", name="conv1"),
            layers.MaxPooling2D(name="pool1"),
            layers.Conv2D(second, 5, padding="same", activation="relu", name="conv2"),
            layers.MaxPooling2D(name="pool2"),
            layers.Flatten(name="flatten"),
            layers.Dense(units, activation="relu", name="dense"),
            layers.Dense(62, name="logits"),
        ]
    )
