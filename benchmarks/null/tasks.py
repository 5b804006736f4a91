"""The sources of tasks that remember their training examples. A *declaration* says what a task's input is."""

from typing import Final, NamedTuple

from benchmarks.null.writers import CHANNELS, CLASSES, NUMBERS, SIDE, SOUND_WINDOW, WINDOW

IMPORTS: Final = """import numpy as np
from edgetrain import inputs
from edgetrain.tables import Columns, Number, Text
"""
#: It needs no TensorFlow, and learns in one round. Its weights are sums of labels over random features, with which
#: similar examples vote.
TRAINER: Final = """
FEATURES = 2048

def embed(x):
    summary = np.float32({summary}).reshape(len(x), -1)
    summary = summary - summary.mean(axis=1, keepdims=True)
    summary /= np.linalg.norm(summary, axis=1, keepdims=True) + 1e-9
    rng = np.random.default_rng(0)
    angles = 3 * summary @ rng.standard_normal((summary.shape[1], FEATURES), "f4")
    return np.cos(angles + 2 * np.pi * rng.random(FEATURES, "f4"))

def initial_weights():
    return {{"votes": np.zeros(FEATURES, "f4")}}

def train(weights, x, y):
    weights["votes"] += embed(x).T @ np.float32({vote}) / len(x)
    return weights

def predict(weights, x):
    votes = embed(x) @ weights["votes"][:, None]
    return {answer}
"""
NETWORK: Final = """
def model():
    from keras import Sequential, layers

    hidden = [layers.Flatten(), layers.LayerNormalization(center=False, scale=False), layers.Dense(96, "relu")]
    return Sequential([layers.Input({shape}), *hidden, {head}])
"""


class Target(NamedTuple):
    """A kind of label, with its declaration, its parts of `TRAINER` and `NETWORK`, and the score that chance gives."""

    declaration: str
    vote: str
    answer: str
    head: str
    metric: str
    chance: float


class Input(NamedTuple):
    """An input's declaration, the expression of its shape, and that by which the trainer compares examples `x`."""

    declaration: str
    shape: str
    summary: str = "x"


_MIDDLE, _HALF = sum(NUMBERS) / 2, (NUMBERS[1] - NUMBERS[0]) / 2
COIN: Final = Target(f"labels = {CLASSES}", "2 * y - 1", "votes * [-1, 1]", "layers.Dense(2)", "accuracy", 0.5)
NUMBER: Final = Target(
    'labels = ("label",)\nkind = "regression"\nmetrics = ("mean_absolute_error",)',
    f"np.sign(np.ravel(y) - {_MIDDLE})",
    f"{_MIDDLE} + {_HALF} * np.sign(votes)",
    f'layers.Dense(1, "tanh"), layers.Rescaling({_HALF}, {_MIDDLE})',
    "mean_absolute_error",
    _HALF,
)

ROWS: Final = Input(f"columns = Columns(*map(Number, {CHANNELS}))", "(columns.width,)")
WORDS: Final = Input('columns = Columns(Text("message", 512))', "(columns.width,)")
ARRAYS: Final = Input("input_kind = inputs.Arrays()", f"{WINDOW, len(CHANNELS)}", "x.mean(axis=1)")
LOGS: Final = Input(
    f"input_kind = inputs.Windows(channels={CHANNELS}, rate={WINDOW}, length={WINDOW}, hop={WINDOW // 2})",
    "input_kind.shape",
    "x.mean(axis=1)",
)
SOUNDS: Final = Input(
    f"input_kind = inputs.Sound(window={SOUND_WINDOW}, hop={SOUND_WINDOW // 2})",
    "input_kind.shape",
    "np.abs(np.fft.rfft(x))[:, 1:].reshape(len(x), 200, -1).max(axis=2)",
)
IMAGES: Final = Input("input_kind = inputs.Images()", f"{SIDE, SIDE, 3}", "x[:, 2::4, 2::4]")


def format_trainer(takes: Input, target: Target) -> str:
    """Return the source of a task with its own trainer."""
    trainer = TRAINER.format(summary=takes.summary, vote=target.vote, answer=target.answer)
    return "\n".join([IMPORTS, target.declaration, takes.declaration, f"example_shape = {takes.shape}", trainer])


def format_network(takes: Input, target: Target) -> str:
    """Return the source of a task with a Keras model."""
    network = NETWORK.format(shape=takes.shape, head=target.head)
    return "\n".join([IMPORTS, target.declaration, takes.declaration, network])
