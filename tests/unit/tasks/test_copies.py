"""A copy of a Keras model gives the same results, and shares no object with it."""

import keras
import numpy as np
import pytest
from keras import Input, Sequential, layers, metrics, ops

from edgetrain.tasks.copies import build_unshared, copy_of
from edgetrain.tasks.keras_internals import compiled_with, layers_within

pytestmark = pytest.mark.tensorflow

X = np.random.default_rng(0).normal(size=(30, 4)).astype(np.float32)
Y = (X[:, :1] > 0).astype(np.float32)


class Scale(layers.Layer):
    def __init__(self, factor):
        super().__init__()
        self.factor = factor

    def call(self, x):
        return self.factor * x


class Tower(keras.Model):
    """It has arguments, and so no config."""

    def __init__(self, units):
        super().__init__()
        self.parts = [layers.Dense(units), Scale(3.0), layers.Dense(1, "sigmoid")]
        self.shift = self.add_weight((4,), "ones", regularizer="l2")

    def call(self, x):
        x = x + self.shift
        for part in self.parts:
            x = part(x)
        return x


class CountAbove(keras.Metric):
    """Its config lacks its argument."""

    def __init__(self, limit):
        super().__init__(name="above")
        self.limit = limit
        self.count = self.add_variable((), "zeros")

    def update_state(self, y_true, y_pred, sample_weight=None):
        self.count.assign_add(ops.sum(ops.cast(y_pred > self.limit, "float32")))

    def result(self):
        return self.count


def build_sequential():
    dense = layers.Dense(1, "sigmoid", kernel_regularizer=keras.regularizers.L2())
    return Sequential([Input((4,)), layers.Lambda(lambda x: x + 1), Scale(2.0), layers.Dropout(0.5, seed=3), dense])


def compile_with(model, measured):
    model(X)
    model.compile("adam", keras.losses.BinaryCrossentropy(), metrics=measured, run_eagerly=True)
    return model


def list_objects(model):
    model.evaluate(X, Y, verbose=0)
    regularizers = [weight.regularizer for weight in model.weights if weight.regularizer]
    variables = [*model.variables, *model.metrics_variables]
    return [*layers_within(model), *variables, *regularizers, model.optimizer, compiled_with(model)[0]]


@pytest.mark.parametrize("build", [build_sequential, lambda: Tower(3)])
def test_a_copy_measures_the_same_and_shares_nothing(build):
    own = metrics.MeanMetricWrapper(lambda y, answer, power: (y - answer) ** power, "fourth", power=4)
    model = compile_with(build(), [metrics.TruePositives(), metrics.AUC(), "accuracy", CountAbove(0.3), own])
    expected = model.evaluate(X, Y, verbose=0)
    copy = copy_of(model, (4,))
    assert copy.evaluate(X, Y, verbose=0) == pytest.approx(expected)
    assert not {*map(id, list_objects(copy))} & {*map(id, list_objects(model))}
    assert model.evaluate(X, Y, verbose=0) == pytest.approx(expected)


def test_a_copied_layer_keeps_its_config():
    assert copy_of(build_sequential(), (4,)).layers[1].get_config()["factor"] == 2


def test_a_function_s_model_shares_neither_its_global_metrics_nor_its_global_layers():
    measured = [metrics.TruePositives()]
    own = compile_with(build_sequential(), measured)
    for build in (lambda: compile_with(build_sequential(), measured), lambda: own):
        returned = build_unshared(build, (4,))
        assert not {*map(id, list_objects(returned))} & {*map(id, list_objects(own))}
