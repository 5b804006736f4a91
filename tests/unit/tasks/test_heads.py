"""A Keras model with several outputs takes the step of `fit`, and each head is measured as in Keras."""

import keras
import numpy as np
import pytest
from keras import Input, Model, layers, losses, metrics

from edgetrain import keys
from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.errors import TaskInvalid
from edgetrain.federated.weights import decode
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.base import Task
from edgetrain.tasks.compile_settings.settings import with_compiled
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.examples import checked_examples, convert_task_labels
from edgetrain.tasks.export.architectures import load_keras_file
from edgetrain.tasks.export.heads import separate_outputs
from edgetrain.tasks.export.keras_files import keras_model, write_keras_file
from edgetrain.tasks.files.loading import task_of_model
from tests.helpers.heads import make_tickets

pytestmark = pytest.mark.tensorflow

X, Y = make_tickets(32, seed=0)
TAGS = (X[:, :2] > 0.3).astype(np.float32)
STEPS = np.arange(64).reshape(32, 2) % 3
SPARSE = "sparse_categorical_crossentropy"


def build(structure, **heads):
    """Return a model whose outputs are in a `list` or a `dict`. Each head is a function of a hidden layer."""
    keras.utils.set_random_seed(1)
    row = Input((4,))
    hidden = layers.Dense(6, "tanh")(row)
    outputs = {name: head(hidden) for name, head in heads.items()}
    return Model(row, outputs if structure is dict else [*outputs.values()])


def compiled(model, loss, **more):
    model.compile(keras.optimizers.SGD(0.3), loss, run_eagerly=True, **more)
    return model


def mixed_in_a_dict():
    model = build(
        dict,
        urgent=layers.Dense(1, "sigmoid"),
        team=layers.Dense(3, "softmax"),
        hours=layers.Dense(1),
        tags=layers.Dense(2),
    )
    loss = {"urgent": "bce", "team": SPARSE, "hours": "huber", "tags": losses.BinaryCrossentropy(from_logits=True)}
    measured = {
        "urgent": ["accuracy", metrics.Recall(name="recall"), metrics.AUC(2000, name="auc")],
        "team": ["accuracy"],
        "hours": ["mae", metrics.RootMeanSquaredError()],
    }
    weights = {"urgent": 2.0, "team": 1.0, "hours": 0.3, "tags": 0.5}
    return compiled(model, loss, loss_weights=weights, metrics=measured), {**Y, "tags": TAGS}


def unnamed_with_steps():
    def steps(hidden):
        return layers.Dense(3)(layers.Reshape((2, 3))(hidden))

    model = build(list, team=layers.Dense(3, "softmax"), steps=steps)
    loss = [losses.CategoricalCrossentropy(label_smoothing=0.1), losses.SparseCategoricalCrossentropy(True)]
    return compiled(model, loss, loss_weights=[0.5, 2.0]), (np.eye(3)[Y["team"]], STEPS)


def one_loss_for_all():
    model = build(list, a=layers.Dense(1, "sigmoid", name="urgent"), b=layers.Dense(2, "sigmoid", name="tags"))
    return compiled(model, "binary_crossentropy"), [Y["urgent"], TAGS]


def sure_and_wrong():
    """The logits differ by up to 50, as with inputs that are not scaled.

    One layer has a name that Keras gives by default.
    """
    model = build(list, a=layers.Dense(1, name="flatten"), b=layers.Dense(3, "softmax", name="team"))
    model.get_layer("team").bias.assign([25, 0, -25])
    keras.utils.clear_session(free_memory=False)
    return compiled(model, ["mse", SPARSE]), [Y["hours"], Y["team"]]


class Subclassed(Model):
    def __init__(self, **more):
        super().__init__(**more)
        self.team = layers.Dense(3, "softmax")
        self.hours = layers.Dense(1)

    def call(self, x):
        return {"team": self.team(x), "hours": self.hours(x)}


def subclassed():
    model = compiled(Subclassed(), {"team": SPARSE, "hours": "mse"})
    model(X)
    return model, {"team": Y["team"], "hours": Y["hours"]}


#: Edgetrain's names of metrics, and Keras's.
MIXED_METRICS = {
    "urgent_binary_accuracy_share": "urgent_accuracy",
    "urgent_recall_share": "urgent_recall",
    "urgent_auc_score": "urgent_auc",
    "team_categorical_accuracy_share": "team_accuracy",
    "hours_mean_absolute_error": "hours_mae",
    "hours_root_mean_squared_error": "hours_root_mean_squared_error",
}


