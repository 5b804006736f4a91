"""Sentence encoders with BERT's architecture, as Keras models for a table's rows (ADR 54).

N. Reimers and I. Gurevych: "Sentence-BERT: Sentence Embeddings using Siamese BERT-Networks" (EMNLP 2019).

The weights have the names and the layouts that they have in Hugging Face's Transformers. Tokens have the shape
[texts, tokens, channels]. Padding has no effect on the features, so that hosts can cut it off
(`edgetrain.models.runtime.padding`).

Importing this module imports TensorFlow.
"""

from collections.abc import Mapping
from math import sqrt
from typing import Any, Final

import numpy as np
from keras import Input, Model, layers, ops

from edgetrain.common.array_types import Float32
from edgetrain.errors import TaskInvalid
from edgetrain.inputs.tables.columns import Columns
from edgetrain.inputs.tables.row_features import BENDS, MAX_FACTOR, PAIR_SCALE, list_pairs
from edgetrain.tasks.pretrained.kernel_grids import MAX_LEVEL
from edgetrain.tasks.pretrained.table import Backbone

HEADS: Final = 12
EPSILON: Final = 1e-12
#: Added to the attention's logit for padding, whose share is then exactly 0.
IGNORED: Final = -1e4
Weights = Mapping[str, Float32]


def build_network(backbone: Backbone, columns: Columns) -> Any:
    """Return the model of `edgetrain.backbones.minilm`, whose docstring describes it, with a backbone's weights."""
    tokenizer = columns.tokenizer if isinstance(columns, Columns) else None
    if tokenizer is None or backbone.tokenizer is None or tokenizer.sha256 != backbone.tokenizer.sha256:
        raise TaskInvalid(
            f"backbones.{backbone.name} needs its own tokens: "
            f'expected Columns(..., tokenizer=edgetrain.backbones.tokenizer("{backbone.name}"))'
        )
    weights = backbone.read_tensors()
    if tokenizer.length > (most := len(weights["embeddings.position_embeddings.weight"])):
        raise TaskInvalid(f"the tokenizer has the length {tokenizer.length}: {backbone.name} takes at most {most}")
    encoder = _build_encoder(weights, tokenizer.length)
    row = Input((columns.width,))
    first = columns.width - columns.token_inputs
    count = columns.token_inputs // tokenizer.length
    parts = [encoder(row[:, first + number :: count]) for number in range(count)]
    if first:
        parts += _scale_others(row[:, :first], columns)
    model = Model(row, layers.Concatenate(name="features")(parts), name=backbone.name)
    model.trainable = False
    backbone.mark(model)
    backbone.mark(encoder)
    return model


def _scale_others(x: Any, columns: Columns) -> list[Any]:
    """Return the standardised inputs that are not tokens, their bends and their products (`row_features.py`)."""
    count = x.shape[1]
    scaled = layers.Normalization(mean=columns.means[:count], variance=columns.variances[:count], name="others")(x)
    parts = [scaled]
    if places := [*columns.locate_numbers()]:
        numbers = ops.take(scaled, np.repeat(places, len(BENDS)), axis=1)
        bends = np.tile(np.float32(BENDS), len(places))
        # Each feature is 0 at the mean, and rises towards the nearer end.
        parts.append(ops.relu((numbers - bends) * np.where(bends < 0, -1, 1).astype(np.float32)))
    if pairs := list_pairs(columns):
        one, other = (ops.take(scaled, side, axis=1) for side in np.transpose(pairs))
        parts.append(ops.clip(one, -MAX_FACTOR, MAX_FACTOR) * ops.clip(other, -MAX_FACTOR, MAX_FACTOR) * PAIR_SCALE)
    return parts


def _build_encoder(weights: Weights, length: int) -> Any:
    """Return a model from ids to the mean of the last block's tokens, scaled to the length 1."""
    ids = Input((length,))
    is_token = ops.cast(ids >= 0, "float32")
    x = _embed_tokens(ids, is_token, weights, length)
    padding = ops.reshape((1 - is_token) * IGNORED, (-1, 1, 1, length))
    number = 0
    while block := _select(weights, f"encoder.layer.{number}."):
        number += 1
        x = _add_block(x, padding, block, f"block{number}")
    total = ops.sum(x * ops.expand_dims(is_token, -1), axis=1)
    return Model(ids, layers.UnitNormalization(name="sentence")(total), name="encoder")


def _embed_tokens(ids: Any, is_token: Any, weights: Weights, length: int) -> Any:
    """Return the first block's input. The table of words is most of the model, so it stays in int8."""
    table = weights["embeddings.word_embeddings.weight"]
    scales = MAX_LEVEL / np.abs(table).max(axis=1).clip(EPSILON)
    words = layers.Embedding(*table.shape, dtype="int8_from_float32", name="words")
    x = words(ops.cast(ops.clip(ids, 0, len(table) - 1), "int32"))
    words.set_weights([np.rint(table * scales[:, None]).astype(np.int8), scales])
    # All tokens are of the first type, whose vector is added to those of the positions.
    table = (
        weights["embeddings.position_embeddings.weight"][:length]
        + weights["embeddings.token_type_embeddings.weight"][0]
    )
    positions = layers.Embedding(*table.shape, embeddings_initializer="zeros", name="positions")
    x = x + positions(ops.cast(ops.relu(ops.cumsum(is_token, axis=1) - 1), "int32"))
    positions.set_weights([table])
    return _normalise(x, _select(weights, "embeddings.LayerNorm."), "tokens")


def _add_block(x: Any, padding: Any, weights: Weights, name: str) -> Any:
    """Return the tokens after a block with these weights. `padding` is [texts, 1, 1, tokens]."""

    def project(tokens: Any, dense: str, activation: str | None = None) -> Any:
        kernel = weights[f"{dense}.weight"].T
        layer = layers.Dense(
            kernel.shape[1], activation, kernel_initializer="zeros", name=f"{name}_{dense}".replace(".", "_")
        )
        result = layer(tokens)
        layer.set_weights([kernel, weights[f"{dense}.bias"]])
        return result

    # Queries and values become [texts, heads, tokens, depth], and keys [texts, heads, depth, tokens].
    _, count, width = x.shape
    query, key, value = (
        ops.transpose(ops.reshape(project(x, f"attention.self.{part}"), (-1, count, HEADS, width // HEADS)), axes)
        for part, axes in (("query", (0, 2, 1, 3)), ("key", (0, 2, 3, 1)), ("value", (0, 2, 1, 3)))
    )
    mixed = ops.softmax((query @ key) * sqrt(HEADS / width) + padding) @ value
    x += project(ops.reshape(ops.transpose(mixed, (0, 2, 1, 3)), (-1, count, width)), "attention.output.dense")
    x = _normalise(x, _select(weights, "attention.output.LayerNorm."), f"{name}_norm1")
    inner = project(x, "intermediate.dense", "gelu")
    return _normalise(x + project(inner, "output.dense"), _select(weights, "output.LayerNorm."), f"{name}_norm2")


def _normalise(x: Any, weights: Weights, name: str) -> Any:
    layer = layers.LayerNormalization(epsilon=EPSILON, name=name)
    result = layer(x)
    layer.set_weights([weights["weight"], weights["bias"]])
    return result


def _select(weights: Weights, prefix: str) -> Weights:
    """Return the weights whose names have this beginning, without it."""
    return {name.removeprefix(prefix): values for name, values in weights.items() if name.startswith(prefix)}
