"""A user's Keras model trains and measures as in Keras, with everything around its layers, or is refused by name."""

import keras
import numpy as np
import pytest
from keras import Input, Model, Sequential, layers, losses, metrics, ops
from sklearn.utils import compute_class_weight

from edgetrain import keys
from edgetrain.contracts import ClientSettings
from edgetrain.errors import DataFileInvalid, ProgramInvalid, TaskInvalid, UsageError
from edgetrain.federated.templates import fill_template
from edgetrain.federated.weights import decode
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.operating.tasks.settings import list_settings
from edgetrain.tasks.calls import built_model
from edgetrain.tasks.compiler import building, checking
from edgetrain.tasks.compiler.checking import check_program
from edgetrain.tasks.compiler.preparing import prepared
from edgetrain.tasks.files.loading import task_of_model
from tests.helpers.fakes.tasks import edited
from tests.helpers.keras_exports import save_keras, save_onnx

pytestmark = pytest.mark.tensorflow

RNG = np.random.default_rng(0)
#: A batch of 32 is split, and the next one is short.
COUNT = 45
BATCH = 32
X = RNG.normal(size=(COUNT, 4)).astype(np.float32)
CLASSES = RNG.permutation(COUNT) % 5 % 3
SGD = 0.3


def dense(*last, first=()):
    keras.utils.set_random_seed(1)
    return Sequential([Input((4,)), *first, layers.Dense(5, "tanh"), *last])


def compiled(model, loss, **more):
    model.compile(keras.optimizers.SGD(SGD), loss, run_eagerly=True, **more)
    return model


def trained_alike(model, x, y, theirs=None, weights=None, keras_weights=None, **settings):
    """Train with a client and with Keras, check that the weights are equal, and return the client's metrics.

    `theirs` are Keras's data.
    """
    before = model.get_weights()
    built = building.build_program(task_of_model(model, "mine", x.shape[1:], **settings))
    assert all(map(np.array_equal, before, model.get_weights(), strict=True))
    program = TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec)
    own = {"epochs": 1, "batch_size": BATCH, "shuffle": False}
    labels = {"y": y} | ({} if weights is None else {"sample_weight": weights})
    client = built.spec.client.changed(own)
    trained = program.train(decode(built.files[keys.WEIGHTS_FILE]), x, labels, client, RNG, deadline=None).weights
    for rows in (slice(BATCH), slice(BATCH, None)):
        batch = keras.tree.map_structure(lambda array, rows=rows: array[rows], theirs or (x, y))
        model.train_on_batch(*batch, None if keras_weights is None else keras_weights[rows])
    for variable in model.trainable_variables:
        (ours,) = (array for array in trained.values() if array.shape == variable.shape)
        np.testing.assert_allclose(ours, variable, atol=2e-5, err_msg=variable.path)
    return evaluate(program, trained, x, {"y": y})


def test_an_adapted_normalization_and_a_loss_object_with_settings():
    scaling = layers.Normalization()
    x = X * [1, 50, 1e-3, 1] + 100 * np.eye(4)[1]
    hot = np.eye(3)[CLASSES]
    scaling.adapt(x)
    model = dense(layers.Dense(3, "softmax"), first=[scaling])
    compiled(
        model,
        losses.CategoricalCrossentropy(label_smoothing=0.2),
        metrics=["accuracy", metrics.TopKCategoricalAccuracy(2, name="top2")],
    )
    found = trained_alike(model, np.float32(x), CLASSES, (x, hot))
    assert [*found] == ["loss", "accuracy", "top2_share"]
    assert [*found.values()] == pytest.approx(model.evaluate(x, hot, verbose=0), abs=1e-5)


def test_a_wrapped_function_of_keras_keeps_its_arguments():
    top_two = metrics.MeanMetricWrapper(metrics.sparse_top_k_categorical_accuracy, name="best_two", k=2)
    model = compiled(dense(layers.Dense(7, "softmax")), "sparse_categorical_crossentropy", metrics=[top_two])
    y = np.arange(COUNT) % 7
    found = trained_alike(model, X, y)
    assert [*found.values()] == pytest.approx(model.evaluate(X, y, verbose=0), abs=1e-5)


def test_class_weights_times_the_weights_of_examples():
    model = compiled(dense(layers.Dense(3)), losses.SparseCategoricalCrossentropy(True))
    weights = RNG.integers(0, 4, COUNT) / 100
    balanced = compute_class_weight("balanced", classes=np.arange(3), y=CLASSES)[CLASSES]
    trained_alike(model, X, CLASSES, weights=weights, keras_weights=weights * balanced, class_weight="balanced")


