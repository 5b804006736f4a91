"""Layers without a fast implementation are reported by name and position."""

import keras
import pytest
from keras import Input, Model, Sequential, layers, ops

from edgetrain.errors import LayerNotSupported
from edgetrain.tasks.compiler.exporting import check_answer
from edgetrain.tasks.compiler.lowering import NoFastForm, lower
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.files.starter import OwnTask

pytestmark = pytest.mark.tensorflow

IMAGE = (8, 8, 3)
NAME = "culprit"


def before_logits(*members):
    return Sequential([Input(IMAGE), *members, layers.Flatten(), layers.Dense(4)])


def series(*members):
    return Sequential([Input((8, 3)), *members, layers.Flatten(), layers.Dense(4)])


def conv(**settings):
    return before_logits(layers.Conv2D(**{"filters": 2, "kernel_size": 3, "name": NAME} | settings))


def pool(**settings):
    return before_logits(layers.Conv2D(2, 3), layers.MaxPooling2D(name=NAME, **settings))


def dense(**settings):
    return Sequential([Input((5,)), layers.Dense(3, name=NAME, **settings), layers.Dense(4)])


def frozen():
    model = dense()
    model.get_layer(NAME).trainable = False
    return model


def lora():
    model = dense()
    model.get_layer(NAME).enable_lora(2)
    return model


def shared():
    x = Input((5,))
    layer = layers.Dense(5, name=NAME)
    return Model(x, layers.Dense(4)(layer(layer(x))))


def branches():
    x = Input((5,))
    return Model(x, layers.Dense(4)(layers.Multiply(name=NAME)([layers.Dense(3)(x), layers.Dense(3)(x)])))


def stacked():
    x = Input(IMAGE)
    joined = layers.Concatenate(axis=1, name=NAME)([layers.Conv2D(2, 3)(x), layers.Conv2D(2, 3)(x)])
    return Model(x, layers.Dense(4)(layers.Flatten()(joined)))


def spread():
    x = Input(IMAGE)
    joined = layers.Add(name=NAME)([layers.Conv2D(2, 3)(x), layers.Conv2D(1, 3)(x)])
    return Model(x, layers.Dense(4)(layers.Flatten()(joined)))


def a_meeting_at_the_end():
    x = Input((5,))
    return Model(x, layers.Add(name=NAME)([layers.Dense(4)(x), layers.Dense(4)(x)]))


def relu(x):
    return keras.ops.maximum(x, 0.1)


class OwnDense(layers.Dense):
    """Looks like Keras's layer, but could behave differently."""


REFUSED = {
    "a kind without lowering": lambda: before_logits(layers.BatchNormalization(name=NAME)),
    "dropout": lambda: before_logits(layers.Dropout(0.1, name=NAME)),
    "a series": lambda: series(layers.Conv1D(2, 3, name=NAME)),
    "means": lambda: before_logits(layers.AveragePooling2D(2, name=NAME)),
    "a maximum over all places": lambda: Sequential(
        [Input((8, 3)), layers.GlobalMaxPooling1D(name=NAME), layers.Dense(4)]
    ),
    "a recurrent layer": lambda: Sequential([Input((8, 3)), layers.LSTM(2, name=NAME), layers.Dense(4)]),
    "a subclass": lambda: Sequential([Input((5,)), OwnDense(3, name=NAME), layers.Dense(4)]),
    "a model in a model": lambda: Sequential([Input((5,)), Sequential([layers.Dense(3)], name=NAME), layers.Dense(4)]),
    "a depthwise convolution": lambda: before_logits(layers.DepthwiseConv2D(3, name=NAME)),
    "a smooth enlargement": lambda: before_logits(layers.UpSampling2D(interpolation="bilinear", name=NAME)),
    "rows on top of each other": stacked,
    "a sum of different shapes": spread,
    "a sum at the end": a_meeting_at_the_end,
    "dilation": lambda: conv(dilation_rate=2),
    "groups": lambda: conv(filters=3, groups=3),
    "channels first": lambda: conv(data_format="channels_first"),
    "a strange activation": lambda: conv(activation="gelu"),
    "an activation that is a layer": lambda: dense(activation=layers.ReLU()),
    "an activation of one's own called relu": lambda: dense(activation=relu),
    "softmax at the end": lambda: Sequential([Input((5,)), layers.Dense(4, activation="softmax", name=NAME)]),
    "a softmax layer at the end": lambda: Sequential([Input((5,)), layers.Dense(4), layers.Softmax(name=NAME)]),
    "a relu at the end of a model without logits": lambda: Sequential([Input((5,)), layers.ReLU(name=NAME)]),
    "an image at the end": lambda: Sequential([Input(IMAGE), layers.Conv2D(4, 3, name=NAME)]),
    "a leaky relu": lambda: before_logits(layers.ReLU(negative_slope=0.1, name=NAME)),
    "a relu with a ceiling": lambda: before_logits(layers.ReLU(max_value=6.0, name=NAME)),
    "a relu with a threshold": lambda: before_logits(layers.ReLU(threshold=0.5, name=NAME)),
    "another activation layer": lambda: before_logits(layers.Activation("tanh", name=NAME)),
    "pools that overlap": lambda: pool(pool_size=3, strides=2),
    "pools with same padding": lambda: pool(padding="same"),
    "a dense layer over channels": lambda: Sequential(
        [Input(IMAGE), layers.Dense(3, name=NAME), layers.Flatten(), layers.Dense(4)]
    ),
    "a dense layer over rows": lambda: Sequential(
        [Input((3, 5)), layers.Dense(3, name=NAME), layers.Flatten(), layers.Dense(4)]
    ),
    "rescaling each channel otherwise": lambda: before_logits(layers.Rescaling([1.0, 2.0, 3.0], name=NAME)),
    "rescaled logits": lambda: Sequential([Input((5,)), layers.Dense(4), layers.Rescaling(2.0, name=NAME)]),
    "a kernel regularizer": lambda: dense(kernel_regularizer="l2"),
    "a bias regularizer": lambda: dense(bias_regularizer="l2"),
    "an activity regularizer": lambda: conv(activity_regularizer="l2"),
    "half precision": lambda: dense(dtype="mixed_bfloat16"),
    "a frozen layer": frozen,
    "weights of another kind": lora,
    "a shared layer": shared,
    "a product of branches": branches,
}


