"""DP-SGD at a client: its batches, the clipping of each example's gradient, and the noise."""

import math
import secrets

import numpy as np
import pytest
import tensorflow as tf
from keras import Input, Sequential, layers
from pydantic import ValidationError
from scipy import stats

from edgetrain.contracts import ClientSettings, ExamplePrivacy, NumberFormat, RoundTerms, TensorSpec
from edgetrain.errors import DataInvalid
from edgetrain.federated import weights
from edgetrain.federated.auxiliary_tensors import make_first_global_model
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.models.runtime import private_steps
from edgetrain.models.runtime.private_steps import NoisyGradients, poisson_batches
from edgetrain.models.runtime.steps import DeclaredSize
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.runtime.updates import make_update
from edgetrain.tasks.compiler import exporting
from edgetrain.tasks.compiler.variables import program_weights
from tests.helpers.models.networks import described, exported_of
from tests.helpers.models.training import dropped, normalised

pytestmark = pytest.mark.tensorflow


def private(clip_norm=1.0, noise=1.0, rate=1.0, **settings) -> ClientSettings:
    privacy = ExamplePrivacy(clip_norm=clip_norm, noise_multiplier=noise, sampling_rate=rate)
    return ClientSettings(**{"steps": 1, "learning_rate": 1.0, **settings}, example_privacy=privacy)


def flat(tensors) -> np.ndarray:
    return np.concatenate([np.ravel(tensor) for tensor in tensors]).astype(np.float64)


def step_of(program, base, x, y, settings, rows=None) -> np.ndarray:
    """Return what the training subtracts from the weights. `rows` replace the random batches by one step."""
    if rows is None:
        outcome = program.train(base, x, y, settings, np.random.default_rng(0), deadline=None)
    else:
        outcome = program.train_on(base, x, y, settings, [(np.array(rows, np.int64), settings.learning_rate)])
    return flat(base.values()) - flat(outcome.weights[name] for name in base)


@pytest.fixture
def no_noise(monkeypatch):
    monkeypatch.setattr(private_steps.SecretNoise, "fill", lambda _, out, threads: out.fill(0))


@pytest.fixture
def fixed_secrets(monkeypatch):
    """Make a statistical test give the same result each time."""
    monkeypatch.setattr(secrets, "token_bytes", np.random.default_rng(3).bytes)


@pytest.mark.usefixtures("no_noise")
@pytest.mark.parametrize("engine", ["native", "litert"])
def test_a_step_is_the_sum_of_tensorflows_clipped_gradients_over_the_expected_batch(network, examples, engine):
    x, y = examples(100)
    rows = list(range(5, 75))
    gradients = []
    for row in rows:
        with tf.GradientTape() as tape:
            logits = network.model(x[row : row + 1])
            loss = tf.nn.sparse_softmax_cross_entropy_with_logits(y["y"][row : row + 1], logits)
        gradients.append(flat(tape.gradient(loss, network.model.trainable_variables)))
    norms = np.linalg.norm(gradients, axis=1)
    clip_norm = float(np.median(norms))
    wanted = (np.array(gradients) / np.maximum(1, norms / clip_norm)[:, None]).sum(0) / (0.5 * 100)
    program = TrainingProgram(network.program, network.spec, engine)
    step = step_of(program, network.weights, x, y, private(clip_norm, rate=0.5, learning_rate=0.7), rows)
    np.testing.assert_allclose(step, 0.7 * wanted, atol=1e-6)


@pytest.mark.usefixtures("no_noise")
@pytest.mark.parametrize("engine", ["native", "litert"])
@pytest.mark.parametrize(("value", "moved"), [(1e6, 0.5), (math.nan, 0), (math.inf, 0)])
def test_an_extreme_example_moves_the_sum_by_at_most_the_clip_norm_and_causes_no_error(engine, value, moved):
    made = exported_of("linear", linear)
    program = TrainingProgram(made.program, made.spec, engine)
    x = np.ones((4, 3), np.float32)
    x[1] = value
    y = {"y": np.full(4, program.infer(made.weights, np.full((1, 3), 1e6, np.float32)).argmin())}
    with_it, without = (step_of(program, made.weights, x, y, private(0.5), rows) for rows in ([0, 1, 2], [0, 2]))
    assert 4 * np.linalg.norm(with_it - without) == pytest.approx(moved, abs=1e-5)


@pytest.mark.usefixtures("no_noise")
@pytest.mark.parametrize("engine", ["native", "litert"])
def test_an_examples_padding_does_not_change_the_gradients_of_others(engine):
    model = Sequential([Input((4,)), layers.Embedding(5, 3, mask_zero=True), layers.Dense(4)])
    changes = {"y": (TensorSpec(name="y", shape=(4,)),), "masked": True, "weighted": True}
    spec = exporting.with_layers_of(model, described(model, "padded").model_copy(update=changes))
    assert spec.plan
    program = TrainingProgram(exporting.export_program(model, spec), spec, engine)
    base = program_weights(model)
    x = np.float32([[1, 2, 3, 4], [3, 0, 0, 0]])
    y = {"y": np.int32([[0, 1, 2, 3], [1, 0, 0, 0]])}
    both, *each = (step_of(program, base, x, y, private(10), rows) for rows in ([0, 1], [0], [1], []))
    np.testing.assert_allclose(both, sum(each), atol=1e-7)
    assert np.abs(both).max() > 0.01


def linear():
    return Sequential([Input((3,)), layers.Dense(4, name="logits")])