def test_class_weights_by_name_and_the_metrics_of_rare_classes():
    y = (CLASSES == 2).astype(int)
    wanted = ["recall", metrics.AUC(curve="PR", num_thresholds=9999), metrics.FalseNegatives()]
    model = compiled(dense(layers.Dense(1, "sigmoid")), "binary_crossentropy", metrics=wanted)
    found = trained_alike(model, X, y, keras_weights=1 + 3.0 * y, labels=("usual", "fraud"), class_weight={"fraud": 4})
    loss, recall, _, missed = model.evaluate(X, y, verbose=0)
    assert [*found] == ["loss", "recall", "pr_auc", "false_negatives"]
    assert (found["loss"], found["recall"], found["false_negatives"]) == pytest.approx((loss, recall, missed))


def test_padding_counts_neither_in_the_loss_nor_in_metrics_also_behind_frozen_layers():
    real = np.arange(6) < RNG.integers(1, 7, (COUNT, 1))
    x = np.float32(RNG.integers(1, 9, (COUNT, 6)) * real)
    y = RNG.integers(0, 3, (COUNT, 6))
    model = Sequential([Input((6,)), layers.Embedding(9, 2, mask_zero=True, trainable=False), layers.Dense(3)])
    found = trained_alike(compiled(model, losses.SparseCategoricalCrossentropy(True), metrics=["accuracy"]), x, y)
    assert [*found.values()] == pytest.approx(model.evaluate(x, y, batch_size=COUNT, verbose=0), abs=1e-5)


def test_a_backward_layer_skips_padding_and_a_softmax_for_each_step_is_found():
    x = np.float32(RNG.normal(size=(COUNT, 3, 2)) * (np.arange(3) < RNG.integers(1, 4, (COUNT, 1)))[..., None])
    backward = layers.SimpleRNN(5, go_backwards=True, return_sequences=True)
    model = Sequential([Input((3, 2)), layers.Masking(), backward, layers.TimeDistributed(layers.Dense(4, "softmax"))])
    trained_alike(compiled(model, "sparse_categorical_crossentropy"), x, RNG.integers(0, 4, (COUNT, 3)))


def test_a_functional_model_that_averages_over_a_mask():
    x = np.float32(RNG.integers(1, 9, (COUNT, 4)) * (np.arange(4) < RNG.integers(1, 5, (COUNT, 1))))
    ids = Input((4,))
    mean = layers.GlobalAveragePooling1D()(layers.Embedding(9, 2, mask_zero=True)(ids))
    trained_alike(compiled(Model(ids, layers.Dense(3)(mean)), losses.SparseCategoricalCrossentropy(True)), x, CLASSES)


def test_named_inputs_in_their_order_and_a_weighted_loss_for_each_output():
    inputs = {"weight": Input((3,), name="weight"), "age": Input((1,), name="age")}
    joined = layers.Concatenate()([inputs["weight"], inputs["age"]])
    model = Model(
        inputs,
        {"price": layers.Dense(2, name="price")(joined), "late": layers.Dense(1, "sigmoid", name="late")(joined)},
    )

    def pinball(truth, answers):
        return ops.mean(ops.maximum(0.9 * (truth - answers), 0.1 * (answers - truth)))

    compiled(
        model,
        {"price": pinball, "late": "binary_crossentropy"},
        loss_weights={"price": 0.3, "late": 2.0},
        metrics={"price": "mae"},
    )
    y = np.float32(np.column_stack([CLASSES > 0, X[:, :2] + 1]))
    theirs = {"weight": X[:, :3], "age": X[:, 3:]}, {"late": y[:, :1], "price": y[:, 1:]}
    found = trained_alike(model, X, y, theirs)
    wanted = model.evaluate(*theirs, batch_size=COUNT, verbose=0, return_dict=True)
    is_right = (model.predict_on_batch(theirs[0])["late"] > 0.5) == y[:, :1]
    expected = {"price_mean_absolute_error": wanted["price_mae"], "late_accuracy_share": is_right.mean()}
    assert found == pytest.approx({"loss": wanted["loss"], "total_loss": wanted["loss"], **expected}, abs=1e-5)


