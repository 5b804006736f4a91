"""Training steps of models with normalisation statistics and random numbers."""

import numpy as np
import pytest

from edgetrain.contracts import ClientSettings
from edgetrain.models.runtime.training_program import TrainingProgram
from tests.helpers.models.networks import BATCH, Exported, exported_of
from tests.helpers.models.training import MOMENTUM, dropped, normalised

pytestmark = pytest.mark.tensorflow

MEAN, VARIANCE = "norm/moving_mean", "norm/moving_variance"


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
