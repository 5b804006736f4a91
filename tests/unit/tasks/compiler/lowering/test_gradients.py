"""Compare exported programs with TensorFlow's gradients, for every layer with a lowering."""

import keras
import numpy as np
import pytest
from keras import layers

from edgetrain.models.runtime import signatures
from edgetrain.tasks.compiler import variables
from edgetrain.tasks.registry import get_task
from tests.helpers.models.networks import (
    BATCH,
    CLASSES,
    IMAGES,
    NETWORKS,
    conv,
    exported,
    exported_of,
    partitions,
    random_images,
    row,
    tensorflow_steps,
)

pytestmark = pytest.mark.tensorflow

RATE = 0.3
#: Tolerances for rounding with different orders of summation.
CLOSE = {"rtol": 2e-4, "atol": 2e-6}
MASKS = {
    "of all": np.ones(BATCH),
    "of all but one": np.arange(BATCH) != 1,
    "of one": np.arange(BATCH) == 0,
    "of none": np.zeros(BATCH),
}


@pytest.mark.parametrize("mask", MASKS)
@pytest.mark.parametrize("images", IMAGES)
@pytest.mark.parametrize("network", NETWORKS)
def test_gradients_are_tensorflows(network, images, mask):
    check(exported(network), IMAGES[images](np.random.default_rng(3), exported(network).spec.x.shape), MASKS[mask])


def test_gradients_on_real_images():
    check(exported("digits-cnn"), get_task("digits").load().x[:BATCH], MASKS["of all"])


@pytest.mark.parametrize("strides", [1, 2])
def test_a_kernel_may_reach_far_beyond_the_image(strides):
    def build():
        return row((2, 2, 2), conv(3, 1), conv(4, 7, strides=strides), layers.Flatten(), layers.Dense(CLASSES))

    program = exported_of("large-kernel", build)
    check(program, random_images(np.random.default_rng(3), program.spec.x.shape), MASKS["of all"])


def check(program, x, mask):
    mask = mask.astype(np.float32)
    y = (np.arange(BATCH) % len(program.spec.labels)).astype(np.float32)
    loss, wanted = tensorflow_steps(program.model)(x, y, mask)
    inputs = {"x": x, "y": y, "mask": mask, "learning_rate": np.float32(RATE)}
    found = program.run(signatures.GRADIENTS, program.weights, **inputs)
    after = program.run(signatures.TRAIN, program.weights, **inputs)
    assert found[signatures.LOSS] == pytest.approx(loss, rel=1e-5, abs=1e-6)
    assert after[signatures.LOSS] == found[signatures.LOSS]
    for i, (name, before) in enumerate(program.weights.items()):
        np.testing.assert_allclose(found[signatures.gradient(i)], RATE * wanted[i], **CLOSE, err_msg=name)
        np.testing.assert_allclose(after[signatures.weight(i)], before - RATE * wanted[i], **CLOSE, err_msg=name)
    if not mask.any():
        assert loss == 0
        assert not any(found[signatures.gradient(i)].any() for i in range(len(wanted)))


@pytest.mark.parametrize("network", NETWORKS)
def test_logits_are_kerass(network):
    program = exported(network)
    x = random_images(np.random.default_rng(4), program.spec.x.shape)
    found = program.run(signatures.INFER, program.weights, x=x)[signatures.LOGITS]
    np.testing.assert_allclose(found, program.model(x), rtol=1e-4, atol=1e-5)


@pytest.mark.parametrize("network", NETWORKS)
def test_gradients_are_one_partition(network):
    """An operator outside XNNPACK is many times slower, and splits the graph."""
    assert partitions(exported(network).program) == (1, set())


@pytest.mark.parametrize("network", ["digits-cnn", "digits-mlp", "two-pooled-convolutions"])
def test_fifty_steps_stay_close_to_tensorflows(network):
    program = exported(network)
    rng = np.random.default_rng(9)
    reference = keras.models.clone_model(program.model)
    reference.set_weights(program.model.get_weights())
    weights = program.weights
    for _ in range(50):
        x = random_images(rng, program.spec.x.shape)
        y = rng.integers(0, len(program.spec.labels), BATCH).astype(np.float32)
        mask = (rng.random(BATCH) < 0.9).astype(np.float32)
        _, gradients = tensorflow_steps(reference)(x, y, mask)
        for variable, gradient in zip(reference.trainable_variables, gradients, strict=True):
            variable.assign_sub(0.05 * gradient)
        out = program.run(signatures.TRAIN, weights, x=x, y=y, mask=mask, learning_rate=np.float32(0.05))
        weights = {name: out[signatures.weight(i)] for i, name in enumerate(weights)}
    started = program.weights
    for name, wanted in variables.program_weights(reference).items():
        assert np.abs(weights[name] - wanted).max() < 1e-4, name
        assert np.abs(wanted - started[name]).max() > 1e-3, f"{name}: the steps did something"
