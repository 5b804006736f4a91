"""Before any training, a Keras model with carried weights answers as the old one does on the classes and
columns that remain.
"""

import keras
import numpy as np
import pandas as pd
import pytest
from keras import layers

from edgetrain.contracts import TaskSpec, TensorSpec
from edgetrain.inputs.tables.table import table_of_frame
from edgetrain.models.warm_start.carry import Carry, plan_carry
from edgetrain.models.warm_start.layers import CannotCarry
from edgetrain.tables import Category, Columns, Date, Number
from edgetrain.tasks.builtin.detection import answer_layer
from edgetrain.tasks.compiler.frozen_prefix import halves_of
from edgetrain.tasks.compiler.planning import plan_of
from edgetrain.tasks.compiler.variables import program_variables, program_weights, statistics_of, weight_specs
from edgetrain.tasks.models import adapt_to_examples
from tests.helpers.fakes.predictors import input_spec_of

pytestmark = pytest.mark.tensorflow
LOSSES = {"classification": "softmax_cross_entropy", "multilabel": "binary_crossentropy"}
LOSSES |= {"regression": "mean_squared_error", "detection": "centres"}
X = np.random.default_rng(1).normal(3, 2, (6, 4)).astype(np.float32)
IMAGES = np.random.default_rng(1).uniform(0, 255, (3, 4, 4, 3)).astype(np.float32)


class Version:
    """A model with random weights, and its `task.json`. With the loss `own` it has no plan."""

    def __init__(self, labels, shape, *members, kind="classification", loss=None, **of_input):
        self.model = keras.Sequential([keras.Input(shape), *members]) if shape else members[0]
        self.variables = program_variables(self.model)
        self.halves = halves_of(self.model)
        rng = np.random.default_rng([*"".join(labels).encode()])
        for name, variable in self.variables.items():
            variable.assign(rng.uniform(0.5 if "variance" in name else -1, 1, variable.shape))
        y = {"classification": (), "detection": (2, 6)}.get(kind, (len(labels),))
        self.spec = TaskSpec(
            task="t",
            title="T",
            model="m",
            program_batch=2,
            client={},
            kind=kind,
            x={"name": "x", "shape": self.model.input_shape[1:]},
            y=[{"name": "y", "shape": y, "dtype": "float32" if y else "int32"}],
            weights=weight_specs(self.model),
            statistics=statistics_of(self.model),
            labels=[*labels],
            loss=loss or LOSSES[kind],
            input_spec=input_spec_of(**of_input),
            features=self.halves and self.halves.features,
        )
        if loss is None:
            plan = plan_of(self.halves.head if self.halves else self.model, self.spec, [*self.variables.values()])
            self.spec = self.spec.model_copy(update={"plan": plan})
        keras.utils.clear_session(free_memory=False)  # the next model gets the same names

    def front(self, x):
        return np.asarray(self.halves.front(x))

    def start_from(self, old):
        carry = plan_carry(old.spec, self.spec, self.halves and (old.front, self.front))
        for name, array in carry.apply(program_weights(old.model), program_weights(self.model)).items():
            self.variables[name].assign(array)
        return carry

    def answer(self, x, labels=None):
        answers = np.asarray(self.model(x))
        return answers if labels is None else answers[..., [*map(self.spec.labels.index, labels)]]


@pytest.fixture(autouse=True)
def _first_names():
    keras.utils.clear_session(free_memory=False)


def assert_same(old, new, x, new_x=None):
    new.start_from(old)
    both = [label for label in old.spec.labels if label in new.spec.labels]
    found = new.answer(x if new_x is None else new_x, both)
    wanted = old.answer(x, both)
    np.testing.assert_allclose(found, wanted, atol=1e-4 * np.abs(wanted).max())


def draw_table_model(rng, kind, widths, gaps):
    """Return a model like those that are generated for tables, and its columns."""

    def some(always, others):
        chosen = [*always, *(one for one in others if rng.random() < 0.5)]
        return [chosen[at] for at in rng.permutation(len(chosen))]

    def scale(mean):
        return rng.normal(mean, 3), rng.uniform(1, 9)

    always = [Number("Heat", *scale(70), gaps=gaps), Category("Line", some("BC", "AD"), gaps=gaps)]
    always += [Date("Day", some(["year", "hour"], ["season"] * gaps * (len(widths) > 2)), *scale(24), gaps=gaps)]
    columns = Columns(*some(always, [Number(name, *scale(5)) for name in "PQ"]))
    labels = some("ab", "cde")
    members = [layers.Normalization(mean=columns.means, variance=columns.variances)]
    members += [*(layers.Dense(width, activation="relu") for width in widths), layers.Dense(len(labels))]
    members += [layers.Rescaling(*scale(100)[::-1])] * (kind == "regression")
    return Version(labels, (columns.width,), *members, kind=kind, table_columns=columns.to_json()), columns