@pytest.mark.parametrize("what", REFUSED)
def test_the_sentence_names_the_layer(what):
    with pytest.raises(NoFastForm, match=rf"^layer \d, '{NAME}' \(\w+\), has no optimised implementation: \S"):
        lower(REFUSED[what](), 4)


@pytest.mark.parametrize(
    ("model", "place"), [(conv(activation="gelu"), 1), (pool(padding="same"), 2), (branches(), 3), (shared(), 1)]
)
def test_layers_are_counted_from_the_input(model, place):
    with pytest.raises(NoFastForm, match=rf"^layer {place}, '{NAME}' "):
        lower(model, 4)


class Subclassed(Model):
    """A model that defines its layers in code."""

    def call(self, x):
        return x


def two_outputs():
    x = Input((5,))
    return Model(x, [layers.Dense(4)(x), layers.Dense(4)(x)])


def two_inputs():
    x = Input((5,))
    y = Input((5,))
    return Model([x, y], layers.Dense(4)(x))


def nothing():
    x = Input((5,))
    return Model(x, x, name="own")


@pytest.mark.parametrize(
    ("model", "sentence"),
    [
        (lambda: Subclassed(name="own"), "model 'own': expected a Sequential or Functional model"),
        (lambda: Sequential([layers.Dense(4)], name="own"), "model 'own': expected .* starts with an Input"),
        (two_outputs, "has 1 inputs and 2 outputs"),
        (two_inputs, "has 2 inputs and 1 outputs"),
        (nothing, "model 'own' has no layers"),
        (
            lambda: Sequential([Input((None, 8, 1)), layers.Conv2D(2, 3), layers.Flatten()]),
            "without unknown dimensions",
        ),
    ],
)
def test_a_model_that_is_no_row_of_layers(model, sentence):
    with pytest.raises(NoFastForm, match=sentence):
        lower(model(), 4)


def test_a_model_that_grew_layer_by_layer_is_one_row():
    model = Sequential()
    for layer in (Input(IMAGE), layers.Conv2D(2, 3, name="c"), layers.Flatten(), layers.Dense(4, name="d")):
        model.add(layer)
    assert lower(model, 4).weight_names == ["c/kernel", "c/bias", "d/kernel", "d/bias"]


@pytest.mark.parametrize("size", [3, 4])
def test_a_model_answers_with_a_number_for_each_label(size):
    task = type("Two", (OwnTask,), {"labels": ("well", "ill")})()
    model = Sequential([Input((4,)), layers.Dense(size, name=NAME)])
    sentence = f"^the model's output has size {size}: expected 2, one for each label of the task \\(well, ill\\)$"
    with pytest.raises(LayerNotSupported, match=sentence):
        check_answer(model, task_spec(task, "net", ()))


def test_joined_scalars_are_left_to_tensorflow():
    x = Input((4,))
    product = ops.mean(x, axis=1) * ops.max(x, axis=1)
    with pytest.raises(NoFastForm, match="it joins tensors without an axis of channels"):
        lower(Model(x, layers.Dense(2)(ops.expand_dims(product, 1))), 4)