@pytest.mark.parametrize(
    ("make", "kinds", "names"),
    [
        (mixed_in_a_dict, ["regression", "multilabel", "classification", "classification"], MIXED_METRICS),
        (unnamed_with_steps, ["classification", "classification"], {}),
        (one_loss_for_all, ["classification", "multilabel"], {}),
        (sure_and_wrong, ["regression", "classification"], {}),
        (subclassed, ["regression", "classification"], {}),
    ],
)
def test_the_first_step_the_metrics_and_the_outputs_are_those_of_keras(make, kinds, names, tmp_path):
    model, given = make()
    task = task_of_model(model, "mine", (4,))
    built = build_program(task)
    spec = built.spec
    assert [head.kind for head in spec.heads] == kinds
    assert spec.score == "total_loss"
    _, y = checked_examples(task, "data", X, convert_task_labels(task, "data", given, X))
    program = TrainingProgram(built.files[keys.PROGRAM_FILE], spec)
    client = spec.client
    client = client.changed({"epochs": 1, "batch_size": len(X)})
    first = decode(built.files[keys.WEIGHTS_FILE])
    trained = program.train(first, X, {"y": y}, client, np.random.default_rng(0), deadline=None).weights
    ours = keras_model(task, spec, trained)

    model.fit(X, given, batch_size=len(X), verbose=0)
    wanted = model.predict_on_batch(X)
    found = separate_outputs(ours, spec.heads).predict_on_batch(X)
    assert type(found) is type(wanted)
    keras.tree.map_structure(lambda one, other: np.testing.assert_allclose(one, other, atol=2e-5), found, wanted)
    measured = evaluate(program, trained, X, {"y": y})
    theirs = model.evaluate(X, given, batch_size=len(X), verbose=0, return_dict=True)
    for own, other in {"loss": "loss", "total_loss": "loss", **names}.items():
        assert measured[own] == pytest.approx(theirs[other], rel=1e-5, abs=2e-3 if "auc" in own else 1e-5), own
    if make is mixed_in_a_dict:
        write_keras_file(path := tmp_path / "model.keras", ours, spec, None)
        assert keras.models.load_model(path).output.keys() == given.keys()
        np.testing.assert_allclose(load_keras_file(path, spec, None)(X), ours(X), atol=1e-6)


def two_heads(loss=("mse", SPARSE)):
    return compiled(build(list, a=layers.Dense(1, name="hours"), b=layers.Dense(3, "softmax", name="team")), [*loss])


def test_classes_are_named_by_head_or_by_column():
    by_head = task_of_model(two_heads(), "mine", labels={"team": ["a", "b", "c"]})
    by_column = task_of_model(two_heads(), "mine", labels=("hours", "a", "b", "c"))
    assert by_head.labels == ("hours", "team_a", "team_b", "team_c")
    assert by_head.output_heads[1].labels == by_column.output_heads[1].labels == ("a", "b", "c")
    assert by_head.metrics == ("total_loss", "hours_mean_absolute_error", "team_accuracy_share")


def test_heads_of_one_kind_keep_the_metrics_of_all_together():
    assert task_of_model(two_heads(("mse", "mse")), "mine").metrics[-2:] == ("mean_absolute_error", "r2_score")


def test_a_task_that_is_a_class_gets_heads_and_their_score():
    class Tickets(Task):
        x = TensorSpec(name="x", shape=(4,))
        labels = ("hours", "a", "b", "c")
        kind = "regression"
        client = ClientSettings()
        models = None
        load = None

    task = with_compiled(Tickets(), two_heads(), None)
    assert (task.metrics[0], task.output_heads[1].labels) == ("total_loss", ("a", "b", "c"))


def test_a_head_without_a_loss_needs_no_labels():
    task = task_of_model(two_heads((None, SPARSE)), "mine")
    assert task.metrics == ("total_loss", "team_accuracy_share")
    assert convert_task_labels(task, "data", {"team": [2]}, X[:1]).tolist() == [[0, 0, 0, 1]]


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"class_weight": {0: 2}}, "class_weight is set, and the model has several outputs"),
        ({"class_thresholds": {0: 0.2}}, "class_thresholds is set, and the model has several outputs"),
        ({"labels": {"teams": ["a"]}}, "labels has teams: expected some of the model's outputs: hours, team"),
        ({"labels": {"team": ["a", "b"]}}, "head team has the labels .*: expected 3 different names"),
    ],
)
def test_what_heads_cannot_have_is_refused_by_name(settings, message):
    with pytest.raises(TaskInvalid, match=message):
        task_of_model(two_heads(), "mine", **settings)
