"""The small networks on which both engines are compared with TensorFlow.

Together they have all that a plan can have.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, get_args

import numpy as np
from keras import Input, Model, Sequential, activations, layers, ops, regularizers

from edgetrain.contracts import LabelScale, TensorSpec
from edgetrain.contracts.plans import PlannedActivation
from tests.helpers.models.layer_table import TRAINED
from tests.helpers.models.networks import CLASSES, NETWORKS, conv, row

IDS = 11
OBJECTS = 3


@dataclass(frozen=True)
class Entry:
    """A network, and the fields in which its `task.json` differs from a classifier's.
    With `has_ids`, its examples are below `IDS`.
    """

    build: Callable[[], Any]
    changes: dict[str, Any] = field(default_factory=dict)
    has_ids: bool = False


class Own(layers.Layer):
    """A user's layer, whose `call` is `function(layer, x)`.
    It has a weight `w[i]` for each shape, and `parts` as inner layers.
    """

    def __init__(self, function, *shapes, parts=(), **settings):
        super().__init__()
        self.function = function
        self.parts = list(parts)
        self.w = [self.add_weight(shape, name=f"w{i}", **settings) for i, shape in enumerate(shapes)]

    def call(self, x):
        return self.function(self, x)


def through(x: Any, *members: Any) -> Any:
    for member in members:
        x = member(x)
    return x


def graph(shape: tuple[int, ...], ends: Callable[[Any], list[Any]]) -> Any:
    """Return a classifier with one Dense layer for all the results of `ends(input)`."""
    x = Input(shape)
    flat = [layers.Flatten()(end) for end in ends(x)]
    return Model(x, layers.Dense(CLASSES)(layers.Concatenate()(flat) if flat[1:] else flat[0]))


def fan(shape: tuple[int, ...], channels: int, *branches: Any) -> Any:
    """Return parallel layers, or lists of layers.

    They follow a Dense layer, so the gradients of their input are needed, and added.
    """

    def ends(x: Any) -> list[Any]:
        stem = layers.Dense(channels)(x)
        return [through(stem, *(branch if isinstance(branch, list) else [branch])) for branch in branches]

    return graph(shape, ends)


def convolutions() -> Any:
    return fan(
        (7, 8, 2),
        5,
        conv(3, 3, dilation_rate=2),
        conv(17, (2, 3), dilation_rate=(3, 1), padding="valid", activation="tanh"),
        conv(2, (3, 2), strides=(3, 2), use_bias=False),
        conv(3, 1, strides=2),
        [conv(3, 2, activation=None), layers.MaxPooling2D((3, 2)), layers.LeakyReLU(0.2)],
        [layers.GlobalAveragePooling2D(keepdims=True), conv(3, 1), conv(2, 3)],
    )


def depthwise() -> Any:
    return fan(
        (7, 8, 2),
        19,
        layers.DepthwiseConv2D(3, strides=2, padding="same", activation="relu6"),
        layers.DepthwiseConv2D((2, 3), dilation_rate=2, use_bias=False),
        [layers.DepthwiseConv2D(5, padding="same", activation="relu"), layers.MaxPooling2D()],
        [layers.DepthwiseConv2D(3, use_bias=False), layers.BatchNormalization(), layers.Activation("hard_silu")],
        layers.SeparableConv2D(3, 3, strides=2, activation="silu"),
        layers.SeparableConv2D(2, 2, dilation_rate=2, padding="same", use_bias=False),
        layers.SeparableConv2D(2, 2, depth_multiplier=3),
        layers.Conv2D(38, (2, 1), groups=19),
    )


def series() -> Any:
    return fan(
        (11, 2),
        3,
        layers.Conv1D(5, 3, padding="causal", dilation_rate=2, activation="relu"),
        layers.Conv1D(2, 4, padding="causal", strides=2),
        layers.DepthwiseConv1D(4, strides=2, padding="same"),
        layers.SeparableConv1D(4, 3, dilation_rate=2),
        layers.MaxPooling1D(3, 2, "same"),
        layers.AveragePooling1D(4, 1, "same"),
        layers.GlobalMaxPooling1D(),
        [layers.ZeroPadding1D((2, 1)), layers.UpSampling1D(3), layers.Cropping1D((1, 4))],
    )


def pools_and_borders() -> Any:
    return fan(
        (6, 7, 2),
        17,
        layers.MaxPooling2D(3, 2, "same"),
        layers.MaxPooling2D((2, 3), (3, 1)),
        layers.MaxPooling2D(4, padding="same"),
        layers.AveragePooling2D(3, 2, "same"),
        layers.AveragePooling2D((3, 2), (1, 3)),
        layers.GlobalMaxPooling2D(keepdims=True),
        [conv(3, 2), layers.GlobalMaxPooling2D()],
        [layers.Cropping2D(((1, 2), (3, 0))), layers.ZeroPadding2D(((0, 2), (1, 3))), layers.UpSampling2D((2, 1))],
    )


def curves() -> Any:
    """Return each activation as part of a layer, and as a separate step. The factor reaches their flat parts."""
    names = ("sigmoid", "tanh", "silu", "selu", "softplus", "softsign", "hard_sigmoid", "hard_silu", "elu")
    names += ("gelu", "relu6", "leaky_relu")
    separate = [layers.Lambda(getattr(ops, name)) for name in (*names, "relu")]
    separate += [layers.ELU(), layers.LeakyReLU(1.5)]
    separate += [layers.ReLU(1.5), layers.ReLU(2.0, 0.1), layers.Activation("mish"), layers.PReLU("normal")]
    fused = [layers.Dense(3, name) for name in (*names, "mish", layers.LeakyReLU(0.1))]
    return graph((4,), lambda x: [*map(_applied(4 * layers.Dense(5)(x)), (*separate, *fused))])


def kinks() -> Any:
    """Return activations of exact numbers. With blank inputs and new biases, a layer's sums are exactly 0."""
    points = np.float32([0, 3, -3, 6, 1e-6, -1e-6, 20, -20, 90, -90])
    names = ("relu", "relu6", "leaky_relu", *get_args(PlannedActivation))
    members = [layers.Activation(name) for name in names if name not in ("gelu_tanh", "reciprocal", "nonzero")]
    exact = Own(lambda own, x: x * 0 + own.w[0], points.shape, initializer=lambda *_, **__: points)
    return graph(points.shape, lambda x: [end / 30 for end in map(_applied(exact(x)), members)])


