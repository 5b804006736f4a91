"""A small vision transformer for 32 x 32 colour images: 64 patches of 4 x 4, learned positions, four blocks,
and the patches' mean.
"""

from typing import Any

import keras
from keras import layers

labels = tuple(f"c{i}" for i in range(10))

WIDTH = 96


class Positions(layers.Layer):  # type: ignore[misc]
    """Adds a learned vector to each patch."""

    def build(self, shape: tuple[int, ...]) -> None:
        self.table = self.add_weight(shape=(1, *shape[1:]), initializer="random_normal", name="table")

    def call(self, patches: Any) -> Any:
        return patches + self.table


def model() -> Any:
    image = keras.Input((32, 32, 3))
    x = Positions()(layers.Reshape((-1, WIDTH))(layers.Conv2D(WIDTH, 4, 4)(image)))
    for _ in range(4):
        normal = layers.LayerNormalization(epsilon=1e-6)(x)
        x = layers.Add()([x, layers.MultiHeadAttention(3, WIDTH // 3, dropout=0.1)(normal, normal)])
        wide = layers.Dense(2 * WIDTH, activation="gelu")(layers.LayerNormalization(epsilon=1e-6)(x))
        x = layers.Add()([x, layers.Dropout(0.1)(layers.Dense(WIDTH)(layers.Dropout(0.1)(wide)))])
    x = layers.GlobalAveragePooling1D()(layers.LayerNormalization(epsilon=1e-6)(x))
    return keras.Model(image, layers.Dense(10)(x))
