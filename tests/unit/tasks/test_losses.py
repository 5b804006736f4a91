"""Programs minimise Keras's losses, and losses defined by tasks."""

from typing import Any

import keras
import numpy as np
import pytest
import tensorflow as tf
from keras import layers, ops

from edgetrain import keys
from edgetrain.contracts import TensorSpec
from edgetrain.errors import TaskInvalid
from edgetrain.federated.weights import decode
from edgetrain.models.runtime import signatures
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.calls import build_model
from edgetrain.tasks.compiler import exporting, variables
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.compiler.losses import KerasLoss
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.files.starter import OwnTask
from edgetrain.tasks.kinds import LOSSES
from tests.helpers.models.networks import interpreter

pytestmark = pytest.mark.tensorflow

BATCH = OwnTask.program_batch
RNG = np.random.default_rng(4)
X = RNG.standard_normal((BATCH, 4)).astype(np.float32)
#: The last two examples are padding.
MASK = (np.arange(BATCH) < BATCH - 2).astype(np.float32)
RATE = np.float32(0.5)


def task(answers: int, ending: str | None = None, **attributes: Any) -> Any:
    """Return a task whose model has this number of outputs."""

    def models(self: Any) -> Any:
        return {"m": lambda: keras.Sequential([layers.Input(self.x.shape), layers.Dense(answers, activation=ending)])}

    labels = tuple("abcd"[: max(answers, attributes.pop("classes", 1))])
    return type("Own", (OwnTask,), {"labels": labels, "models": models, **attributes})()


def labels_of(kind: str, answers: int) -> Any:
    if kind == "classification":
        return (np.arange(BATCH) % max(answers, 2)).astype(np.float32)
    numbers = RNG.random((BATCH, answers), np.float32)
    return numbers if kind == "regression" else np.round(numbers)


def program_step(of: Any, y: Any) -> tuple[float, list[Any], Any]:
    """Return the program's loss, its gradients multiplied by the learning rate, and the model."""
    model = exporting.seeded(lambda: build_model(of, "m"), 5)
    spec = task_spec(of, "m", variables.weight_specs(model), model.loss.given)
    program = exporting.export_program(model, spec, only=[signatures.GRADIENTS])
    weights = {signatures.weight(i): array for i, array in enumerate(variables.program_weights(model).values())}
    x, y = (
        np.where(MASK.reshape(-1, *[1] * (array.ndim - 1)) > 0, array, 0) for array in (X.reshape(-1, *of.x.shape), y)
    )
    runner = interpreter(program).get_signature_runner(signatures.GRADIENTS)
    found = runner(x=x, y=y, mask=MASK, learning_rate=RATE, **weights)
    return float(found[signatures.LOSS]), [found[signatures.gradient(i)] for i in range(len(weights))], model


def check(of: Any, y: Any, loss: Any) -> None:
    """Compare the program's step with that of `loss`, a function of labels and logits, without the padding."""
    found, gradients, model = program_step(of, y)
    real = MASK > 0
    with tf.GradientTape() as tape:
        expected = tf.reduce_mean(loss(tf.constant(y[real]), model(X.reshape(-1, *of.x.shape)[real])))
    assert found == pytest.approx(float(expected), rel=1e-4, abs=1e-6)
    wanted = tape.gradient(expected, [variable.value for variable in variables.program_variables(model).values()])
    for gradient, theirs in zip(gradients, wanted, strict=True):
        assert gradient.any()
        np.testing.assert_allclose(gradient, RATE * theirs, rtol=1e-3, atol=1e-5)


@pytest.mark.parametrize("name", sorted(name for name, kind in LOSSES.items() if kind not in ("detection", "survival")))
def test_a_program_minimises_kerass_loss(name):
    kind = LOSSES[name]
    ending = "softplus" if name == "poisson" else None  # requires positive numbers
    check(task(3, ending, loss=name), labels_of(kind, 3), KerasLoss(name, kind))


