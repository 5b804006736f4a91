"""Convert users' models to trainable ones."""

import numpy as np
import pytest
from keras import Input, Model, Sequential, activations, layers, ops

from edgetrain.contracts import TensorSpec
from edgetrain.errors import LayerNotSupported
from edgetrain.tasks.models import adapt_to_examples, find_activation_to_remove, remove_final_activation

pytestmark = pytest.mark.tensorflow

X = TensorSpec(name="x", shape=(7,))


def row(*members):
    return Sequential([Input(X.shape), layers.Dense(5), *members])


class Own(Model):
    """A model that calls its layers in code, with a softmax also in the middle."""

    def __init__(self, ending="softmax"):
        super().__init__()
        self.gate = layers.Dense(7, activation="softmax")
        self.all = layers.Dense(3, activation=ending)

    def call(self, x):
        return self.all(self.gate(x) * x)


def two_inputs():
    a = Input((4,), name="a")
    b = Input((3,), name="b", dtype="int32")
    words = layers.Flatten()(layers.Embedding(9, 2)(b))
    return Model({"a": a, "b": b}, layers.Dense(3, activation="softmax")(layers.Concatenate()([a, words])))


def in_a_model():
    return Sequential([Input(X.shape), Sequential([layers.Dense(4), layers.Dense(3, activation="softmax")])])


SHARES = {
    "a softmax as an activation": lambda: row(layers.Dense(3, activation="softmax")),
    "a softmax layer": lambda: row(layers.Dense(3), layers.Softmax()),
    "a softmax as an activation layer": lambda: row(layers.Dense(3), layers.Activation("softmax")),
    "a softmax in a model": in_a_model,
    "a model without an input": lambda: Sequential([layers.Dense(3, activation="softmax")]),
    "a model of code": Own,
    "a model with two inputs": two_inputs,
}


@pytest.mark.parametrize("case", SHARES)
def test_a_softmax_at_the_end_is_left_out(case):
    x = np.random.default_rng(1).integers(0, 9, (5, 7)).astype(np.float32)
    model = adapt_to_examples(SHARES[case](), X)
    assert model.input_shape == (None, 7)
    shares = np.asarray(model(x))
    logits = np.asarray(remove_final_activation(model, "classification")(x))
    np.testing.assert_allclose(ops.softmax(logits), shares, atol=1e-6)
    assert not np.allclose(logits, shares, atol=1e-3)


@pytest.mark.parametrize("kind", ["multilabel", "classification"])
def test_a_sigmoid_at_the_end_is_left_out(kind):
    model = row(layers.Dense(3, activation="sigmoid"))
    x = np.ones((1, 7), np.float32)
    shares = np.asarray(model(x))
    np.testing.assert_allclose(ops.sigmoid(remove_final_activation(model, kind)(x)), shares, atol=1e-6)


def test_learned_numbers_may_be_shares():
    model = row(layers.Dense(3, activation="sigmoid"))
    assert remove_final_activation(model, "regression") is model
    assert model.layers[-1].activation is activations.sigmoid


@pytest.mark.parametrize(
    "build", [lambda: row(layers.Dense(3)), lambda: Own(None), lambda: row(layers.Dense(3, "relu"))]
)
def test_other_answers_stay(build):
    model = adapt_to_examples(build(), X)
    x = np.ones((1, 7), np.float32)
    before = np.asarray(model(x))
    np.testing.assert_array_equal(remove_final_activation(model, "classification")(x), before)


def two_outputs(*endings):
    x = Input(X.shape)
    return Model(x, [layers.Dense(size, activation=ending)(x) for size, ending in zip((1, 2), endings, strict=True)])


def joined(*endings):
    model = two_outputs(*endings)
    return Model(model.inputs, layers.Concatenate()(model.outputs))


def test_the_numbers_of_several_outputs_are_one_row():
    model = two_outputs(None, "relu")
    x = np.ones((5, 7), np.float32)
    first, second = model(x)
    row = adapt_to_examples(model, X)(x)
    np.testing.assert_array_equal(row, np.concatenate([first, second], 1))


@pytest.mark.parametrize("build", [two_outputs, joined])
def test_sigmoids_of_several_outputs_are_left_out(build):
    model = adapt_to_examples(build("sigmoid", "sigmoid"), X, "multilabel")
    x = np.ones((5, 7), np.float32)
    shares = np.asarray(model(x))
    assert find_activation_to_remove(model, "multilabel") == "sigmoid"
    np.testing.assert_allclose(ops.sigmoid(remove_final_activation(model, "multilabel")(x)), shares, atol=1e-6)


def test_only_one_of_two_outputs_is_a_share():
    with pytest.raises(LayerNotSupported, match=r"joins a BiasAdd and a Sigmoid: expected outputs that all end"):
        find_activation_to_remove(adapt_to_examples(two_outputs("sigmoid", None), X, "multilabel"), "multilabel")


def other_inputs():
    a = Input((4,))
    b = Input((4,))
    return Model([a, b], layers.Dense(3)(layers.Concatenate()([a, b])))


@pytest.mark.parametrize(
    ("build", "sentence"),
    [
        (lambda: two_outputs(None, None), "has 2 outputs, which a task of the kind classification cannot have"),
        (other_inputs, r"has 2 inputs, \[4\], \[4\]: expected parts of an example's last axis, .* \[7\]$"),
    ],
)
def test_inputs_and_outputs_that_do_not_fit_are_refused(build, sentence):
    with pytest.raises(LayerNotSupported, match=sentence):
        adapt_to_examples(build(), X, "classification")


def test_a_softmax_that_no_layer_has_is_named():
    model = row(layers.Dense(3), layers.Lambda(ops.softmax, name="shares"))
    with pytest.raises(LayerNotSupported, match=r"'shares' .* the model's output ends in a softmax: expected logits$"):
        remove_final_activation(model, "classification")
