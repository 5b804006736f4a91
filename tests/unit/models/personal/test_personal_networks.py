"""The local step for networks with frozen layers, and with several heads."""

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.federated.weights import decode
from edgetrain.models.personal.step import make_personal_model
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.metrics.tallies import examples_of
from edgetrain.models.runtime.training_program import TrainingProgram

pytestmark = pytest.mark.tensorflow


@pytest.fixture(scope="module", params=["frozen", "heads"])
def network(request):
    """Return a program, its first and its shared weights, and a function that draws examples with the usual or the opposite rule."""
    import keras

    from edgetrain.tasks.compiler.building import build_program
    from edgetrain.tasks.files.loading import task_of_model

    keras.utils.set_random_seed(0)
    has_heads, row = request.param == "heads", keras.Input((12,))
    hidden = keras.layers.Dense(8, "tanh", trainable=has_heads)(row)
    outputs = [keras.layers.Dense(2, name="team")(hidden), keras.layers.Dense(1, name="hours")(hidden)]
    losses = [keras.losses.SparseCategoricalCrossentropy(from_logits=True), "mse"]
    model = keras.Model(row, outputs if has_heads else outputs[0])
    model.compile(
        keras.optimizers.Adam(0.05), losses if has_heads else losses[0], metrics=None if has_heads else ["accuracy"]
    )
    built = build_program(task_of_model(model, "mine", (12,)))
    program, first = TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec), decode(built.files[keys.WEIGHTS_FILE])
    assert (bool(built.spec.heads), built.spec.features is None) == (has_heads, has_heads)

    def draw(count, sign):
        x = np.random.default_rng(count).normal(size=(count, 12)).astype(np.float32)
        x[:, 2:] /= 10
        team = sign * x[:, 0] > 0
        return x, {"y": np.float32(np.column_stack([~team, team, sign * x[:, 1]]) if has_heads else team)}

    shared, _ = train_alone(program, first, *draw(500, 1), built.spec.client, 5, seed=0, client="all")
    return program, first, shared, draw


@pytest.mark.parametrize("has_taken_part", [True, False])
def test_a_client_that_differs_gets_a_better_network(network, has_taken_part):
    program, first, shared, draw = network
    held = draw(30, -1) if has_taken_part else None
    made = make_personal_model(program, shared, draw(200, -1), held, has_taken_part=has_taken_part, first=first)
    personal, before = (evaluate(program, one, *draw(400, -1))["loss"] for one in (made.weights, shared))
    assert personal < before / 5
    assert (made.alone is not None) == (has_taken_part or made.choice == "alone")
    assert examples_of(made.tally()) == (30 if has_taken_part else 200)


def test_a_network_that_gets_worse_or_diverges_is_not_kept(network):
    program, _, shared, draw = network
    assert make_personal_model(program, shared, draw(200, -1), draw(30, 1)).reason == "no_clear_gain"
    wild = program.spec.client.changed({"learning_rate": 1e38})
    assert make_personal_model(program, shared, draw(200, 1), draw(30, 1), settings=wild).reason == "no_clear_gain"


def test_a_deadline_in_the_training_keeps_the_shared_network(network):
    program, _, shared, draw = network
    made = make_personal_model(program, shared, draw(200, -1), draw(30, -1), until=3, clock=iter(range(999)).__next__)
    assert (made.choice, made.reason) == ("shared", "out_of_time")
