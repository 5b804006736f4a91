"""A transformer that classifies texts of 80 tokens, with learned positions. Its parts are subclasses of `Layer`."""

from typing import Any

import keras
from keras import layers, ops

labels = ("negative", "positive")

WORDS = 10_000
LENGTH = 80
WIDTH = 64


class Tokens(layers.Layer):  # type: ignore[misc]
    """The sum of a token's embedding and its position's."""

    def __init__(self, words: int, length: int, width: int, **options: Any) -> None:
        super().__init__(**options)
        self.words = layers.Embedding(words, width)
        self.positions = layers.Embedding(length, width)

    def call(self, ids: Any) -> Any:
        return self.words(ids) + self.positions(ops.arange(ops.shape(ids)[-1]))


class Encoder(layers.Layer):  # type: ignore[misc]
    """Self-attention and two dense layers, each followed by dropout, the residual sum and normalisation."""

    def __init__(self, width: int, heads: int, hidden: int, rate: float = 0.1, **options: Any) -> None:
        super().__init__(**options)
        self.attention = layers.MultiHeadAttention(num_heads=heads, key_dim=width // heads)
        self.attention_dropout = layers.Dropout(rate)
        self.attention_norm = layers.LayerNormalization(epsilon=1e-6)
        self.dense = keras.Sequential([layers.Dense(hidden, activation="relu"), layers.Dense(width)])
        self.dense_dropout = layers.Dropout(rate)
        self.dense_norm = layers.LayerNormalization(epsilon=1e-6)

    def call(self, x: Any, training: bool = False) -> Any:
        x = self.attention_norm(x + self.attention_dropout(self.attention(x, x), training=training))
        return self.dense_norm(x + self.dense_dropout(self.dense(x), training=training))


def model() -> Any:
    text = keras.Input((LENGTH,), dtype="int32")
    x = Tokens(WORDS, LENGTH, WIDTH)(text)
    for _ in range(2):
        x = Encoder(WIDTH, heads=2, hidden=128)(x)
    x = layers.Dropout(0.1)(layers.GlobalAveragePooling1D()(x))
    x = layers.Dropout(0.1)(layers.Dense(32, activation="relu")(x))
    return keras.Model(text, layers.Dense(2)(x))
