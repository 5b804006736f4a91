"""The local step for networks with frozen layers, with several heads, and with a label for each step."""

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.federated.weights import decode
from edgetrain.models.personal import contest, training
from edgetrain.models.personal.contest import Contest, Entrants, Trial
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.step import make_personal_model
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.metrics.tallies import examples_of
from edgetrain.models.runtime.training_program import TrainingProgram
from tests.helpers.personal_programs import BROKEN, draw_pumps

pytestmark = pytest.mark.tensorflow


def build(model, shape):
    """Return a Keras model's program and first weights."""
    from edgetrain.tasks.compiler.building import build_program
    from edgetrain.tasks.files.loading import task_of_model

    built = build_program(task_of_model(model, "mine", shape))
    return TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec), decode(built.files[keys.WEIGHTS_FILE])


@pytest.fixture(scope="module", params=["frozen", "heads"])
def network(request):
    """Return a program, its first and its shared weights,
    and a function that draws examples with the usual or the opposite rule.
    """
    import keras

    keras.utils.set_random_seed(0)
    has_heads = request.param == "heads"
    row = keras.Input((12,))
    hidden = keras.layers.Dense(8, "tanh", trainable=has_heads)(row)
    outputs = [keras.layers.Dense(2, name="team")(hidden), keras.layers.Dense(1, name="hours")(hidden)]
    losses = [keras.losses.SparseCategoricalCrossentropy(from_logits=True), "mse"]
    model = keras.Model(row, outputs if has_heads else outputs[0])
    model.compile(
        keras.optimizers.Adam(0.05), losses if has_heads else losses[0], metrics=None if has_heads else ["accuracy"]
    )
    program, first = build(model, (12,))
    assert (bool(program.spec.heads), program.spec.features is None) == (has_heads, has_heads)

    def draw(count, sign):
        x = np.random.default_rng(count).normal(size=(count, 12)).astype(np.float32)
        x[:, 2:] /= 10
        team = sign * x[:, 0] > 0
        return x, {"y": np.float32(np.column_stack([~team, team, sign * x[:, 1]]) if has_heads else team)}

    shared, _ = train_alone(program, first, *draw(500, 1), program.spec.client, 5, seed=0, client="all")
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


def test_training_examples_show_whether_a_client_differs(network):
    program, _, shared, draw = network
    trainer = training.LocalTrainer(program, shared, None, program.spec.client, 0, "", None, float)
    alike, odd = (Entrants(trainer, Examples(*draw(500, sign))).difference for sign in (1, -1))
    assert alike < 2 < 4 < odd


@pytest.mark.parametrize(
    ("of_shared", "of_alone", "choice"),
    [(9, 1.05, "alone"), (9, 1.5, "continued"), (1.8, 0.95, "continued"), (1.8, 0.5, "alone")],
)
def test_a_close_result_goes_to_training_alone_only_at_a_client_unlike_the_others(
    network, monkeypatch, of_shared, of_alone, choice
):
    program, first, shared, draw = network
    losses = np.array([of_shared, 1.0, 1.0, 1.0, 1.0])[:, None].repeat(16, 1)
    monkeypatch.setattr(contest, "measure_candidates", lambda *_: losses)
    monkeypatch.setattr(contest, "is_vetoed", lambda *_: False)  # the losses are not those of these models
    monkeypatch.setattr(contest, "measure_models", lambda *_: [of_alone + np.tile([-0.5, 0.5], 8)])
    monkeypatch.setattr(type(program.spec), "has_table_defaults", True)
    trainer = training.LocalTrainer(program, shared, first, program.spec.client, 0, "", None, float)
    own = Examples(*draw(16, 1))
    trials = [Trial(Entrants(trainer, own, first), own)]
    assert Contest(trainer, trials, own, lambda _: True).decide(slice(None)).choice == choice


def test_a_deadline_in_the_training_keeps_the_shared_network(network):
    program, _, shared, draw = network
    made = make_personal_model(program, shared, draw(200, -1), draw(30, -1), until=3, clock=iter(range(999)).__next__)
    assert (made.choice, made.reason) == ("shared", "out_of_time")


@pytest.fixture(scope="module", params=["classes", "masked classes", "numbers", "masked numbers"])
def tagger(request):
    """Return a program with a label for each word, its shared weights,
    and a function that draws sentences with shifted labels.
    """
    import keras

    keras.utils.set_random_seed(0)
    is_masked = "masked" in request.param
    has_classes = "classes" in request.param
    words = keras.layers.Embedding(9, 4, mask_zero=is_masked)
    model = keras.Sequential([keras.Input((6,)), words, keras.layers.Dense(3 if has_classes else 1)])
    loss = keras.losses.SparseCategoricalCrossentropy(from_logits=True) if has_classes else "mse"
    model.compile(keras.optimizers.Adam(0.05), loss, metrics=["accuracy" if has_classes else "mae"])
    program, first = build(model, (6,))
    assert (program.spec.masked, program.spec.steps) == (is_masked, (6,))

    def draw(count, shift):
        rng = np.random.default_rng(count)
        x = rng.integers(1, 9, (count, 6)) * (np.arange(6) < rng.integers(4, 7, (count, 1)))
        labels = (x + shift) % 3
        return np.float32(x), {"y": np.float32(labels if has_classes else labels[..., None])}

    shared, _ = train_alone(program, first, *draw(300, 0), program.spec.client, 5, seed=0, client="all")
    return program, shared, draw