@pytest.mark.parametrize("seed", range(12))
def test_tables_with_any_changes(seed):
    rng = np.random.default_rng(seed)
    kind = [*LOSSES][seed % 3]
    widths = [((), ()), ((5,), (5,)), ((5,), (8, 8)), ((4, 6), (7, 6, 9))][seed % 4]
    old, before = draw_table_model(rng, kind, widths[0], rng.random() < 0.5)
    new, after = draw_table_model(rng, kind, widths[1], True)
    rows = {"Heat": [60, None, 75, 80], "Line": ["B", "C", None, "Z"], "P": X[:4, 0], "Q": X[:4, 1]}
    rows["Day"] = [None, "2024-01-31 12:00", "2025-06-01 08:00", "2021-03-05 01:00"]
    rows |= {column.name: column.mean for column in before.columns if column.name not in after.names}
    table = table_of_frame("rows", pd.DataFrame(rows))

    assert_same(old, new, before.encode(table), after.encode(table))
    if kind == "classification":
        best = old.answer(before.encode(table)).max(1, keepdims=True)
        added = [label for label in new.spec.labels if label not in old.spec.labels]
        assert (new.answer(after.encode(table), added) < best).all()
    assert plan_carry(new.spec, new.spec) == Carry()


@pytest.mark.parametrize("loss", ["own", None])
def test_a_single_logit_becomes_three_classes_and_back(loss):
    two = Version("ab", (4,), layers.Dense(1), loss="own")
    three = Version("cba", (4,), layers.Dense(3), loss=loss)
    back = Version("ba", (4,), layers.Dense(1), loss="own")
    three.start_from(two)
    back.start_from(three)

    np.testing.assert_allclose(np.diff(three.answer(X, "ab")), two.answer(X), atol=1e-5)
    np.testing.assert_allclose(back.answer(X), -two.answer(X), atol=1e-5)


def test_a_detector_keeps_its_boxes_under_another_range_of_pixels():
    def detector(labels, *scaling, padding="valid"):
        body = [layers.Rescaling(*scaling), layers.Conv2D(6, 2, padding=padding, activation="relu")]
        return Version(labels, (4, 4, 3), *body, answer_layer(len(labels)), layers.Rescaling(8.0), kind="detection")

    old = detector("ab", 1 / 255)
    new = detector("bca", 1 / 99, -1)
    prior = program_weights(new.model)["answer/bias"][1]
    assert_same(old, new, IMAGES)
    np.testing.assert_allclose(new.answer(IMAGES)[..., -4:], old.answer(IMAGES)[..., -4:], atol=1e-4)
    np.testing.assert_allclose(new.answer(IMAGES, "c"), 8 * prior)
    with pytest.raises(CannotCarry, match="conv2d/kernel pads them with zeros"):
        detector("ab", 1, -1, padding="same").start_from(detector("ab", 1, padding="same"))


def adapt(data):
    layer = layers.Normalization()
    layer.adapt(np.asarray(data))
    return layer


def test_named_inputs():
    def version(names, joined):
        inputs = {name: keras.Input((1,), name=name) for name in names}
        answer = layers.Dense(2)(layers.Concatenate()([inputs[name] for name in joined]))
        model = adapt_to_examples(keras.Model([*inputs.values()], answer), TensorSpec(name="x", shape=(len(names),)))
        return Version("ab", None, model, input_names=[*names])

    assert_same(version("pqr", "qrp"), version("srqp", "prsq"), X[:, :3], X[:, ::-1])


@pytest.mark.parametrize(
    ("first", "loss"),
    [(adapt, None), (lambda _: layers.BatchNormalization(), None), (lambda _: layers.Identity(), "own")],
)
def test_other_first_layers(first, loss):
    def version(labels, names, x):
        members = first(x), layers.Dense(5, activation="tanh"), layers.Dense(len(labels))
        return Version(labels, x.shape[1:], *members, loss=loss, input_names=[*names])

    assert_same(version("ab", "pqr", X[:4, :3]), version("cba", "srqp", X[:, ::-1]), X[:, :3], X[:, ::-1])


def test_a_frozen_backbone_may_differ_only_in_the_normalisation_of_its_features():
    def version(labels, images, seed=1):
        first = keras.initializers.RandomNormal(stddev=0.003, seed=seed)
        frozen = layers.Conv2D(5, 4, activation="tanh", kernel_initializer=first, trainable=False)
        return Version(labels, (4, 4, 3), frozen, adapt(frozen(images)), layers.Flatten(), layers.Dense(len(labels)))

    old = version("ab", IMAGES)
    assert version("ab", IMAGES).start_from(old) == Carry()
    assert_same(old, version("cab", IMAGES / 2), IMAGES)
    with pytest.raises(CannotCarry, match="frozen layers compute other features"):
        version("ab", IMAGES, seed=2).start_from(old)


@pytest.mark.parametrize(
    ("members", "cause"),
    [
        (lambda n: [layers.Dense(9 - n, activation="relu"), layers.Dense(1)], r"dense/kernel is \[4, 8\] there"),
        (lambda n: [*(layers.Dense(5, activation="tanh") for _ in range(n)), layers.Dense(1)], "another model"),
        (lambda n: [layers.Dense(1, activation="sigmoid"), layers.Rescaling(n)], "last layer is not linear"),
        (lambda n: [layers.Rescaling(1, n), layers.Dense(1, use_bias=False)], "dense/kernel has no bias"),
        (lambda n: [layers.Rescaling(n), layers.Activation("tanh"), layers.Dense(1)], "reads them with activation"),
    ],
)
def test_what_cannot_be_exact_is_refused(members, cause):
    old, new = (Version("y", (4,), *members(n), kind="regression") for n in (1, 2))
    with pytest.raises(CannotCarry, match=cause):
        new.start_from(old)
