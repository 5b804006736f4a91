"""Models that the engine in C cannot train have no plan, and the reason is reported.

A plan that omits a part of them would be wrong.
"""

import pytest
import tensorflow as tf
from keras import Input, Model, layers, ops, random, regularizers

from edgetrain.tasks.compiler import exporting
from tests.helpers.engines.table import Own, fan, graph, through
from tests.helpers.models.layer_table import used_twice
from tests.helpers.models.networks import described

pytestmark = pytest.mark.tensorflow

IMAGE = (4, 4, 2)
SERIES = (4, 2)


def on_series(*members):
    return fan(SERIES, 4, list(members))


def on_image(*members):
    return fan(IMAGE, 4, list(members))


def computing(function, *shapes, **settings):
    """Return a model with a user's layer, whose `call` is `function(layer, x)`."""
    return on_series(Own(function, *shapes, **settings))


def attending(call, **settings):
    return computing(lambda own, x: call(own.parts[0], x), parts=[layers.MultiHeadAttention(2, 2, **settings)])


def recurring(call, **settings):
    return computing(lambda own, x: call(own.parts[0], x), parts=[layers.GRU(4, **settings)])


def frozen(layer):
    layer.trainable = False
    return layer


def with_penalty(own, x):
    own.add_loss(ops.sum(ops.square(own.w[0])))
    return x * own.w[0]


def with_activity(own, x):
    own.add_loss(ops.mean(x, 1))
    return x


def with_lora():
    model = on_series(layer := layers.Dense(3))
    layer.enable_lora(2)
    return model


def with_whole_numbers():
    """Keras rounds the inner model's input."""
    inner = Input((8,), dtype="int32")
    return graph((8,), lambda x: [Model(inner, layers.Dense(3)(inner))(3 * x)])


def masked_by(layer):
    """Within a user's layer, Keras passes a mask on without an argument."""
    return computing(lambda own, x: through(x, *own.parts), parts=[layer, layers.GlobalAveragePooling1D()])


def after_mask(layer):
    return graph((4,), lambda x: [layer(layers.Embedding(3, 2, mask_zero=True)(x))[:, 0]])


class Masker(layers.Layer):
    def call(self, x):
        return x

    def compute_mask(self, x, previous_mask=None):
        return ops.array([[True, True, True, False]])


class InTraining(layers.Layer):
    def call(self, x, training=None):
        return 2 * x if training else x


class OwnDense(layers.Dense):
    pass


