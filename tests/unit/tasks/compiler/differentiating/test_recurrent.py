"""Unrolled LSTM layers have the outputs and gradients of Keras's."""

import numpy as np
import pytest
import tensorflow as tf
from keras import layers

from edgetrain.tasks.compiler.differentiating.recurrent import is_usual, written_out


def answer_and_gradients(layer, call, x):
    with tf.GradientTape() as tape:
        tape.watch(x)
        answer = call(x)
        total = tf.reduce_sum(answer * np.random.default_rng(1).random(answer.shape, np.float32))
    return [answer, *tape.gradient(total, [x, *(variable.value for variable in layer.trainable_variables)])]


@pytest.mark.parametrize("steps", [1, 2, 7])
@pytest.mark.parametrize("settings", [{}, {"return_sequences": True}, {"go_backwards": True, "return_sequences": True}])
def test_it_is_kerass(steps, settings):
    layer = layers.LSTM(3, **settings)
    x = tf.constant(np.random.default_rng(0).standard_normal((2, steps, 4)), tf.float32)
    wanted = answer_and_gradients(layer, layer, x)
    assert is_usual(layer)
    found = answer_and_gradients(layer, written_out(layer, layer.call), x)
    for ours, theirs in zip(found, wanted, strict=True):
        np.testing.assert_allclose(ours, theirs, atol=1e-5)


@pytest.mark.parametrize(
    "settings",
    [{"activation": "relu"}, {"recurrent_activation": "hard_sigmoid"}, {"use_bias": False}, {"dropout": 0.1}],
)
def test_other_settings_are_left_to_keras(settings):
    assert not is_usual(layers.LSTM(3, **settings))
