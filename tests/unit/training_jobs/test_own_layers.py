"""A model with a user's own code is published, or refused before its first epoch."""

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.models.runtime.frozen import answers_of
from edgetrain.tasks.registry import get_task
from training_jobs import outputs
from training_jobs.outputs import KERAS_FILE, SAVED_MODEL, write_model_formats

pytestmark = pytest.mark.tensorflow

TASK = """
import types

import keras
import tensorflow as tf
from keras import layers

from edgetrain.tasks.builtin.digits import Digits


class Gain(layers.Layer):
    def __init__(self, settings=None, **others):
        super().__init__(**others)
        self.factor = settings.factor if settings else 1.0

    def build(self, shape):
        self.gain = self.add_weight(shape=shape[-1:], initializer="ones", name="gain")

    def call(self, x):
        return x * self.gain * self.factor


class Forgetful(Gain):
    def get_config(self):
        return {}


def bend(x):
    return x * keras.ops.sigmoid(2 * x)


SETTINGS = types.SimpleNamespace(factor=2.5)


class Own(Digits):
    name = "own"

    def models(self):
        return {"net": lambda: keras.Sequential([keras.Input(self.x.shape), layers.Flatten(), %s, layers.Dense(10)])}
"""


def train(job, tmp_path, monkeypatch, layers):
    monkeypatch.setattr(outputs, "write_model_formats", write_model_formats)
    (tmp_path / "own.py").write_text(TASK % layers)
    job.configure(task=str(tmp_path / "own.py"), epochs="1")
    return job.run()


@pytest.mark.parametrize(
    ("layers", "left_out"),
    [
        ("Gain(), layers.Dense(8, activation=bend), layers.Lambda(lambda x: tf.tanh(x))", {}),
        ("Gain(SETTINGS)", {KERAS_FILE: "Gain was created by passing non-serializable"}),
        (
            "Forgetful(SETTINGS)",
            {KERAS_FILE: "differs from model.tflite"},
        ),
    ],
)
def test_the_published_model_has_the_measured_loss(job, tmp_path, monkeypatch, capsys, layers, left_out):
    assert train(job, tmp_path, monkeypatch, layers) == 0, job.failure
    data = get_task("digits").load()
    folder = job.folders.model
    logits = answers_of((folder / keys.MODEL_FILE).read_bytes(), data.test_x[:50], "logits")
    losses = np.log(np.exp(logits).sum(1)) - logits[range(50), data.test_y[:50]]
    assert losses.mean() == pytest.approx(job.metrics["loss"], rel=1e-4)
    missing = {KERAS_FILE, SAVED_MODEL, keys.PROGRAM_FILE} - {file.name for file in folder.iterdir()}
    notes = dict(line[3:].split(": ", 1) for line in capsys.readouterr().out.splitlines() if line.startswith("no "))
    assert missing == notes.keys() == left_out.keys()
    assert all(reason in notes[name] for name, reason in left_out.items())


def test_a_layer_that_litert_lacks_is_named_before_the_first_epoch(job, tmp_path, monkeypatch, capsys):
    layers = "layers.Dense(8), layers.Lambda(lambda x: tf.math.digamma(x * x + 1), name='gamma')"
    assert train(job, tmp_path, monkeypatch, layers) == 1
    assert "'gamma'" in job.failure
    assert "LiteRT does not support TensorFlow's Digamma" in job.failure
    assert "epoch=" not in capsys.readouterr().out