@pytest.mark.parametrize("has_taken_part", [True, False])
def test_a_client_with_other_labels_for_each_step_gets_a_better_network(tagger, has_taken_part):
    program, shared, draw = tagger
    held = draw(20, 1) if has_taken_part else None
    made = make_personal_model(program, shared, draw(200, 1), held, has_taken_part=has_taken_part)
    personal, before = (evaluate(program, one, *draw(100, 1))["loss"] for one in (made.weights, shared))
    assert personal < before / 5
    assert made.measure(instead=shared) == pytest.approx(evaluate(program, shared, *made.tested), rel=1e-3)


def test_labels_of_padding_count_only_without_a_mask(tagger):
    program, shared, draw = tagger
    own = draw(200, 0)
    held = draw(20, 0)
    for x, y in (own, held):
        y["y"][x == 0] = 2
    made = make_personal_model(program, shared, own, held)
    if program.spec.masked:  # further training may still gain on the words
        for x, y in (own, held):
            y["y"][x == 0] = 1
        other = make_personal_model(program, shared, own, held)
        assert all(np.array_equal(made.weights[name], other.weights[name]) for name in shared)
    else:
        assert made.choice == "continued"


def test_a_network_for_tables_trains_alone_whatever_continuing_gains(network, monkeypatch):
    program, first, shared, draw = network
    monkeypatch.setattr(training, "MAX_REMAINING_LOSS", 0)
    examples = draw(200, -1), draw(30, -1)
    assert make_personal_model(program, shared, *examples, first=first).alone is None
    monkeypatch.setattr(type(program.spec), "has_table_defaults", True)
    assert make_personal_model(program, shared, *examples, first=first).alone is not None
    monkeypatch.setattr(training, "FURTHER_ROUNDS", (0,))
    assert make_personal_model(program, shared, *examples, first=first).choice == "alone"
    assert make_personal_model(program, shared, draw(200, -1), draw(30, 1), first=first).choice == "shared"


def train_pumps(form):
    """Return a network for `draw_pumps`, its first and its shared weights, and a function that draws its examples."""
    import keras

    keras.utils.set_random_seed(0)
    has_heads = form == "heads"
    row = keras.Input((10,))
    # A hidden layer as wide as the output must not be taken for it.
    hidden = keras.layers.Dense(16, "relu")(keras.layers.Dense(3)(row))
    state = keras.layers.Dense(3, "softmax" if has_heads else None, use_bias=form != "no bias", name="state")(hidden)
    loss = keras.losses.SparseCategoricalCrossentropy(from_logits=not has_heads)
    if has_heads:
        model = keras.Model(row, [state, keras.layers.Dense(1, name="wear")(hidden)])
        model.compile(keras.optimizers.Adam(0.03), [loss, "mse"])
    else:
        model = keras.Model(row, state)
        model.compile(keras.optimizers.Adam(0.03), loss, metrics=["accuracy"])
    program, first = build(model, (10,))

    def draw(count, **options):
        x, y = draw_pumps(count, count, **options)
        if has_heads:
            y = {"y": np.float32(np.column_stack([y["y"][:, None] == np.arange(3), y["y"] == 1]))}
        return x, y

    shared, _ = train_alone(program, first, *draw(900), program.spec.client, 10, seed=0, client="all")
    return program, first, shared, draw


@pytest.mark.parametrize("form", ["plain", "heads"])
def test_a_network_keeps_a_class_that_its_client_lacks(form):
    program, first, shared, draw = train_pumps(form)
    own, held = (draw(count, is_hot=True, breaks=0) for count in (900, 60))
    made = make_personal_model(program, shared, own, held, first=first)
    assert (made.choice, made.alone, len(made.scarce)) == ("continued", None, 1)
    changed = {name.split("/")[0] for name in shared if not np.array_equal(shared[name], made.weights[name])}
    assert changed == ({"state", "wear"} if form == "heads" else {"state"})
    x, y = draw_pumps(900, 1, is_hot=True)
    before, after = (program.infer(one, x)[:, :3].argmax(1) for one in (shared, made.weights))
    assert np.mean(before[y["y"] == 0] == 0) < 0.2 < 0.7 < np.mean(after[y["y"] == 0] == 0)
    assert np.mean(after[y["y"] == BROKEN] == BROKEN) > np.mean(before[y["y"] == BROKEN] == BROKEN) - 0.15 > 0.8


def test_a_network_whose_output_layer_is_not_found_stays_shared_if_a_class_is_scarce():
    program, _, shared, draw = train_pumps("no bias")
    for breaks, reason in ((0, "scarce_classes"), (None, None)):
        own, held = (draw(count, is_hot=True, breaks=breaks) for count in (300, 60))
        assert make_personal_model(program, shared, own, held).reason == reason
