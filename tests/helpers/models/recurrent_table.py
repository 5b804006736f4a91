"""Small models with all settings of recurrent layers, and with cells of their own."""

from typing import Any

from keras import Input, Layer, Model, Sequential, layers, ops, random

from tests.helpers.models.layer_table import CLASSES, row

#: A prime number of steps, for two nested loops whose last pass is shorter.
SERIES = (11, 3)


class Cell(Layer):
    """The simplest cell. Subclasses change its `step`."""

    state_size: Any = 3
    output_size = 3

    def build(self, shape):
        self.kernel = self.add_weight((shape[-1] + 3, 3), name="kernel")

    def call(self, x, states, training=False):
        return self.step(ops.tanh(ops.concatenate([x, states[0]], -1) @ self.kernel), states, training)

    def step(self, h, states, training):
        return h, [h]


class Delayed(Cell):
    """Passes one state on to the other, and has an output that is no state."""

    state_size = (3, 3)

    def step(self, h, states, training):
        return h * states[1] + h, [h + states[1], states[0]]


class Noisy(Cell):
    def __init__(self):
        super().__init__()
        self.seeds = random.SeedGenerator(1)

    def step(self, h, states, training):
        h = random.dropout(h, 0.2, seed=self.seeds) if training else h
        return h, [h]


class Penalised(Cell):
    def step(self, h, states, training):
        self.add_loss(0.01 * ops.mean(ops.square(h)))
        return h, [h]


class Late(Layer):
    """Has no `build`, so its first call makes its weights."""

    state_size = 3

    def __init__(self):
        super().__init__()
        self.dense = layers.Dense(3, activation="tanh")

    def call(self, x, states):
        h = self.dense(ops.concatenate([x, states[0]], -1))
        return 2 * h, [h]


def cell_with(function: Any) -> Any:
    """Return a cell that applies a function to its state."""
    return type("Changed", (Cell,), {"step": lambda _, h, *__: (h, [function(h)])})()


def encoder_and_decoder() -> Any:
    x = Input(SERIES)
    _, *states = layers.LSTM(3, return_state=True, go_backwards=True)(x)
    outputs, _, carry = layers.LSTM(3, return_sequences=True, return_state=True)(x, initial_state=states)
    return Model(x, layers.Dense(CLASSES)(layers.Concatenate()([layers.Flatten()(outputs), carry])))


def masked_with_a_state() -> Any:
    x = Input(SERIES)
    state = layers.Dense(3)(layers.Flatten()(x))
    outputs = layers.GRU(3, go_backwards=True, return_sequences=True)(layers.Masking()(x), initial_state=state)
    return Model(x, layers.Dense(CLASSES)(layers.GRU(2, reset_after=False, use_bias=False)(outputs)))


def frozen(layer: Any) -> Any:
    layer.trainable = False
    return layer


#: Models whose recurrent layers all become loops.
LOOPED = {
    "words with padding": lambda: Sequential(
        [
            Input(SERIES[:1]),
            layers.Embedding(9, 3, mask_zero=True),
            layers.Bidirectional(layers.LSTM(2, return_sequences=True, dropout=0.2)),
            layers.SimpleRNN(3, activation="relu", recurrent_dropout=0.2),
            layers.Dense(CLASSES),
        ]
    ),
    "encoder and decoder": encoder_and_decoder,
    "masked with a state": masked_with_a_state,
    "stacked cells": lambda: row(SERIES, layers.RNN([layers.GRUCell(3), layers.LSTMCell(2)], return_sequences=True)),
    "states that move": lambda: row(
        SERIES, layers.RNN(Delayed(), return_sequences=True), layers.TimeDistributed(layers.Dense(2))
    ),
    "a cell that is built late": lambda: row(SERIES, layers.Masking(), layers.RNN(Late())),
    "pictures": lambda: row((9, 4, 2), layers.ConvLSTM1D(2, 2, strides=2)),
    "wide": lambda: row((9, 170), layers.Dense(170), layers.LSTM(170, dropout=0.1)),
    "one frozen step": lambda: row((1, 3), layers.Dense(3), frozen(layers.LSTM(2))),
    "frozen first": lambda: row(SERIES, frozen(layers.GRU(3, return_sequences=True)), layers.SimpleRNN(2)),
}
#: Models whose recurrent layer is unrolled.
UNROLLED = {
    "as it says": lambda: row((3, 3), layers.Masking(), layers.SimpleRNN(2, unroll=True, go_backwards=True)),
    "random in each step": lambda: row((9, 3), layers.RNN(Noisy())),
}