class Penalised(layers.Layer):
    def __init__(self, how="mean", **more):
        super().__init__(**more)
        self.how = how

    def call(self, values):
        self.add_loss(0.1 * getattr(ops, self.how)(ops.square(values)))
        return values


class Subclassed(Model):
    """It has no input shape, and a `train_step` that changes nothing."""

    def __init__(self, **more):
        super().__init__(**more)
        self.hidden = layers.Dense(5)
        self.penalty = Penalised()
        self.answer = layers.Dense(1)

    def call(self, x):
        return self.answer(self.penalty(self.hidden(x)))

    def train_step(self, data):
        x, y = data[:2]
        return super().train_step((x, y))


def test_functions_of_the_users_own_in_layers():
    model = dense(
        layers.Lambda(lambda values: ops.square(values)), layers.Dense(1, lambda values: 2 * ops.tanh(values))
    )
    trained_alike(compiled(model, losses.Huber(0.5)), X, X[:, :1])


def test_a_subclass_with_an_added_mean():
    model = compiled(Subclassed(), "mse")
    model(X)
    trained_alike(model, X, X[:, :1])


class Weighting(Model):
    def train_step(self, data):
        x, y = data
        return super().train_step((x, y, 1 + y))


class Doubling(Model):
    def compute_loss(self, x=None, y=None, y_pred=None, sample_weight=None, training=True):
        return 2 * super().compute_loss(x, y, y_pred, sample_weight, training)


class Forgetful(layers.Dense):
    """Its factor is not in its config."""

    factor = 1.0

    def call(self, values):
        return self.factor * super().call(values)


def _of_class(kind):
    example = Input((4,))
    return kind(example, layers.Dense(2)(example))


def _forgetful():
    model = dense(Forgetful(3), layers.Dense(2))
    model.layers[1].factor = 2.0
    return model


@pytest.mark.parametrize(
    ("make", "named"),
    [
        (lambda: _of_class(Weighting), "class Weighting has its own train_step"),
        (lambda: _of_class(Doubling), "class Doubling has its own compute_loss"),
        (_forgetful, "a copy of the model gives other results"),
        (lambda: dense(Penalised("std"), layers.Dense(2)), r"\(Penalised\), calls add_loss"),
        (
            lambda: compiled(dense(layers.Dense(1)), lambda y, z: ops.sqrt(ops.mean(ops.square(y - z)))),
            "the loss that the model is compiled",
        ),
        (lambda: compiled(dense(layers.Dense(1)), losses.Huber(reduction="sum")), "Huber has reduction='sum'"),
        (
            lambda: compiled(dense(layers.Dense(1, "sigmoid")), "bce", metrics=[metrics.Recall(0.1)]),
            r"Recall\(thresholds=0.1\), and all metrics count the same predictions",
        ),
        (lambda: compiled(dense(layers.Dense(2)), lambda y, z: y - z), "expected kind ="),
    ],
)
def test_what_would_differ_is_refused_by_name(make, named):
    with pytest.raises(TaskInvalid, match=named):
        building.build_program(task_of_model(make(), "mine"))


def test_a_slightly_wrong_gradient_is_caught_in_a_network_with_batch_normalization(monkeypatch):
    task = task_of_model(
        dense(layers.BatchNormalization(), layers.ReLU(), layers.Dropout(0.3), Penalised("sum"), layers.Dense(3)),
        "mine",
    )
    built = building.build_program(task)
    train_on = TrainingProgram.train_on

    def too_far(self, base, *arguments, **more):
        outcome = train_on(self, base, *arguments, **more)
        name = built.spec.weights[0].name
        outcome.weights[name] += 0.01 * (outcome.weights[name] - base[name])
        return outcome

    monkeypatch.setattr(TrainingProgram, "train_on", too_far)
    with prepared(task, "model") as model, pytest.raises(ProgramInvalid, match="/kernel differs from Keras's result"):
        check_program(built.files[keys.PROGRAM_FILE], built.spec, model.reference)


