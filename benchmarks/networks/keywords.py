"""DS-CNN for 49 x 10 spectrograms, the shape of MLPerf Tiny's keyword spotter."""

from typing import Any

labels = tuple(f"c{i}" for i in range(12))


def model() -> Any:
    from keras import Sequential, layers

    def normalised() -> list[Any]:
        return [layers.BatchNormalization(), layers.ReLU()]

    stack = [layers.Input((49, 10, 1)), layers.Conv2D(64, (10, 4), 2, "same"), *normalised(), layers.Dropout(0.2)]
    for _ in range(4):
        stack += [layers.DepthwiseConv2D(3, padding="same"), *normalised(), layers.Conv2D(64, 1), *normalised()]
    return Sequential([*stack, layers.Dropout(0.4), layers.GlobalAveragePooling2D(), layers.Dense(12)])
