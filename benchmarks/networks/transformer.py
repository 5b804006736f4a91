"""Two transformer blocks over 64 steps of 9 sensor channels."""

from typing import Any

labels = tuple(f"c{i}" for i in range(6))


def model() -> Any:
    from keras import Input, Model, layers

    series = Input((64, 9))
    x = layers.Dense(64)(series)
    for _ in range(2):
        normal = layers.LayerNormalization()(x)
        x = layers.Add()([x, layers.MultiHeadAttention(4, 16)(normal, normal)])
        wide = layers.Dense(256, activation="gelu")(layers.LayerNormalization()(x))
        x = layers.Add()([x, layers.Dense(64)(wide)])
    return Model(series, layers.Dense(6)(layers.GlobalAveragePooling1D()(x)))
