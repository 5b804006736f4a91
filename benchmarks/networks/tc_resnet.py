"""TC-ResNet8 (Choi et al., 2019) for keywords: convolutions over 98 steps of time, with 40 coefficients as channels."""

from typing import Any

labels = tuple(f"c{i}" for i in range(12))


def model() -> Any:
    from keras import Input, Model, layers

    def conv(x: Any, filters: int, size: int, stride: int = 1) -> Any:
        return layers.BatchNormalization()(layers.Conv1D(filters, size, stride, "same", use_bias=False)(x))

    sound = Input((98, 40))
    x = layers.Conv1D(16, 3, padding="same", use_bias=False)(sound)
    for filters in (24, 32, 48):
        inner = conv(layers.ReLU()(conv(x, filters, 9, 2)), filters, 9)
        x = layers.ReLU()(layers.Add()([inner, layers.ReLU()(conv(x, filters, 1, 2))]))
    x = layers.Dropout(0.5)(layers.GlobalAveragePooling1D()(x))
    return Model(sound, layers.Dense(12)(x))
