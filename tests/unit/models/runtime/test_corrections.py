"""What a strategy adds to the gradients of a real program, beside Keras."""

import keras
import numpy as np
import pytest
import tensorflow as tf

from edgetrain import keys
from edgetrain.contracts import ClientSettings
from edgetrain.federated.strategies.client import Trained
from edgetrain.federated.weights import decode
from edgetrain.models.runtime.steps import Correction
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.export.keras_files import keras_model

pytestmark = pytest.mark.tensorflow


@pytest.mark.parametrize(("momentum", "pull"), [(None, 0.0), (0.9, 0.0), (None, 0.5)])
def test_a_correction_is_a_term_of_the_loss(momentum, pull):
    """A constant c in the gradient is <c, w> in the loss, and a pull is the squared distance from the anchor."""
    built = load_or_build(Digits(), "mlp")
    rng = np.random.default_rng(0)
    base = decode(built.files[keys.WEIGHTS_FILE])
    base = {tensor.name: base[tensor.name] for tensor in built.spec.weights}
    constant, anchor = ({name: np.float32(rng.normal(0, 0.1, one.shape)) for name, one in base.items()} for _ in "ca")
    x = rng.random((70, *built.spec.x.shape), np.float32)
    y = rng.integers(0, 10, 70)
    more = {} if momentum is None else {"momentum": momentum}
    settings = ClientSettings(epochs=2, batch_size=32, shuffle=False, learning_rate=0.05, proximal_mu=pull, **more)
    program = TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec)
    found = program.train(base, x, {"y": y}, settings, rng, deadline=None, correction=Correction(constant, anchor))
    model = keras_model(Digits(), built.spec, base)
    optimizer = keras.optimizers.SGD(0.05, **more)
    for rows in np.split(np.arange(70), [32, 64]) * 2:
        with tf.GradientTape() as tape:
            loss = tf.reduce_mean(keras.losses.sparse_categorical_crossentropy(y[rows], model(x[rows]), True))
            for name, weight in zip(base, model.weights, strict=True):
                loss += tf.reduce_sum(weight * constant[name] + pull / 2 * (weight - anchor[name]) ** 2)
        optimizer.apply(tape.gradient(loss, model.weights), model.weights)
    for name, wanted in zip(base, model.get_weights(), strict=True):
        np.testing.assert_allclose(found.weights[name], wanted, atol=2e-5, err_msg=name)


@pytest.mark.parametrize(
    ("given", "wanted"),
    [
        ({}, 7),
        ({"momentum": 0.9}, (7 - 0.9 * (1 - 0.9**7) / 0.1) / 0.1),
        ({"proximal_mu": 2.0}, (1 - 0.8**7) / 0.2),
    ],
)
def test_effective_steps_are_the_closed_forms_of_fednovas_paper(given, wanted):
    assert Trained({}, {}, 7, ClientSettings(learning_rate=0.1, **given)).effective_steps == pytest.approx(wanted)