def _applied(x: Any) -> Callable[[Any], Any]:
    return lambda member: member(x)


def batch_normalizations() -> Any:
    def ends(x: Any) -> list[Any]:
        norm = layers.BatchNormalization
        first = ops.tanh(norm()(x))  # without a curve, the next normalisation would nearly cancel this one's gradients
        a = through(first, conv(5, 3, activation=None, use_bias=False), norm(momentum=0.8), layers.ReLU())
        b = layers.ReLU()(through(a, conv(5, 3), norm(center=False)) + a)
        c = norm(scale=False, epsilon=0.1)(b) + b
        d = through(c, conv(19, 2), layers.MaxPooling2D(), norm(center=False, scale=False), layers.Activation("silu"))
        e = through(c, layers.Flatten(), layers.Dense(7, use_bias=False), norm(epsilon=0.1), layers.ReLU(1.0))
        return [first, d, e]

    return graph((6, 5, 3), ends)


def other_normalizations() -> Any:
    group = layers.GroupNormalization
    layer = layers.LayerNormalization
    return fan(
        (3, 4, 5),
        18,
        [group(3), layers.ReLU()],
        group(-1, center=False),
        [group(1, scale=False), layers.Activation("gelu")],
        Own(lambda own, x: ops.relu(own.parts[0](x) + x), parts=[group(2, center=False, scale=False)]),
        [layers.GlobalMaxPooling2D(), group(2, epsilon=0.1)],
        [layer(), layers.ReLU()],
        layer(center=False, epsilon=0.1),
        [layers.Flatten(), layer(scale=False)],
        layer(center=False, scale=False),
    )


