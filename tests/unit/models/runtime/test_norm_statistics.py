"""Compute moving means and variances from examples, without training."""

import numpy as np
import pytest
from keras import Input, Sequential, layers

from edgetrain.errors import InvalidRunInput
from edgetrain.models.runtime.norm_statistics import with_statistics_of
from edgetrain.models.runtime.training_program import TrainingProgram
from tests.helpers.models.networks import BATCH, exported_of

pytestmark = pytest.mark.tensorflow

FIRST = ("first/moving_mean", "first/moving_variance")
SECOND = ("second/moving_mean", "second/moving_variance")


def deep():
    members = [
        layers.BatchNormalization(momentum=0.9, name="first"),
        layers.Dense(5, activation="relu", name="hidden"),
        layers.BatchNormalization(momentum=0.999, name="second"),
        layers.Dense(4, name="logits"),
    ]
    return Sequential([Input((3,)), *members])


@pytest.fixture(scope="module")
def made():
    return exported_of("deep", deep)


@pytest.fixture(scope="module")
def program(made):
    return TrainingProgram(made.program, made.spec)


def examples(count):
    """Return columns with the magnitudes of an age, an income and a fraction."""
    rng = np.random.default_rng(1)
    x = rng.normal((40, 30_000, 0.5), (10, 9_000, 0.01), (count, 3)).astype(np.float32)
    return x, {"y": rng.integers(0, 4, count)}


@pytest.mark.parametrize("count", [2, BATCH, 5 * BATCH])
def test_they_are_the_means_over_batches(made, program, count):
    """This includes a second layer, which receives batches normalised by their own statistics."""
    x, y = examples(count)
    found = with_statistics_of(program, made.weights, x, y)
    batches = x[np.random.default_rng(0).permutation(count)].astype(np.float64).reshape(-1, min(count, BATCH), 3)
    means = batches.mean(1)
    variances = batches.var(1)
    np.testing.assert_allclose(found[FIRST[0]], means.mean(0), rtol=1e-5)
    np.testing.assert_allclose(found[FIRST[1]], variances.mean(0), rtol=1e-3)
    seen = (batches - means[:, None]) / np.sqrt(variances[:, None] + 1e-3)
    hidden = np.maximum(seen @ found["hidden/kernel"] + found["hidden/bias"], 0)
    np.testing.assert_allclose(found[SECOND[0]], hidden.mean((0, 1)), rtol=1e-3, atol=1e-4)
    np.testing.assert_allclose(found[SECOND[1]], hidden.var(1).mean(0), rtol=1e-3, atol=1e-4)


def test_they_do_not_depend_on_the_models_previous_ones(made, program):
    x, y = examples(2 * BATCH)
    found = with_statistics_of(program, made.weights, x, y)
    others = {name: value + 7 if name in made.spec.statistics else value for name, value in made.weights.items()}
    again = with_statistics_of(program, others, x, y)
    assert found.keys() == made.weights.keys()
    for name, value in found.items():
        np.testing.assert_array_equal(again[name], value)
        assert np.array_equal(value, made.weights[name]) == (name not in made.spec.statistics)


class Largest(layers.Layer):
    """Records the largest number that it receives."""

    def build(self, shape):
        self.most = self.add_weight(name="most", shape=(shape[-1],), trainable=False)

    def call(self, x, training=False):
        from keras import ops

        if training:
            self.most.assign(ops.maximum(self.most, ops.max(x, axis=0)))
        return x


def test_a_model_that_collects_something_else_is_refused():
    made = exported_of("largest", lambda: Sequential([Input((3,)), Largest(name="top"), layers.Dense(4)]))
    with pytest.raises(InvalidRunInput, match="norm_statistics is 'local', and top/most is not a moving mean"):
        with_statistics_of(TrainingProgram(made.program, made.spec), made.weights, *examples(BATCH))
