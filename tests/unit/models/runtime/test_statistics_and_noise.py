"""Training steps of models with normalisation statistics and random numbers."""

import math

import numpy as np
import pytest

from edgetrain.contracts import ClientSettings, NumberFormat, RoundTerms
from edgetrain.federated import weights
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.runtime.updates import make_update
from tests.helpers.models.networks import BATCH, Exported, exported_of
from tests.helpers.models.training import MOMENTUM, dropped, normalised

pytestmark = pytest.mark.tensorflow

MEAN = "norm/moving_mean"
VARIANCE = "norm/moving_variance"


@pytest.fixture(scope="module")
def network() -> Exported:
    return exported_of("normalised", normalised)


def examples(count):
    rng = np.random.default_rng(1)
    return rng.normal(50, 20, (count, 3)).astype(np.float32), {"y": rng.integers(0, 4, count)}


def train(made, x, y, seed=0, **settings):
    program = TrainingProgram(made.program, made.spec)
    return program.train(
        made.weights, x, y, ClientSettings(**settings), np.random.default_rng(seed), deadline=None
    ).weights


@pytest.mark.parametrize("count", [BATCH, BATCH - 2, 2])
@pytest.mark.parametrize(
    "settings",
    [
        {},
        {"optimizer": "adam"},
        {"clip_norm": 0.01},
        {"proximal_mu": 1.0},
        {"learning_rate": 1e-6},
    ],
)
def test_statistics_depend_only_on_the_examples_and_not_on_changes_to_steps(network, count, settings):
    """A batch smaller than the program's is padded, and the padding does not count."""
    assert network.spec.statistics == (MEAN, VARIANCE)
    x, y = examples(count)
    after = train(network, x, y, **settings)
    np.testing.assert_allclose(after[MEAN], (1 - MOMENTUM) * x.mean(0), rtol=1e-5)
    np.testing.assert_allclose(after[VARIANCE], MOMENTUM + (1 - MOMENTUM) * x.var(0), rtol=1e-5)


def test_parts_of_a_large_batch_count_by_their_examples(network):
    x, y = examples(BATCH + 2)
    after = train(network, x, y, batch_size=len(x), shuffle=False)
    np.testing.assert_allclose(after[MEAN], (1 - MOMENTUM) * x.mean(0), rtol=1e-5)


def test_noise_is_the_clients_own():
    made = exported_of("dropped", dropped)
    assert made.spec.noise == 3 * BATCH
    x, y = examples(BATCH)
    settings = {"shuffle": False, "learning_rate": 1e-3}
    first, again, other = (train(made, x, y, seed, **settings)["logits/kernel"] for seed in (1, 1, 2))
    np.testing.assert_array_equal(first, again)
    assert not np.allclose(first, other, rtol=1e-3)


def test_an_update_from_a_full_batch_has_the_clients_own_noise():
    made = exported_of("dropped", dropped)
    program = TrainingProgram(made.program, made.spec)
    x, y = examples(BATCH)
    settings = ClientSettings(full_batch=True, learning_rate=1e-3)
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
    assignment = Assignment(terms, "c", "0" * 64)
    update = make_update(program, made.weights, x, y, assignment, deadline=math.inf)
    trained = program.train(made.weights, x, y, settings, assignment.draws(), deadline=None).weights
    wanted = trained["logits/kernel"] - made.weights["logits/kernel"]
    np.testing.assert_array_equal(weights.decode(update.body)["logits/kernel"], wanted)


def test_dropout_leaves_out_a_share_and_scales_the_rest():
    made = exported_of("dropped", dropped)
    x, y = examples(BATCH)
    x /= 50
    kept = np.random.default_rng(5).random((BATCH, 3), np.float32) >= 0.25
    seen = x * kept / 0.75
    kernel, bias = made.weights.values()
    shares = np.exp(seen @ kernel + bias)
    shares /= shares.sum(1, keepdims=True)
    wanted = kernel - 1e-3 * seen.T @ (shares - np.eye(4)[y["y"]]) / BATCH
    found = train(made, x, y, 5, shuffle=False, learning_rate=1e-3)["logits/kernel"]
    np.testing.assert_allclose(found, wanted, atol=1e-5)
