"""MobileNet of width 0.25 for 96 x 96 colour images, the shape of MLPerf Tiny's person detector."""

from typing import Any

labels = ("nobody", "person")


def model() -> Any:
    from keras import Sequential, layers

    def normalised() -> list[Any]:
        return [layers.BatchNormalization(), layers.ReLU(6.0)]

    stack = [layers.Input((96, 96, 3)), layers.Conv2D(8, 3, 2, "same"), *normalised()]
    blocks = [(16, 1), (32, 2), (32, 1), (64, 2), (64, 1), (128, 2), *[(128, 1)] * 5, (256, 2), (256, 1)]
    for filters, stride in blocks:
        stack += [layers.DepthwiseConv2D(3, stride, "same"), *normalised(), layers.Conv2D(filters, 1), *normalised()]
    return Sequential([*stack, layers.GlobalAveragePooling2D(), layers.Dense(2)])