def dropouts() -> Any:
    """Return parallel dropouts of one size, whose random numbers could be swapped unnoticed by any count."""

    def ends(x: Any) -> list[Any]:
        a = layers.Dense(5)(layers.Dropout(0.1)(x))
        deep = through(a, layers.Dropout(0.5), layers.Dense(5), layers.Dropout(0.3), layers.Dropout(0.0))
        rows = through(a, layers.Reshape((12, 5)), layers.SpatialDropout1D(0.4))
        shaped = layers.Dropout(0.3, noise_shape=(None, None, 1, 1))(a)
        return [layers.Dropout(0.4)(a), rows, deep + layers.Dropout(0.2)(a), layers.SpatialDropout2D(0.5)(a), shaped]

    return graph((3, 4, 2), ends)


def attentions() -> Any:
    def ends(x: Any) -> list[Any]:
        attention = layers.MultiHeadAttention
        a = layers.Dense(6)(x)
        b = layers.Conv1D(5, 3)(x)
        return [
            attention(2, 3, dropout=0.3)(a, a, use_causal_mask=True),
            attention(3, 2, value_dim=17, dropout=0.2, output_shape=(2, 2))(a, b),
            attention(1, 5, use_bias=False)(b, a, key=x, use_causal_mask=True),
            attention(2, 2)(a[:, :1], b),
        ]

    return graph((19, 3), ends)


def transformer() -> Any:
    def with_places(own: Any, ids: Any) -> Any:
        words, places = own.parts
        return words(ids) * 2.0 + places(ops.arange(ids.shape[1]))

    def ends(ids: Any) -> list[Any]:
        x = Own(with_places, parts=[layers.Embedding(IDS, 6), layers.Embedding(5, 6)])(ids)
        x = layers.LayerNormalization()(x + layers.Dropout(0.1)(layers.MultiHeadAttention(2, 3)(x, x)))
        whole = Input((2, 2), dtype="int32")  # as in a model with several inputs, which are parts of an example
        pairs = Model(whole, layers.Embedding(IDS, 17, embeddings_regularizer="l2")(whole))
        return [layers.GlobalAveragePooling1D()(layers.Dense(7, "gelu")(x)), pairs(layers.Reshape((2, 2))(ids[:, 1:]))]

    return graph((5,), ends)


class Encoder(layers.Layer):
    """A layer that gives its mask to attention itself, as Keras's examples do."""

    def __init__(self):
        super().__init__()
        self.supports_masking = True
        self.attention = layers.MultiHeadAttention(2, 2)
        self.norm = layers.LayerNormalization()

    def call(self, x, mask=None):
        pairs = None if mask is None else ops.cast(mask[:, None, :], "int32")
        return self.norm(x + self.attention(x, x, attention_mask=pairs))


def masks() -> Any:
    """Return attention for ids with padding anywhere, also before a causal query's first key.

    The last id is never padding.
    """

    def ends(ids: Any) -> list[Any]:
        attention = layers.MultiHeadAttention
        mean = layers.GlobalAveragePooling1D
        padded = ids * np.float32([0, *[1] * 17, 0]) + np.float32([0] * 18 + [3])
        x, y = (layers.Embedding(IDS, 5, mask_zero=True)(padded) for _ in range(2))
        z = layers.Add()([x, attention(2, 3)(x, x, use_causal_mask=True)])
        dropped = attention(1, 4, dropout=0.2)(layers.Dense(3)(y), y, use_causal_mask=True)
        unmasked = attention(2, 2)(y[:, :2], z)
        return [
            z[:, :],
            dropped[:, :],
            unmasked,
            mean()(Sequential([layers.Dense(4), Encoder()])(z)),
            mean(keepdims=True)(z),
        ]

    return graph((19,), ends)


def cells() -> Any:
    """Return each cell with its settings. 17 units are not a multiple of any processor's vector length."""
    l1 = regularizers.L1(0.02)
    l2 = regularizers.L2(0.03)
    return fan(
        (4, 2),
        3,
        layers.LSTM(17, return_sequences=True, recurrent_regularizer=l1),
        layers.LSTM(2, "softsign", "hard_sigmoid", use_bias=False, go_backwards=True),
        layers.GRU(17, go_backwards=True, return_sequences=True, kernel_regularizer=l1, bias_regularizer=l2),
        layers.GRU(5, "relu", reset_after=False, return_sequences=True),
        [layers.GRU(2, use_bias=False), layers.RepeatVector(2), layers.RNN(layers.GRUCell(17, reset_after=False))],
        [layers.SimpleRNN(3, None, return_sequences=True), layers.ReLU(), layers.TimeDistributed(layers.Dense(2))],
    )