#: A model, and a part of the reason.
UNPLANNED = {
    "another layer": (lambda: on_image(layers.ConvLSTM1D(2, 2)), "(ConvLSTM1D): the engine does not have this layer"),
    "stacked cells": (lambda: on_series(layers.RNN([layers.GRUCell(2)])), "(RNN): its cell is StackedRNNCells"),
    "another layer in both directions": (
        lambda: on_image(layers.Bidirectional(layers.ConvLSTM1D(2, 2))),
        "(Bidirectional): the engine does not have its layer ConvLSTM1D",
    ),
    "a returned state": (lambda: recurring(lambda gru, x: gru(x)[1], return_state=True), "it has return_state=True"),
    "an initial state": (lambda: recurring(lambda gru, x: gru(x, initial_state=x[:, 0])), "called with initial_state"),
    "a cell's activation": (lambda: on_series(layers.GRU(2, "softmax")), "do not have the activation softmax"),
    "a cell that always drops": (
        lambda: recurring(lambda gru, x: gru(x, training=True), dropout=0.5),
        "(GRU): it is always called with training=True",
    ),
    "a convolution for each step": (
        lambda: on_image(layers.TimeDistributed(layers.Conv1D(1, 4)), layers.Reshape((4, 1)), layers.GRU(2)),
        "its layer is Conv1D: expected Dense",
    ),
    "Masking without recurrence": (lambda: masked_by(layers.Masking()), "only in recurrent networks"),
    "a subclass": (lambda: on_series(OwnDense(2)), "the engine does not have this layer"),
    "groups": (lambda: on_image(layers.Conv2D(2, 2, groups=2)), "it has groups=2"),
    "channels first": (lambda: on_image(layers.Flatten("channels_first")), "channels_first"),
    "bilinear": (lambda: on_image(layers.UpSampling2D(interpolation="bilinear")), "interpolation='bilinear'"),
    "another axis": (lambda: on_image(layers.BatchNormalization(1)), "it has axis=1"),
    "several axes": (lambda: on_image(layers.LayerNormalization((2, 3))), "it has axis=[2, 3]"),
    "inverted": (lambda: on_series(layers.Normalization(mean=1, variance=2, invert=True)), "invert=True"),
    "volumes": (lambda: on_image(layers.Reshape((2, 2, 4, 4)), layers.Dense(2)), "its input has 4 axes"),
    "softmax": (lambda: on_series(layers.Dense(2, "softmax")), "it uses the operation Softmax"),
    "a threshold": (lambda: on_series(layers.ReLU(threshold=0.5)), "its ReLU has a threshold"),
    "another ELU": (lambda: on_series(layers.ELU(0.5)), "alpha=0.5"),
    "shared noise": (lambda: on_series(layers.Dropout(0.5, (1, 4, 4))), "a number for the batch's axis"),
    "frozen": (lambda: on_series(frozen(layers.Dense(2))), "it is frozen"),
    "frozen statistics": (lambda: on_series(frozen(layers.BatchNormalization())), "it is frozen"),
    "used twice": (used_twice, "its weights are used twice"),
    "LoRA": (with_lora, "computes with the weight"),
    "an unused weight": (lambda: computing(lambda _, x: x, (4,)), "is not used"),
    "a function of a weight": (
        lambda: computing(lambda own, x: x * ops.exp(own.w[0]), (4,)),
        "computes with the weight",
    ),
    "a weight and its function": (
        lambda: computing(lambda own, x: x * ops.exp(own.w[0]) + own.w[0], (4,)),
        "computes with the weight",
    ),
    "a tied weight": (
        lambda: computing(lambda own, x: own.parts[0](x) * own.parts[0].kernel[0], parts=[layers.Dense(4)]),
        "computes with the weight",
    ),
    "a weight in TensorFlow": (
        lambda: computing(lambda own, x: x * tf.exp(own.w[0]) + own.w[0], (4,)),
        "computes with the weight",
    ),
    "a loss of a weight": (lambda: computing(with_penalty, (4,)), "computes with the weight"),
    "a loss of a result": (lambda: computing(with_activity), "add_loss"),
    "a penalty of a result": (lambda: on_series(layers.Dense(2, activity_regularizer="l2")), "activity_regularizer"),
    "a penalty of attention": (
        lambda: attending(lambda layer, x: layer(x, x), activity_regularizer="l2"),
        "activity_regularizer",
    ),
    "another penalty": (
        lambda: on_series(layers.Dense(2, kernel_regularizer=regularizers.OrthogonalRegularizer())),
        "its regularizer is OrthogonalRegularizer",
    ),
    "masked statistics": (lambda: after_mask(layers.BatchNormalization()), "its input has a mask"),
    "a masked product": (lambda: after_mask(lambda x: layers.Multiply()([x, x])), "its input has a mask"),
    "a layer's mask": (lambda: masked_by(Masker()), "its mask is not one number for each step"),
    "a Lambda's mask": (
        lambda: masked_by(layers.Lambda(lambda x: x, mask=lambda x, _: x[..., 0] > 0)),
        "it uses the operation Greater",
    ),
    "a mask of attention": (
        lambda: attending(lambda layer, x: layer(x, x, attention_mask=ops.ones((1, 4, 4), "bool"))),
        "it is called with attention_mask",
    ),
    "scores of attention": (
        lambda: attending(lambda layer, x: layer(x, x, return_attention_scores=True)[1]),
        "it is called with return_attention_scores",
    ),
    "attention in pictures": (
        lambda: graph(IMAGE, lambda x: [layers.MultiHeadAttention(1, 2)(x, x)]),
        "attention_axes=(1, 2)",
    ),
    "dropout in inference": (
        lambda: computing(lambda own, x: own.parts[0](x, training=True), parts=[layers.Dropout(0.5)]),
        "always called with training=True",
    ),
    "fixed statistics": (
        lambda: computing(lambda own, x: own.parts[0](x, training=False), parts=[layers.BatchNormalization()]),
        "always called with training=False",
    ),
    "only in training": (lambda: on_series(InTraining()), "other layers in training than in inference"),
    "own noise": (lambda: computing(lambda _, x: x + random.uniform((4,), seed=1)), "random numbers"),
    "a stopped gradient": (lambda: computing(lambda _, x: ops.stop_gradient(x) + x), "the operation StopGradient"),
    "TensorFlow's functions": (lambda: computing(lambda _, x: tf.tanh(x)), "it cannot be planned"),
    "rounded": (lambda: computing(lambda _, x: x * ops.cast(ops.cast(x, "int32"), "float32")), "numbers to int32"),
    "a mean of the batch": (lambda: computing(lambda _, x: x - ops.mean(x, 0)), "along the batch's axis"),
    "distant axes": (lambda: on_image(layers.Lambda(lambda x: ops.mean(x, (1, 3)))), "its axes are not neighbours"),
    "a reversed batch": (lambda: computing(lambda _, x: x[::-1]), "a part of the batch, or a slice with a step"),
    "reversed steps": (lambda: computing(lambda _, x: x[:, ::-1]), "a slice with a step"),
    "chosen steps": (lambda: computing(lambda _, x: x[:, ops.array(1)]), "its index is computed"),
    "steps as examples": (
        lambda: computing(lambda _, x: ops.reshape(ops.reshape(x, (-1, 4)), (-1, 16))),
        "it cannot be planned",
    ),
    "an outer product": (lambda: computing(lambda _, x: x[:, :1] * x[..., :1]), "different shapes"),
    "a sum of volumes": (
        lambda: on_image(layers.Reshape((2, 2, 4, 4)), Own(lambda own, x: own.parts[0]([x, x]), parts=[layers.Add()])),
        "its input has 4 axes",
    ),
    "an input of whole numbers": (with_whole_numbers, "it converts computed numbers to int32"),
}


@pytest.mark.parametrize("name", UNPLANNED)
def test_a_model_has_no_plan(name):
    build, reason = UNPLANNED[name]
    model = exporting.seeded(build, 5)
    spec = exporting.with_layers_of(model, described(model, name))
    assert not spec.plan
    assert reason in exporting.unplanned_because(model, spec)


def test_another_loss_has_no_plan():
    model = on_series()
    spec = described(model, "network").model_copy(update={"loss": "kl_divergence"})
    assert exporting.unplanned_because(model, spec) == "the loss kl_divergence"
