"""A small VGG for 32 x 32 colour images, with batch normalisation after each activation and dropout after each pool."""

from typing import Any

labels = tuple(f"c{i}" for i in range(10))


def model() -> Any:
    from keras import Sequential, layers

    stack = [layers.Input((32, 32, 3))]
    for filters, rate in ((32, 0.2), (64, 0.3), (128, 0.4)):
        for _ in range(2):
            stack += [layers.Conv2D(filters, 3, padding="same", activation="relu"), layers.BatchNormalization()]
        stack += [layers.MaxPooling2D(), layers.Dropout(rate)]
    stack += [layers.Flatten(), layers.Dense(128, activation="relu"), layers.BatchNormalization(), layers.Dropout(0.5)]
    return Sequential([*stack, layers.Dense(10)])