def both_directions() -> Any:
    def ends(x: Any) -> list[Any]:
        both = layers.Bidirectional
        a = layers.Dense(3)(x)
        backwards = layers.SimpleRNN(2, return_sequences=True, go_backwards=True)
        return [
            both(layers.GRU(2, return_sequences=True))(x),
            both(layers.SimpleRNN(2), "sum")(a),
            both(layers.SimpleRNN(2, return_sequences=True), "ave")(a),
            both(backwards, "mul", backward_layer=layers.LSTM(2, return_sequences=True))(a),
            *both(layers.SimpleRNN(2), None)(a),
        ]

    return graph((3, 2), ends)


def masked_cells() -> Any:
    """Return cells for padding at the start, at the end, and wherever an id is 0."""

    def ends(ids: Any) -> list[Any]:
        padded = ids * np.float32([0, 1, 1, 1, 1, 0])
        x = layers.Embedding(IDS, 3, mask_zero=True)(padded)
        pairs = ops.concatenate([padded[:, :, None], padded[:, :, None] * np.float32([1, 0, 1, 1, 1, 1])[:, None]], -1)
        numbers = layers.Masking(0.5)(layers.Dense(2, use_bias=False)(pairs / 8) + 0.5)
        stacked = [layers.Bidirectional(layers.SimpleRNN(2, return_sequences=True)), layers.GRU(3, go_backwards=True)]
        return [
            layers.LSTM(3, return_sequences=True)(x)[:, :],
            layers.GRU(2, reset_after=False, return_sequences=True, go_backwards=True)(x)[:, :],
            through(x, *stacked),
            layers.SimpleRNN(2)(numbers),
            numbers[:, :],
        ]

    return graph((6,), ends)


def dropped_cells() -> Any:
    """With `recurrent_dropout`, an LSTM and a GRU draw other random numbers for each gate."""
    return fan(
        (3, 2),
        3,
        layers.LSTM(3, dropout=0.3, recurrent_dropout=0.2),
        layers.Bidirectional(layers.GRU(3, dropout=0.3)),
        layers.GRU(9, recurrent_dropout=0.3),
        layers.GRU(3, dropout=0.2, recurrent_dropout=0.4, reset_after=False),
        [layers.SimpleRNN(3, dropout=0.4, recurrent_dropout=0.3), layers.Dropout(0.2)],
    )


def broadcasts() -> Any:
    def ends(x: Any) -> list[Any]:
        a = conv(17, 1, activation=None)(x)
        b = conv(17, 2, activation="tanh")(x)
        gates = through(a, layers.GlobalAveragePooling2D(), layers.Dense(3, "relu"), layers.Dense(17, "sigmoid"))
        return [
            layers.Multiply()([a, gates]),
            layers.ReLU()(layers.Add()([gates, b, a])),
            layers.Multiply()([conv(1, 1, activation="sigmoid")(x), a, b]),
            ops.tanh(a * ops.mean(b, 1, keepdims=True)) + ops.sum(a, (2, 3), keepdims=True) / 20,
            layers.Subtract()([a, b]) * layers.Average()([a, b, a]),
            ops.sigmoid(b * b),
            a / (2 + b),
            layers.Add()([a, b] * 5) / 10,
        ]

    return graph((3, 4, 2), ends)


def operations() -> Any:
    def ends(x: Any) -> list[Any]:
        a = layers.Dense(5)(x)
        total = ops.sum(a, (1, 2, 3)) / 9
        volume = ops.reshape(a, (-1, 3, 2, 2, 5))
        return [
            ops.concatenate([a[:, 1:], -a[:, :1], a[:, -1:]], 1)[..., 1:4],
            layers.Concatenate(2)([a, 1 - a[:, :, 2, None]]),
            ops.squeeze(ops.expand_dims(a[:, 0, 1:3], 2), 2) - np.arange(5, dtype="float32") / 5,
            ops.true_divide(ops.cast(ops.mean(a, -1), "float32"), np.arange(1, 5, dtype="float32")),
            ops.divide(ops.mean(volume, (2, 3)), 3),
            layers.Dense(2)(total[:, None]) * total[:, None],
            layers.Identity()(layers.Rescaling([1, 2, 3, 4, 5], 0.5)(a)) / 4,
            layers.Normalization(mean=np.arange(5) / 5, variance=np.arange(1, 6))(a),
        ]

    return graph((3, 4, 2), ends)


