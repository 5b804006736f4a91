"""A mini Xception for 48 x 48 grey faces: separable convolutions, overlapping max pools, and strided shortcuts."""

from typing import Any

labels = tuple(f"c{i}" for i in range(7))


def model() -> Any:
    from keras import Input, Model, layers

    def separable(x: Any, filters: int) -> Any:
        return layers.BatchNormalization()(layers.SeparableConv2D(filters, 3, padding="same", use_bias=False)(x))

    x = image = Input((48, 48, 1))
    for _ in range(2):
        x = layers.Activation("relu")(layers.BatchNormalization()(layers.Conv2D(8, 3, use_bias=False)(x)))
    for filters in (16, 32, 64, 128):
        skipped = layers.BatchNormalization()(layers.Conv2D(filters, 1, 2, "same", use_bias=False)(x))
        inner = separable(layers.Activation("relu")(separable(x, filters)), filters)
        x = layers.add([layers.MaxPooling2D(3, 2, "same")(inner), skipped])
    return Model(image, layers.GlobalAveragePooling2D()(layers.Conv2D(7, 3, padding="same")(x)))
