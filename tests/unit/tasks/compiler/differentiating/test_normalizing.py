"""Batch normalisation in deep networks: few operators, with Keras's results."""

import hashlib

import numpy as np
import pytest
from ai_edge_litert.interpreter import Interpreter

from edgetrain import keys
from edgetrain.errors import ProgramInvalid
from edgetrain.models.runtime import signatures
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.compiler.checking import compare, rounding_of
from edgetrain.tasks.compiler.differentiating import normalizing
from edgetrain.tasks.files.loading import task_of_model

pytestmark = pytest.mark.tensorflow


def every_form():
    from keras import Input, Model, layers

    image = Input((4, 4, 3))
    x = layers.BatchNormalization(momentum=0.7, epsilon=0.01)(layers.Conv2D(4, 3, padding="same")(image))
    x = layers.BatchNormalization(axis=1)(layers.Activation("tanh")(x))
    x = layers.BatchNormalization(scale=False)(layers.Dense(5, "tanh")(layers.Reshape((16, 4))(x)))
    x = layers.BatchNormalization(trainable=False)(x)
    x = layers.BatchNormalization(center=False)(layers.Dense(6, "tanh")(layers.Flatten()(x)))
    return Model(image, layers.Dense(3)(x))


def stack(depth):
    from keras import Input, Sequential, layers

    pairs = ((layers.Dense(4, "tanh"), layers.BatchNormalization()) for _ in range(depth))
    return Sequential([Input((5,)), *(layer for pair in pairs for layer in pair), layers.Dense(3)])


@pytest.fixture
def written_out(monkeypatch):
    """Take every model for a deep one, and collect the shapes of the inputs whose gradients are written out."""
    shapes = []
    backward = normalizing.Normalizing._backward

    def recorded(self, operation, inputs):
        shapes.append(tuple(inputs[0].shape[1:]))
        return backward(self, operation, inputs)

    monkeypatch.setattr(normalizing, "DEEP", 1)
    monkeypatch.setattr(normalizing.Normalizing, "_backward", recorded)
    return shapes


def test_every_form_trains_as_in_keras(written_out):
    built = build_program(task_of_model(every_form, "forms"))  # compares a full and a short batch with Keras
    assert sorted(written_out) == [(1, 1, 6), (4, 4, 4), (16, 1, 5)]
    assert len(built.spec.statistics) == 8
    assert keys.TEMPLATE_FILE in built.files


def strided():
    from keras import Input, Sequential, layers

    first = (layers.Conv2D(32, 1, activation="tanh"), layers.BatchNormalization())
    last = (layers.Conv2D(2, 1, strides=(2, 3)), layers.Dropout(0.5), layers.GlobalAveragePooling2D(), layers.Dense(3))
    return Sequential([Input((32, 32, 1)), *first, *last])


def test_train_is_gradients_with_subtractions_and_the_file_has_no_zeros_of_strides(written_out):
    built = build_program(task_of_model(strided, "strided"))
    file = built.files[keys.PROGRAM_FILE]
    spec = built.spec
    rng = np.random.default_rng(0)
    interpreter = Interpreter(model_content=file)
    given = {one.name: rng.random(one.shape, np.float32) for one in signatures.step_inputs(spec)}
    given["y"] = np.floor(3 * given["y"])
    falls, after = (interpreter.get_signature_runner(name)(**given) for name in ("gradients", "train"))
    assert after.pop("loss") == falls["loss"] > 0
    assert len(after) == len(spec.weights) == 10
    for place in range(len(spec.weights)):
        assert falls[f"g{place}"].any()
        np.testing.assert_array_equal(after[f"w{place}"], given[f"w{place}"] - falls[f"g{place}"])
    assert len(file) < 100_000  # the zeros would take 1.8 MB
    assert (file.index(b"TFL3", 8) - 4) % 16 == 0  # where the converter's own file begins


def test_the_check_notices_padding_in_the_statistics(written_out, monkeypatch):
    monkeypatch.setattr(normalizing.Normalizing, "_shares_for", lambda _, x: x.shape[-1] / x.shape.num_elements())
    with pytest.raises(ProgramInvalid, match="gradients of the program"):
        build_program(task_of_model(lambda: stack(1), "padded"))


def test_only_a_deep_network_is_written_out():
    assert normalizing.fused_layers(stack(normalizing.DEEP - 1)) == []
    deep = stack(normalizing.DEEP)
    assert len(normalizing.fused_layers(deep)) == normalizing.DEEP
    deep.layers[1].trainable = False
    assert normalizing.fused_layers(deep) == []


def test_a_shallow_network_keeps_the_files_that_sites_approve():
    built = build_program(task_of_model(lambda: stack(2), "shallow"))
    approved = built.files[keys.PROGRAM_FILE] + built.files[keys.SPEC_FILE]
    assert hashlib.sha256(approved).hexdigest() == "9288d3e5cee7bd83896ed385ef9f6a8be4672983f819b3351385718a0a135a14"


def test_a_gradient_whose_terms_cancel_may_differ_by_its_rounding():
    """The numbers are those of MobileNetV2, in which a bias before a batch normalisation has the gradient 0."""
    weights = {"beta": np.zeros(1), "kernel": np.ones(1)}
    keras = {"beta": np.full(1, 8e-6), "kernel": np.full(1, 142)}
    allowed = rounding_of(weights, keras)
    compare("a step", keras | {"beta": np.full(1, 1.1e-4)}, keras, allowed)
    with pytest.raises(ProgramInvalid, match="beta differs"):
        compare("a step", keras | {"beta": np.full(1, 2e-3)}, keras, allowed)