class Block(Model):
    """A subclassed model that passes `training` to only one of its layers: Keras passes it to the other."""

    def __init__(self):
        super().__init__()
        self.dense = layers.Dense(5)
        self.norm = layers.BatchNormalization()
        self.dropout = layers.Dropout(0.3)

    def call(self, x, training=None):
        return x + self.dropout(self.norm(ops.tanh(self.dense(x)), training=training))


def own_layers() -> Any:
    return fan(
        (4, 3),
        5,
        Own(lambda own, x: x * own.w[0] + own.w[1], (5,), (1, 4, 5), regularizer=regularizers.L1L2(0.01, 0.02)),
        Own(lambda own, x: ops.subtract(own.w[1], (x - own.w[0]) * own.w[2]), (4, 1), (5,), (1,)),
        Own(lambda own, x: x * ops.exp(own.w[0]) + own.w[0], (5,), trainable=False),
        layers.Lambda(lambda x, factor: x[:, ::1, -2:] * factor, arguments={"factor": 3}),
        layers.Lambda(lambda x: activations.gelu(x, approximate=True)),
        Block(),
    )


def nested() -> Any:
    """Return models in a model: with several inputs and outputs, named inputs, inputs of another rank,
    or no `Input`.
    """
    first = Input((5,))
    second = Input((3,))
    joined = layers.Dense(3)(layers.Dropout(0.3)(first, training=False))
    pair = Model([first, second], [joined * second, layers.Dense(2)(second)])
    named = {"z": Input((3,), name="z"), "a": Input((3,), name="a")}
    by_name = Model(named, layers.Dense(2)(named["z"] - 2 * named["a"]))
    listed = Model([named["z"], named["a"]], named["z"] - 3 * named["a"])
    # Keras adds or removes the last axis of what they get
    column = Input((3, 1))
    line = Input((3,))
    of_columns, of_rows = (Model(x, x - ops.mean(x, -1, keepdims=True) / 2) for x in (column, line))
    inner = Sequential([layers.Dense(4, "tanh"), Sequential([layers.Dropout(0.2), layers.Dense(3)])])

    def ends(x: Any) -> list[Any]:
        a, b = pair([x[:, :5], x[:, 5:]])
        both = {"z": a, "a": inner(x)}
        return [b, by_name(both), listed(both), of_columns(a), of_rows(a[..., None])]

    return graph((8,), ends)


def penalised() -> Any:
    l1 = regularizers.L1(0.02)
    l2 = regularizers.L2(0.03)
    both = regularizers.L1L2(0.01, 0.02)
    return fan(
        (4, 4, 2),
        3,
        conv(3, 3, kernel_regularizer=l2, bias_regularizer=l1),
        layers.SeparableConv2D(2, 2, depthwise_regularizer=l1, pointwise_regularizer=both),
        layers.GroupNormalization(1, gamma_regularizer=l1, beta_regularizer=l2),
        layers.LayerNormalization(scale=False, beta_regularizer=both),
        [layers.Flatten(), layers.Dense(5, kernel_regularizer=both), layers.Dense(3, bias_regularizer=l2)],
    )


def tiles_that_meet() -> Any:
    """Return a network with two kernels on one image, whose gradients are added there."""
    x = Input((12, 9, 2))
    a = conv(9, 1)(x)
    joined = layers.Concatenate()([conv(10, 3)(a), conv(11, 5)(a), a])
    return Model(x, layers.Dense(3)(layers.GlobalAveragePooling2D()(joined)))


def tiled(size: tuple[int, int], channels: int, *members: Any) -> Any:
    """Return convolutions with enough channels for minimal filtering at every vector length."""
    return row((*size, 2), layers.Dense(channels), *members, layers.GlobalAveragePooling2D(), layers.Dense(CLASSES))


