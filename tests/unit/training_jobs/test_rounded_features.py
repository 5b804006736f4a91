"""A detector whose frozen layers round their output: no image passes them twice, and no result depends on the cache."""

import numpy as np
import pytest

from edgetrain.errors import TaskInvalid
from edgetrain.federated.protocol.features import FEATURES, list_program_features
from edgetrain.models.detection.views import GENTLE, FixedView
from edgetrain.models.runtime.features import SIZE_VARIABLE, Features, images_of
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.base import Examples
from edgetrain.tasks.builtin.detection import answer_layer
from edgetrain.tasks.pretrained.rounding import round_features
from tests.helpers.models.viewed import Tiny, spied
from training_jobs.fitting import fit
from training_jobs.folders import FEATURES_VARIABLE
from training_jobs.hyperparameters import Hyperparameters

pytestmark = pytest.mark.tensorflow

X = np.random.default_rng(0).integers(0, 256, (9, 32, 32, 3), np.uint8)
Y = np.zeros((9, 16, 6), np.float32)
Y[:, 1:, 0] = -1
Y[:, 0] = (0, 0.2, 0.3, 0.6, 0.7, 0)


def build_model(second=round_features):
    from keras import Model, initializers, layers

    image = layers.Input((32, 32, 3))
    kernels = [initializers.RandomNormal(stddev=0.005, seed=seed) for seed in (1, 2)]
    one, other = (layers.Conv2D(8, 4, 4, kernel_initializer=kernel, trainable=False)(image) for kernel in kernels)
    return Model(image, answer_layer(1)(layers.Add()([round_features(one), second(other, "other")])))


class Rounded(Tiny):
    fixed_views = (FixedView(), FixedView(GENTLE, mirrored=True))

    def models(self):
        return {"tiny": build_model}


def test_trainings_and_clients_compute_only_new_images_and_learn_the_same_without_a_cache(tmp_path, monkeypatch):
    from edgetrain.tasks.compiler.exporting import export_program
    from edgetrain.tasks.compiler.frozen_prefix import halves_of
    from edgetrain.tasks.compiler.variables import program_weights

    calls = spied(monkeypatch, Features, "_computed")
    lines = []
    monkeypatch.setenv(FEATURES_VARIABLE, str(tmp_path / "cache"))

    def count_computed():
        count = sum(len(rows) for _, _, rows in calls)
        calls.clear()
        return count - 1  # the probe

    def train(first, name):
        settings = Hyperparameters(task="tiny", epochs=8, batch_size=2, patience=0, mirror=True, seed=first)
        data = Examples(X[first:], Y[first:], X[:2], Y[:2])
        return fit(Rounded(), "tiny", data, settings, tmp_path / name, lines.append, validation=(X[2:4], Y[2:4]))

    train(6, "first")
    assert count_computed() == 3 * 2 + 2 + 2
    fitted = train(4, "more")
    assert count_computed() == 2 * 2
    assert {*list_program_features(fitted.spec)} == {"task_format_2", "rounded_features"} <= FEATURES

    halves = halves_of(fitted.model)
    body = export_program(halves.head, fitted.spec, front=halves.front)
    answers = TrainingProgram(body, fitted.spec, cache=tmp_path / "cache").infer(program_weights(fitted.model), X)
    assert count_computed() == 0
    assert np.abs(answers - fitted.model(X)).mean() < 1e-4

    monkeypatch.delenv(FEATURES_VARIABLE)
    monkeypatch.setenv(SIZE_VARIABLE, "0")
    assert train(4, "uncached").history == fitted.history
    assert sum("computed more than once" in line for line in lines) == 1


def test_a_mirrored_view_is_the_flipped_copy_unless_mirroring_is_off():
    from training_jobs.batches import add_fixed_views

    x, _, starts = add_fixed_views(X, Y, 1, mirror=True, wanted=Rounded.fixed_views)
    np.testing.assert_array_equal(images_of(x, starts), [X[0], x[9, :, ::-1]])
    assert add_fixed_views(X, Y, 1, mirror=False, wanted=Rounded.fixed_views)[2].tolist() == [0, 9]


def test_rounding_clips_and_lets_gradients_pass():
    import tensorflow as tf

    x = tf.constant([[-9.0, 0.1, 9.0]])
    with tf.GradientTape() as tape:
        tape.watch(x)
        rounded = round_features(x)
    np.testing.assert_array_equal([rounded, tape.gradient(rounded, x)], [[[-8, 0.125, 127 / 16]], [[0, 1, 0]]])


def test_a_model_that_rounds_only_some_features_is_refused():
    from edgetrain.tasks.compiler.frozen_prefix import halves_of

    with pytest.raises(TaskInvalid, match=r"not those of shape \[8, 8, 8\]"):
        halves_of(build_model(lambda x, _: x))
