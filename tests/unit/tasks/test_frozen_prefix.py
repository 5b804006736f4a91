"""Models are split after their frozen layers, and the two parts together equal the original."""

import numpy as np
import pytest
import tensorflow as tf
from keras import Input, Model, Sequential, layers

from edgetrain import keys
from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.federated import weights
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.compiler.exporting import seeded
from edgetrain.tasks.compiler.frozen_prefix import frozen_numbers, halves_of
from edgetrain.tasks.compiler.preparing import prepared
from edgetrain.tasks.compiler.variables import program_variables
from edgetrain.tasks.files.starter import OwnTask

pytestmark = pytest.mark.tensorflow

SHAPE = (6, 5, 2)
CLASSES = 3


def frozen(model):
    model.trainable = False
    return model


def backbone():
    return Sequential([Input(SHAPE), layers.Conv2D(4, 3, strides=2), layers.BatchNormalization(), layers.ReLU()])


def with_frozen_backbone():
    """Return a typical user's model: a frozen pretrained model with a new head."""
    return Sequential(
        [
            Input(SHAPE),
            layers.Rescaling(0.5),
            frozen(backbone()),
            layers.GlobalAveragePooling2D(),
            layers.Dense(CLASSES),
        ]
    )


def classifier_within():
    """Return a complete classifier with a frozen backbone, called on an input of another shape."""
    x = Input((None, None, 2))
    features = frozen(Sequential([Input((None, None, 2)), layers.Conv2D(4, 3)]))(x)
    inner = Model(x, layers.Dense(CLASSES)(layers.Dense(5)(layers.GlobalMaxPooling2D()(features))))
    given = Input(SHAPE)
    return Model(given, inner(given))


def cut_within_a_block():
    """Return a model in which two tensors cross the split: a branch, and the other operand of a sum."""
    x = Input(SHAPE)
    a = layers.Conv2D(3, 1, trainable=False)(x)
    b = layers.Conv2D(3, 3, padding="same", trainable=False)(a)
    joined = layers.Add()([layers.Conv2D(3, 1)(b), a])
    return Model(x, layers.Dense(CLASSES)(layers.Flatten()(joined)))


def with_random_layer():
    """Return a model whose head begins with a dropout."""
    return Sequential(
        [
            Input(SHAPE),
            layers.Conv2D(2, 3, trainable=False),
            layers.Dropout(0.5),
            layers.Conv2D(2, 3, trainable=False),
            layers.Flatten(),
            layers.Dense(CLASSES),
        ]
    )


@pytest.mark.parametrize(
    ("build", "features"),
    [
        (with_frozen_backbone, (4,)),
        (classifier_within, (4,)),
        (cut_within_a_block, (180,)),
        (with_random_layer, (4, 3, 2)),
    ],
)
def test_both_halves_are_the_whole(build, features):
    model = seeded(build, 3)
    halves = halves_of(model)
    assert halves.features.shape == features
    x = np.random.default_rng(1).random((4, *SHAPE), np.float32)
    np.testing.assert_allclose(halves.head(halves.front(x)), model(x), rtol=1e-5, atol=1e-6)
    own = program_variables(halves.head)
    whole = program_variables(model)
    assert [(name, id(variable)) for name, variable in own.items()] == [(n, id(v)) for n, v in whole.items()]


@pytest.mark.parametrize("is_frozen", [True, False], ids=["frozen", "partly frozen"])
def test_the_halves_keep_the_mode_with_which_a_base_is_called(is_frozen):
    base = Sequential([Input((4,)), layers.Dense(5, trainable=False), layers.BatchNormalization(), layers.Dense(6)])
    given = Input((4,))
    features = (frozen(base) if is_frozen else base)(given, training=False)
    model = Model(given, layers.Dense(CLASSES)(layers.BatchNormalization()(features)))
    halves = halves_of(model)
    x = np.random.default_rng(1).random((8, 4), np.float32)
    for training in (True, False):
        ours = halves.head(halves.front(x), training=training)
        np.testing.assert_allclose(ours, model(x, training=training), rtol=1e-5, atol=1e-6)


class OwnNoise(layers.Layer):
    """A user's layer that does not declare its randomness."""

    def call(self, x, training=False):
        return x + 1.0 if training else x