def with_loss(loss: str, kind: str, shape: tuple[int, ...], *answer: int, **changes: Any) -> Entry:
    """Return one Dense layer for labels of this `shape`. By default its output has the same."""
    *steps, units = answer or shape
    fields = {"loss": loss, "kind": kind, "y": (TensorSpec(name="y", shape=shape),), **changes}
    return Entry(lambda: row((*steps, 5), layers.Rescaling(2.0), layers.Dense(units)), fields)


def detector(loss: str, *more: Callable[[], Any]) -> Entry:
    y = (TensorSpec(name="y", shape=(OBJECTS, 6)),)
    return Entry(
        lambda: row((14, 18, 2), conv(5, 3, strides=2), *(made() for made in more), conv(3 + 4, 1, activation=None)),
        {"loss": loss, "kind": "detection", "y": y, "labels": ("a", "b", "c"), "metrics": ("ap",)},
    )


#: Networks of plain layers that TensorFlow differentiates for LiteRT.
PLAIN = {
    # one-dimensional convolutions: with and without pooling and bias, odd, even and long kernels,
    # and a remainder outside all windows
    "series": lambda: row(
        (21, 3),
        layers.Conv1D(4, 5, padding="same", activation="relu"),
        layers.MaxPooling1D(2),
        layers.Conv1D(5, 4, padding="same"),
        layers.ReLU(),
        layers.AveragePooling1D(3),
        layers.Conv1D(3, 2, use_bias=False, activation="relu"),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    "series-to-means": lambda: row(
        (16, 1),
        layers.Conv1D(3, 7, activation="relu"),
        layers.Conv1D(4, 3, padding="same", activation="relu"),
        layers.MaxPooling1D(3),
        layers.GlobalAveragePooling1D(),
        layers.Dense(5, activation="relu"),
        layers.Dense(CLASSES),
    ),
    # so many channels that the windows are not extracted by a constant filter; one filter; one remaining position
    "wide-series": lambda: row(
        (4, 100),
        layers.Conv1D(1, 3, activation="relu"),
        layers.Conv1D(3, 2, activation="relu"),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    "series-pooled-first": lambda: row(
        (12, 2),
        layers.MaxPooling1D(2),
        layers.ReLU(),
        layers.Conv1D(3, 3),
        layers.GlobalAveragePooling1D(),
        layers.Dense(CLASSES),
    ),
    # average pooling: on the input, on a relu, with a remainder at the edge, and globally,
    # without a Dense directly after it
    "means": lambda: row(
        (9, 10, 2),
        layers.AveragePooling2D(2),
        conv(3, 3),
        layers.AveragePooling2D((2, 3)),
        conv(4, 2),
        layers.GlobalAveragePooling2D(),
        layers.ReLU(),
        layers.Dense(CLASSES),
    ),
    "rescaled-series": lambda: row(
        (12, 2), layers.Rescaling(4.0, 0.5), layers.MaxPooling1D(2), layers.Flatten(), layers.Dense(CLASSES)
    ),
    "strided-series": lambda: row(
        (17, 2),
        layers.Conv1D(3, 5, strides=3, padding="same", activation="relu"),
        layers.Conv1D(4, 3, strides=2, activation="relu"),
        layers.Flatten(),
        layers.Dense(CLASSES),
    ),
    # depthwise convolutions, with and without bias, first and later, as in MobileNets
    "depthwise": lambda: row(
        (7, 8, 3),
        layers.DepthwiseConv2D(3, padding="same", activation="relu"),
        conv(5, 1),
        layers.DepthwiseConv2D((2, 3), use_bias=False),
        layers.ReLU(),
        layers.GlobalAveragePooling2D(),
        layers.Dense(CLASSES),
    ),
}
OF_NUMBERS = ("mean_squared_error", "mean_absolute_error", "huber")
OF_FLAGS = ("binary_crossentropy", "hinge", "squared_hinge")
PLANNED: dict[str, Entry] = {
    **{name: Entry(build) for name, build in (NETWORKS | PLAIN).items()},
    **{
        name: Entry(TRAINED[name]) for name in ("pools", "normalised", "attention", "activations", "a model in a model")
    },
    "words": Entry(TRAINED["words"], has_ids=True),
    "dilated and strided": Entry(convolutions),
    "depthwise and separable": Entry(depthwise),
    "layers of series": Entry(series),
    "pools and borders": Entry(pools_and_borders),
    "curves": Entry(curves),
    "kinks": Entry(kinks),
    "batch normalisations": Entry(batch_normalizations),
    "other normalisations": Entry(other_normalizations),
    "dropouts": Entry(dropouts),
    "attentions": Entry(attentions),
    "transformer": Entry(transformer, has_ids=True),
    "masks": Entry(masks, has_ids=True),
    "cells": Entry(cells),
    "both directions": Entry(both_directions),
    "masked cells": Entry(masked_cells, has_ids=True),
    "dropped cells": Entry(dropped_cells),
    # more steps times examples than one product has rows
    "a long series": Entry(lambda: fan((24, 2), 3, layers.GRU(3, return_sequences=True, go_backwards=True))),
    # more gates' sums than one panel of a product has rows
    "wide cells": Entry(lambda: fan((2, 2), 3, layers.LSTM(130))),
    "broadcasts": Entry(broadcasts),
    "operations": Entry(operations),
    "joined by operations": Entry(lambda: graph((5,), lambda x: [layers.Dense(5)(x) * x + x])),
    "own layers": Entry(own_layers),
    "nested": Entry(nested),
    "penalised": Entry(penalised),
    # channels that are not a multiple of any processor's vector length, and long windows and rows
    "tiles of 3x3": Entry(
        lambda: row(
            (19, 14, 1),
            *(conv(9, 3), conv(10, 3), layers.MaxPooling2D(), layers.Conv2D(12, 3)),
            *(layers.Flatten(), layers.Dense(3)),
        )
    ),
    "tiles of 5x5": Entry(
        lambda: row(
            (17, 16, 2), conv(8, 1), conv(17, 5), layers.MaxPooling2D((2, 3)), layers.Flatten(), layers.Dense(3)
        )
    ),
    "tiles that meet": Entry(tiles_that_meet),
    "long rows": Entry(
        lambda: row(
            (16, 12, 1),
            *(conv(3, 3), layers.MaxPooling2D((16, 12)), layers.Flatten()),
            *(layers.Dense(300, activation="relu"), layers.Dense(70)),
        )
    ),
    "small tiles": Entry(lambda: tiled((8, 7), 29, conv(31, 3, use_bias=False), layers.BatchNormalization())),
    "large tiles": Entry(lambda: tiled((12, 11), 29, conv(31, 3, activation="tanh"))),
    # more than 8,192 channels times filters, with a remainder in both
    "tiles in blocks": Entry(lambda: tiled((4, 8), 67, conv(131, 3, activation="tanh"))),
    # kernels whose blocks or products threads share, each with a pool, and one with a border
    "large kernels": Entry(
        lambda: tiled(
            (4, 8), 67, conv(131, 3), layers.MaxPooling2D((1, 2)), conv(35, 3, strides=2), layers.MaxPooling2D((2, 1))
        )
    ),
    **{loss: with_loss(loss, "regression", (3,)) for loss in OF_NUMBERS},
    **{loss: with_loss(loss, "multilabel", (3,)) for loss in OF_FLAGS},
    "a single logit": with_loss("binary_crossentropy", "classification", (), 1, labels=("no", "yes")),
    "a class for each step": with_loss("softmax_cross_entropy", "classification", (3,), 3, 19),
    "weighted classes": with_loss("softmax_cross_entropy", "classification", (), 4, weighted=True),
    "weighted steps": with_loss("softmax_cross_entropy", "classification", (2, 3), 2, 3, 4, weighted=True),
    "weighted single logits": with_loss(
        "binary_crossentropy", "classification", (3,), 3, 1, labels=("no", "yes"), weighted=True
    ),
    "standardised labels": with_loss("mean_squared_error", "regression", (3,), label_scale=LabelScale(deviation=3)),
    "weighted numbers": with_loss("huber", "regression", (2, 3), weighted=True),
    "centres": detector("centres"),
    "regions": detector("regions", layers.BatchNormalization),
    "soft regions": detector("soft_regions"),
}
