"""The clients' optimisers and their settings, beside Keras's."""

import keras
import numpy as np
import pytest
from keras import optimizers

from edgetrain import keys
from edgetrain.contracts import ClientOverrides, ClientSettings
from edgetrain.errors import TaskInvalid
from edgetrain.federated.weights import decode
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.compile_settings.optimizers import client_settings
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.export.keras_files import keras_model

pytestmark = pytest.mark.tensorflow


@pytest.mark.parametrize(
    ("kind", "settings"),
    [
        (optimizers.SGD, {"weight_decay": 0.5}),
        (optimizers.SGD, {"momentum": 0.9}),
        (optimizers.SGD, {"momentum": 0.8, "nesterov": True, "weight_decay": 0.1, "global_clipnorm": 0.1}),
        (optimizers.Adam, {"beta_1": 0.5, "beta_2": 0.9, "epsilon": 1e-3}),
        (optimizers.AdamW, {"epsilon": 1e-4}),
        (optimizers.AdamW, {"epsilon": 1e-4, "weight_decay": 2.0}),
        (optimizers.RMSprop, {}),
        (optimizers.RMSprop, {"rho": 0.7, "momentum": 0.5}),
    ],
)
def test_a_client_trains_as_fit_does(kind, settings):
    built = load_or_build(Digits(), "mlp")
    rng = np.random.default_rng(0)
    base = decode(built.files[keys.WEIGHTS_FILE])
    x = rng.random((70, *built.spec.x.shape), np.float32)
    y = rng.integers(0, 10, 70)
    model = keras_model(Digits(), built.spec, base)
    model.compile(
        kind(0.01, **settings), keras.losses.SparseCategoricalCrossentropy(from_logits=True), run_eagerly=True
    )
    own = ClientSettings(epochs=2, batch_size=32, shuffle=False, **client_settings(model.optimizer, ()))
    trained = (
        TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec)
        .train(base, x, {"y": y}, own, rng, deadline=None)
        .weights
    )
    for rows in np.split(np.arange(70), [32, 64]) * 2:
        model.train_on_batch(x[rows], y[rows])
    for name, wanted in zip(trained, model.get_weights(), strict=True):
        np.testing.assert_allclose(trained[name], wanted, atol=2e-5, err_msg=name)


def _excluding():
    optimizer = optimizers.AdamW()
    optimizer.exclude_from_weight_decay(var_names=["bias"])
    return optimizer


@pytest.mark.parametrize(
    ("make", "named"),
    [
        (optimizers.Nadam, "optimizer Nadam, which clients do not have"),
        (type("Mine", (optimizers.SGD,), {}), "optimizer Mine"),
        (lambda: optimizers.Adam(amsgrad=True), "amsgrad=True"),
        (lambda: optimizers.Adam(clipnorm=1), "clipnorm=1, which clients do not have: expected global_clipnorm"),
        (lambda: optimizers.SGD(use_ema=True), "use_ema=True"),
        (lambda: optimizers.SGD(optimizers.schedules.CosineDecay(0.1, 10)), "a schedule as learning_rate"),
        (_excluding, "exclude_from_weight_decay"),
    ],
)
def test_what_clients_lack_is_refused_by_name(make, named):
    with pytest.raises(TaskInvalid, match=named):
        client_settings(make(), ())


def test_a_run_keeps_the_settings_that_it_leaves_out_unless_they_are_for_another_optimizer():
    task = ClientSettings(momentum=0.9, nesterov=True, weight_decay=0.1)
    assert ClientOverrides(learning_rate=0.5).over(task).of_optimizer == task.of_optimizer
    adam = ClientOverrides(optimizer="adam").over(task)
    assert (adam.momentum, adam.nesterov, adam.weight_decay, adam.explain_ignored_setting()) == (None, None, 0.1, None)
    assert ClientOverrides(momentum=0).over(task).explain_ignored_setting() is None
    assert "expected the optimizer sgd or rmsprop" in ClientOverrides(momentum=0.5).over(adam).explain_ignored_setting()
    assert "expected a momentum" in ClientSettings(nesterov=True).explain_ignored_setting()


def test_a_training_does_not_depend_on_the_programs_earlier_ones(network, examples):
    base = network.weights
    x, y = examples(20)
    adam = ClientSettings(optimizer="adam", learning_rate=0.01, batch_size=8)
    used = TrainingProgram(network.program, network.spec)
    for settings in (adam, adam, adam.changed({"beta_1": 0.5}), adam.changed({"optimizer": "rmsprop"})):
        first, second = (
            program.train(base, x, y, settings, np.random.default_rng(0), deadline=None).weights
            for program in (used, TrainingProgram(network.program, network.spec))
        )
        assert all(np.array_equal(first[name], second[name]) for name in base)


def test_the_earlier_names_of_the_settings_give_the_same_answers():
    settings = ClientSettings(optimizer="adam", shared_moments=True).model_copy(update={"momentum": 0.5})
    assert settings.further == settings.auxiliary_groups != {}
    assert settings.unusable == settings.explain_ignored_setting() is not None
    private = settings.model_copy(update={"example_privacy": object()})
    assert private.without_steps == private.explain_missing_steps() is not None