@pytest.mark.parametrize(
    "members",
    [
        [layers.Rescaling(0.5), layers.Flatten(), layers.Dense(CLASSES)],
        [layers.Conv2D(60, 3, trainable=False), layers.Flatten(), layers.Dense(CLASSES)],
        [layers.Conv2D(2, 3, trainable=False), OwnNoise(), layers.Flatten(), layers.Dense(CLASSES)],
    ],
    ids=["nothing is frozen", "the features are too large", "not repeatable"],
)
def test_other_models_stay_whole(members):
    assert halves_of(Sequential([Input(SHAPE), *members])) is None


def test_numbers_that_stay_are_counted():
    assert frozen_numbers(with_frozen_backbone()) == 3 * 3 * 2 * 4 + 4 + 4 * 4
    assert frozen_numbers(Sequential([Input(SHAPE), layers.BatchNormalization(), layers.Dense(CLASSES)])) == 0


class FineTuned(OwnTask):
    name = "fine-tuned"
    x = TensorSpec(name="x", shape=SHAPE)
    labels = ("a", "b", "c")
    client = ClientSettings(epochs=3, batch_size=4, learning_rate=0.1)

    def models(self):
        return {"head": with_frozen_backbone}


@pytest.fixture(scope="module")
def built():
    return build_program(FineTuned())


def test_the_check_computes_no_gradients_of_frozen_layers():
    passes = []

    @tf.custom_gradient
    def counted(x):
        return tf.identity(x), lambda gradient: passes.append(1) or gradient

    def build():
        front = frozen(Sequential([Input(SHAPE), layers.Flatten(), layers.Dense(4)]))
        return Sequential([Input(SHAPE), front, layers.Lambda(counted, output_shape=(4,)), layers.Dense(CLASSES)])

    with prepared(FineTuned().changed(models=lambda _: {"head": build}), "head") as model:
        passes.clear()
        step = model.reference.step(np.ones((2, *SHAPE), np.float32), np.arange(2), None)
        assert passes == []
        assert all(decrease.any() for decrease in step.decreases.values())
        assert all(variable.value.trainable for variable in model.from_builder.weights)


def test_a_program_has_frozen_layers_as_constants(built):
    assert [weight.name for weight in built.spec.weights] == ["dense/kernel", "dense/bias"]
    assert (built.spec.seen.shape, built.spec.constants, built.spec.parameters) == ((4,), 92, 15)
    assert len(weights.decode(built.files[keys.WEIGHTS_FILE])) == 2
    assert keys.TEMPLATE_FILE in built.files


def test_features_are_computed_once_for_all_epochs_and_rounds(built, monkeypatch):
    program = TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec)
    base = weights.decode(built.files[keys.WEIGHTS_FILE])
    rng = np.random.default_rng(2)
    y = {"y": np.arange(9) % CLASSES}
    x = rng.random((9, *SHAPE), np.float32) + y["y"].astype(np.float32).reshape(-1, 1, 1, 1)
    computed = []
    compute = program._features._computed
    monkeypatch.setattr(program._features, "_computed", lambda x, rows: computed.extend(rows) or compute(x, rows))
    first = program.train(base, x, y, built.spec.client, np.random.default_rng(0), deadline=None)
    again = program.train(base, x, y, built.spec.client, np.random.default_rng(0), deadline=None)
    assert first.steps == 9
    assert program.loss(first.weights, x, y) < program.loss(base, x, y)
    for name, array in first.weights.items():
        np.testing.assert_array_equal(array, again.weights[name])
    assert sorted(computed) == list(range(9))
    program.infer(base, x + 1)
    assert len(computed) == 2 * 9


def test_a_deadline_may_come_before_the_features(built):
    program = TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec)
    base = weights.decode(built.files[keys.WEIGHTS_FILE])
    x = np.zeros((9, *SHAPE), np.float32)
    y = {"y": np.arange(9) % CLASSES}
    outcome = program.train(base, x, y, built.spec.client, np.random.default_rng(0), deadline=5.0, clock=lambda: 5.0)
    assert (outcome.stopped, outcome.steps, outcome.loss) == (True, 0, None)
