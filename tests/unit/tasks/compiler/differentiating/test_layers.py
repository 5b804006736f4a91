"""The gradients in programs of models that TensorFlow differentiates equal TensorFlow's own."""

import numpy as np
import pytest
import tensorflow as tf

from edgetrain.models.runtime import signatures
from edgetrain.tasks.compiler import templates
from edgetrain.tasks.compiler.differentiating.loops import with_loops
from edgetrain.tasks.compiler.differentiating.noise import Noise
from edgetrain.tasks.compiler.lowering import NoFastForm, lower
from edgetrain.tasks.compiler.variables import program_variables
from tests.helpers.models.layer_table import CLASSES, RANDOM, TRAINED
from tests.helpers.models.networks import BATCH, exported_of, tensorflow_step
from tests.helpers.models.templates import answers, filled

pytestmark = pytest.mark.tensorflow

RATE = 0.5


@pytest.mark.parametrize("case", TRAINED)
def test_gradients_are_tensorflows(case):
    made = exported_of(case, TRAINED[case])
    with pytest.raises(NoFastForm):
        lower(made.model, BATCH)
    rng = np.random.default_rng(3)
    x = rng.uniform(0, 3, (BATCH, *made.spec.x.shape)).astype(np.float32)
    y = (np.arange(BATCH) % CLASSES).astype(np.float32)
    mask = (np.arange(BATCH) != 1).astype(np.float32)
    kept = mask > 0  # padding counts nowhere, not even in batch statistics
    before = made.weights
    loss, wanted = tensorflow_step(made.model, x[kept], y[kept], mask[kept])
    after = made.weights
    for name, variable in program_variables(made.model).items():
        variable.assign(before[name])
    inputs = {"x": x, "y": y, "mask": mask, "learning_rate": np.float32(RATE)}
    found = made.run(signatures.GRADIENTS, made.weights, **inputs)
    assert found[signatures.LOSS] == pytest.approx(loss, abs=1e-5)
    for i, (name, gradient) in enumerate(zip(before, wanted, strict=True)):
        falls = before[name] - after[name] if name in made.spec.statistics else RATE * gradient
        assert falls.any(), f"{name} has no gradient: nothing is compared"
        np.testing.assert_allclose(found[signatures.gradient(i)], falls, atol=1e-5, err_msg=name)


@pytest.mark.parametrize("case", RANDOM)
def test_random_layers_have_tensorflows_gradients_with_the_same_numbers(case):
    made = exported_of(case, RANDOM[case])
    rng = np.random.default_rng(3)
    x, noise = (rng.random(shape, np.float32) for shape in ((BATCH, *made.spec.x.shape), made.spec.noise))
    y = (np.arange(BATCH) % CLASSES).astype(np.float32)
    mask = np.ones(BATCH, np.float32)
    inputs = {"x": x, "y": y, "mask": mask, "learning_rate": np.float32(RATE)}
    found = made.run(signatures.GRADIENTS, made.weights, **inputs, noise=noise)
    unchanged = tf.function(
        lambda drawn, *tensors: made.network._step.repeated(tensors, with_loops(Noise(drawn).replacements)),
        autograph=False,
    )
    reference = [
        result.numpy() for result in unchanged(*map(tf.constant, (noise, *inputs.values(), *made.weights.values())))
    ]
    for i, wanted in enumerate(reference[1:]):
        assert wanted.any()
        np.testing.assert_allclose(found[signatures.gradient(i)], wanted, atol=1e-5)


def test_equal_models_give_equal_bytes():
    made = exported_of("words", TRAINED["words"])
    again = exported_of.__wrapped__("words", TRAINED["words"])
    assert (again.program, again.spec) == (made.program, made.spec)


def test_frozen_layers_are_constants_of_the_program():
    made = exported_of("partly frozen", TRAINED["partly frozen"])
    names = ["depthwise_conv2d/kernel", "depthwise_conv2d/bias", "dense/kernel", "dense/bias"]
    assert [weight.name for weight in made.spec.weights] == names
    assert made.spec.statistics == ()


@pytest.mark.parametrize("case", TRAINED)
def test_a_filled_template_is_the_model(case):
    made = exported_of(case, TRAINED[case])
    x = np.random.default_rng(4).uniform(0, 3, (3, *made.spec.x.shape)).astype(np.float32)
    template = templates.template_of(made.model, made.spec)
    found = answers(filled(template, made.spec, made.weights), x)["logits"]
    np.testing.assert_allclose(found, made.model(x), rtol=1e-4, atol=1e-5)