@pytest.mark.usefixtures("no_noise")
@pytest.mark.parametrize(
    "settings",
    [{}, {"optimizer": "adam"}, {"momentum": 0.9, "weight_decay": 0.1}, {"proximal_mu": 1.0, "clip_norm": 0.1}],
)
def test_without_clipping_and_noise_every_optimizer_trains_as_usual(network, program, examples, settings):
    x, y = examples(9)
    settings = {"steps": 3, "learning_rate": 0.01, **settings}
    usual = step_of(program, network.weights, x, y, ClientSettings(batch_size=9, **settings))
    privacy = private(100).example_privacy
    step = step_of(program, network.weights, x, y, ClientSettings(example_privacy=privacy, **settings))
    assert np.linalg.norm(step - usual) < 0.01 * np.linalg.norm(usual)


@pytest.mark.usefixtures("fixed_secrets")
@pytest.mark.parametrize("size", [700, 20_000])
def test_each_step_has_new_gaussian_noise_also_with_an_empty_batch(size):
    privacy = ExamplePrivacy(clip_norm=0.5, noise_multiplier=3, sampling_rate=0.1)
    noisy = NoisyGradients(privacy, [TensorSpec(name="w", shape=(size,))], examples=200)
    steps = np.array([noisy.of(0, pytest.fail, 1.0)[0] for _ in range(60_000 // size)])
    assert stats.kstest(steps.ravel(), stats.norm(0, 0.5 * 3 / 20).cdf).pvalue > 0.01
    assert np.abs(np.corrcoef(steps) - np.eye(len(steps))).max() < 5 / math.sqrt(size)


@pytest.mark.usefixtures("no_noise")
def test_a_declared_size_divides_the_sum_in_place_of_the_true_one(network, program, examples):
    x, y = examples(9)
    declared = DeclaredSize.model_construct(**dict(private()), examples=18)
    true, half = (step_of(program, network.weights, x, y, settings) for settings in (private(), declared))
    assert np.linalg.norm(true - 2 * half) < 1e-4 * np.linalg.norm(true)


@pytest.mark.usefixtures("fixed_secrets")
def test_examples_are_drawn_independently():
    drawn = np.zeros((4000, 50), bool)
    for step, rows in enumerate(poisson_batches(50, 0.04, 4000)):
        drawn[step, rows] = True
    sizes = np.bincount(np.minimum(drawn.sum(1), 6))
    wanted = [*stats.binom.pmf(range(6), 50, 0.04), stats.binom.sf(5, 50, 0.04)]
    assert stats.chisquare(sizes, 4000 * np.array(wanted)).pvalue > 0.01
    assert stats.chisquare(drawn.sum(0)).pvalue > 0.01
    assert [rows.tolist() for rows in poisson_batches(3, 1.0, 2)] == [[0, 1, 2]] * 2


def test_the_seed_does_not_determine_the_noise(network, program, examples):
    first, second = (step_of(program, network.weights, *examples(3), private()) for _ in range(2))
    assert np.std(first - second) == pytest.approx(math.sqrt(2) / 3, rel=0.3)


@pytest.mark.usefixtures("no_noise")
@pytest.mark.parametrize(("build", "rate"), [(linear, 0.5), (dropped, 1.0)])
def test_the_seed_determines_neither_batches_nor_dropout(build, rate):
    made = exported_of(build.__name__, build)
    rng = np.random.default_rng(0)
    x = rng.standard_normal((60, 3), np.float32)
    y = {"y": rng.integers(0, 4, 60)}
    program = TrainingProgram(made.program, made.spec)
    first, second = (step_of(program, made.weights, x, y, private(rate=rate)) for _ in range(2))
    assert not np.array_equal(first, second)


@pytest.mark.parametrize("shared_moments", [False, True])
def test_an_update_has_no_loss(network, program, examples, shared_moments):
    settings = private(rate=0.3, steps=4, optimizer="adam", learning_rate=0.01, shared_moments=shared_moments)
    form = NumberFormat(cohort_size=2, max_abs_delta=8, max_examples=100, fraction_bits=30)
    terms = RoundTerms(
        run_id="r",
        round=2,
        task="t",
        settings=settings,
        number_format=form,
        max_examples=100,
        max_update_norm=None,
        seed=0,
    )
    base = network.weights
    if shared_moments:
        base = weights.decode(make_first_global_model(weights.encode(base), network.spec.exchanged(settings)))
    update = make_update(program, base, *examples(12), Assignment(terms, "c", "0" * 64), deadline=math.inf)
    assert (update.loss, update.num_examples) == (None, 12)
    assert all(tensor.any() for tensor in weights.decode(update.body).values())


def test_a_client_refuses_what_the_noise_cannot_cover():
    x = np.ones((4, 3), np.float32)
    y = {"y": np.zeros(4, np.int32)}
    made = exported_of("normalised", normalised)
    with pytest.raises(DataInvalid, match="norm/moving_mean is computed from whole batches: expected LayerNorm"):
        step_of(TrainingProgram(made.program, made.spec), made.weights, x, y, private())
    made = exported_of("linear", linear)
    program = TrainingProgram(made.program, made.spec.model_copy(update={"class_weight": "balanced"}))
    with pytest.raises(DataInvalid, match="with class_weight 'balanced' one label changes"):
        step_of(program, made.weights, x, y, private())
    with pytest.raises(DataInvalid, match="expected a number of steps"):
        step_of(TrainingProgram(made.program, made.spec), made.weights, x, y, private().changed({"epochs": 2}))


@pytest.mark.parametrize("settings", [{"steps": None}, {"full_batch": True}])
def test_settings_must_determine_the_privacy_loss(settings):
    with pytest.raises(ValidationError, match="expected a number of steps, and no full_batch"):
        private(**settings)