@pytest.mark.parametrize(
    ("name", "kind", "function"),
    [
        ("mean_squared_error", "regression", keras.losses.mean_squared_error),
        ("huber", "regression", keras.losses.huber),
        ("binary_crossentropy", "multilabel", lambda y, z: keras.losses.binary_crossentropy(y, z, from_logits=True)),
        ("squared_hinge", "multilabel", keras.losses.squared_hinge),
        ("dice", "multilabel", lambda y, z: keras.losses.dice(y, ops.sigmoid(z), axis=1)),
        (
            "categorical_focal_crossentropy",
            "classification",
            lambda y, z: keras.losses.categorical_focal_crossentropy(
                ops.one_hot(ops.cast(y, "int32"), 3), ops.softmax(z)
            ),
        ),
    ],
)
def test_losses_are_called_as_keras_wants_them(name, kind, function):
    y, z = (tf.constant(array) for array in (labels_of(kind, 3), RNG.standard_normal((BATCH, 3)).astype(np.float32)))
    np.testing.assert_allclose(KerasLoss(name, kind)(y, z), function(y, z), rtol=1e-4, atol=1e-6)


@pytest.mark.parametrize(("ending", "loss"), [("sigmoid", None), (None, None), (None, "binary_crossentropy")])
def test_a_single_output_distinguishes_two_classes(ending, loss):
    of = task(1, ending, classes=2, **({} if loss is None else {"loss": loss}))
    check(
        of,
        labels_of("classification", 1),
        lambda y, z: keras.losses.binary_crossentropy(y[:, None], z, from_logits=True),
    )


def test_each_step_has_a_class():
    of = task(3, "softmax", x=TensorSpec(name="x", shape=(2, 2)), y=(TensorSpec(name="y", shape=(2,)),))
    y = RNG.integers(0, 3, (BATCH, 2)).astype(np.float32)
    check(of, y, lambda y, z: keras.losses.sparse_categorical_crossentropy(y, z, from_logits=True))


def pinball(labels: Any, answers: Any) -> Any:
    """Return the quantile loss for the ninth decile."""
    error = labels - answers
    return ops.mean(ops.maximum(0.9 * error, -0.1 * error), axis=-1)


def test_a_task_may_bring_a_function():
    check(task(2, loss=pinball, kind="regression"), labels_of("regression", 2), pinball)
    as_method = task(
        2, loss=lambda self, labels, answers: self.weight * pinball(labels, answers), weight=2.0, kind="regression"
    )
    check(as_method, labels_of("regression", 2), lambda y, z: 2 * pinball(y, z))


def test_a_function_gets_the_models_own_answers():
    """For a model that ends with a softmax, these are probabilities."""

    def brier(labels: Any, answers: Any) -> Any:
        return ops.sum((ops.one_hot(labels, 3) - answers) ** 2, axis=-1)

    of = task(3, "softmax", loss=brier, kind="classification")
    check(of, labels_of("classification", 3), lambda y, z: brier(ops.cast(y, "int32"), ops.softmax(z)))


def test_a_task_may_bring_kerass_object():
    smooth = keras.losses.CategoricalCrossentropy(label_smoothing=0.2, from_logits=True)
    of = task(3, loss=smooth, kind="classification")
    check(of, labels_of("classification", 3), lambda y, z: smooth(ops.one_hot(ops.cast(y, "int32"), 3), z))


def test_a_loss_of_a_whole_batch_is_refused():
    of = task(2, loss=lambda labels, answers: ops.mean((labels - answers) ** 2), kind="regression")
    with pytest.raises(TaskInvalid, match=r"returns \(\) for a batch of 20: expected a number for each example"):
        program_step(of, labels_of("regression", 2))


def test_a_task_may_bring_metrics():
    """They are means over examples, independently of the batches."""

    def near_share(labels: Any, answers: Any) -> Any:
        return ops.cast(ops.abs(labels - answers) < 0.5, "float32")

    of = task(2, loss="mse", metrics=("near_share", "mae"), near_share=near_share, name="own")
    built = build_program(of)
    program = TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec)
    weights = decode(built.files[keys.WEIGHTS_FILE])
    x = RNG.standard_normal((BATCH + 7, 4)).astype(np.float32)
    y = RNG.random((BATCH + 7, 2), np.float32)
    found = evaluate(program, weights, x, {"y": y})
    answers = program.infer(weights, x)
    assert list(found) == ["loss", "near_share", "mae"]
    assert found["near_share"] == pytest.approx(np.mean(np.abs(answers - y) < 0.5))