def test_a_setting_that_is_left_out_keeps_its_value_and_each_has_its_origin():
    model = dense(layers.Dense(2, "softmax"))
    model.compile(keras.optimizers.SGD(1e-5, momentum=0.9), "sparse_categorical_crossentropy")
    shown = {
        one.name: (one.value, one.origin)
        for one in list_settings(task_of_model(model, "mine", client=ClientSettings(epochs=10)))
    }
    assert [
        shown[name] for name in ("epochs", "batch_size", "optimizer", "learning_rate", "momentum", "loss", "metrics")
    ] == [
        *(("10", "the task"), ("20", "default"), ("sgd", "compile"), ("1e-05", "compile"), ("0.9", "compile")),
        *(("softmax_cross_entropy", "compile"), ("accuracy", "default")),
    ]
    for rate, optimizer in ((0.001, "adam"), (0.01, "adam"), (0.2, "sgd")):
        plain = task_of_model(dense(layers.Dense(2)), "mine", client=ClientSettings(learning_rate=rate)).client
        assert (plain.optimizer, plain.epochs, plain.learning_rate) == (optimizer, 5, rate)


def test_a_task_that_is_a_class_gets_what_it_does_not_state():
    def build():
        return compiled(dense(layers.Dense(3)), losses.CategoricalHinge(), metrics=[metrics.F1Score("macro")])

    task = built_model(edited(client=ClientSettings(epochs=2), models=lambda _: {"net": build}), "net").task
    assert (task.loss, task.metrics, task.client.epochs, task.client.learning_rate) == (
        "categorical_hinge",
        ("accuracy", "f1_score"),
        2,
        SGD,
    )


def test_the_cache_has_a_program_only_for_the_same_computation(tmp_path, monkeypatch):
    converted = []
    convert = building._converted
    monkeypatch.setattr(building, "_converted", lambda *arguments: converted.append(1) or convert(*arguments))

    def program(top=50.0, vector=1.0):
        def build():
            table = layers.Embedding(3, 2, weights=[np.full((3, 2), vector)], trainable=False)
            return Sequential([Input((4,)), table, layers.Flatten(), layers.ReLU(top), layers.Dense(3)])

        return building.load_or_build(edited(models=lambda _: {"net": build}), cache=tmp_path)

    first, again, *others = program(), program(), program(top=60.0), program(vector=2.0)
    assert (first == again, len(converted), len({first.key, *(other.key for other in others)})) == (True, 3, 3)
    again.check_ids("client a", np.float32([[0, 1, 2, 2]]))
    with pytest.raises(
        DataFileInvalid,
        match=r"client a has the id 3, and layer .*\(Embedding\), has 3 rows: expected whole numbers from 0 to 2",
    ):
        again.check_ids("client a", np.float32([[0, 1, 2, 3]]))


def test_a_cached_program_is_checked_again_only_for_code_that_is_not_traced(tmp_path, monkeypatch):
    class Twice(Sequential):
        def train_step(self, data):
            super().train_step(data)
            return super().train_step(data)

    def program(kind):
        def build():
            return kind([Input((4,)), layers.Dense(3, name="last")], name="net")

        return building.load_or_build(edited(models=lambda _: {"net": build}), cache=tmp_path)

    first = program(Sequential)
    monkeypatch.setattr(building, "_converted", lambda *_: pytest.fail("converted again"))
    with pytest.raises(TaskInvalid, match="class Twice has its own train_step"):
        program(Twice)
    monkeypatch.setattr(checking, "check_program", lambda *_: pytest.fail("checked again"))
    assert program(Sequential) == first


def test_a_model_that_a_function_returns_again_keeps_its_softmax():
    model = dense(layers.Dense(3, "softmax"))
    building.build_program(task_of_model(lambda: model, "mine"))
    np.testing.assert_allclose(np.sum(model(X), 1), 1, atol=1e-6)


def test_exports_equal_the_published_model_or_are_not_written(tmp_path):
    def task(variance):
        return task_of_model(
            lambda: dense(layers.Dense(2), first=[layers.Normalization(mean=[1] * 4, variance=[variance] * 4)]), "mine"
        )

    built = building.build_program(task(4.0))
    weights = decode(built.files[keys.WEIGHTS_FILE])
    frozen = fill_template(built.files[keys.TEMPLATE_FILE], built.spec, weights)
    for save, name in ((save_keras, "model.keras"), (save_onnx, "model.onnx")):
        with pytest.raises(
            UsageError, match=r"has changed since the version was trained \(it differs from model\.tflite"
        ):
            save(task(4.5), built.spec, weights, frozen, tmp_path / name)
    assert [*tmp_path.iterdir()] == []
    save_onnx(task(4.0), built.spec, weights, frozen, tmp_path / "model.onnx")
    (answers,) = load_onnx_runtime().InferenceSession(tmp_path / "model.onnx").run(None, {"input": X})
    np.testing.assert_allclose(
        answers, TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec).infer(weights, X), atol=1e-5
    )
