"""The network of Reddi et al. (2021) for EMNIST: two convolutions and two dense layers, with dropout."""

from typing import Any

labels = tuple(f"c{i}" for i in range(62))


def model() -> Any:
    from keras import Sequential, layers

    return Sequential(
        [
            layers.Input((28, 28, 1)),
            layers.Conv2D(32, 3, activation="relu"),
            layers.Conv2D(64, 3, activation="relu"),
            layers.MaxPooling2D(),
            layers.Dropout(0.25),
            layers.Flatten(),
            layers.Dense(128, activation="relu"),
            layers.Dropout(0.5),
            layers.Dense(62),
        ]
    )
