"""Constrained weights stay within their limits after each step, as with Keras's optimisers."""

import keras
import numpy as np
import pytest

from edgetrain.contracts import ClientSettings
from edgetrain.federated.protocol.assignment import make_client_rng
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.compiler.variables import program_variables
from tests.helpers.models.layer_table import CLASSES, VECTOR, bounded
from tests.helpers.models.networks import exported_of

pytestmark = pytest.mark.tensorflow

RATE = 0.5
STEPS = 6
EXAMPLES = 16


@pytest.mark.parametrize("engine", ["litert", "native"])
@pytest.mark.parametrize("optimizer", ["sgd", "adam"])
def test_steps_equal_those_of_keras(optimizer, engine):
    made = exported_of("bounded", bounded)
    assert len(made.spec.constrained) == 5
    rng = np.random.default_rng(3)
    x = rng.standard_normal((EXAMPLES, *VECTOR)).astype(np.float32)
    y = rng.integers(0, CLASSES, EXAMPLES)
    before = made.weights
    settings = ClientSettings(
        steps=STEPS, batch_size=EXAMPLES, shuffle=False, optimizer=optimizer, learning_rate=RATE / 10
    )
    program = TrainingProgram(made.program, made.spec, engine)
    found = program.train(before, x, {"y": y}, settings, make_client_rng(1, 1, "c"), deadline=None).weights

    model = keras.models.clone_model(made.model)
    variables = program_variables(model)
    for name, variable in variables.items():
        variable.assign(before[name])
    kinds = {"sgd": keras.optimizers.SGD, "adam": lambda rate: keras.optimizers.Adam(rate, epsilon=1e-8)}
    model.compile(kinds[optimizer](RATE / 10), keras.losses.SparseCategoricalCrossentropy(from_logits=True))
    for _ in range(STEPS):
        model.train_on_batch(x, y)
    for name, variable in variables.items():
        np.testing.assert_allclose(found[name], variable.numpy(), atol=2e-5, err_msg=name)
    assert (found["dense/bias"] >= 0).all()
    np.testing.assert_allclose(np.linalg.norm(found["dense_2/kernel"], axis=0), 1, atol=1e-5)
