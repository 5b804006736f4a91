"""Metrics in NumPy equal those of Keras and scikit-learn."""

import numpy as np
import pytest
from sklearn import metrics as sklearn_metrics

from edgetrain.contracts import METRICS
from edgetrain.models.runtime.metrics.class_metrics import CLASS_METRICS, Answers
from edgetrain.models.runtime.metrics.number_metrics import NUMBER_METRICS
from edgetrain.models.runtime.metrics.task_metrics import accuracy_by_label, can_measure, measured

RNG = np.random.default_rng(3)
EXAMPLES = 60


def softmax(logits):
    powers = np.exp(logits - logits.max(1, keepdims=True))
    return powers / powers.sum(1, keepdims=True)


def sigmoid(logits):
    return 1 / (1 + np.exp(-logits))


@pytest.fixture(scope="module", params=[2, 7])
def classes(request):
    """Return labels for a number of classes, and logits that are better than random."""
    labels = RNG.integers(0, request.param, EXAMPLES)
    logits = RNG.standard_normal((EXAMPLES, request.param)) + 1.5 * np.eye(request.param)[labels]
    return Answers(labels, logits.astype(np.float32))


@pytest.fixture(scope="module")
def several():
    """Return four independent labels."""
    labels = RNG.integers(0, 2, (EXAMPLES, 4))
    return Answers(labels, (RNG.standard_normal(labels.shape) + 2 * labels - 1).astype(np.float32))


@pytest.fixture(scope="module")
def numbers():
    """Return two numbers, and a close prediction."""
    truth = RNG.gamma(2, 3, (EXAMPLES, 2))
    return truth, np.abs(truth + RNG.standard_normal(truth.shape))


def kerass(name, truth, predicted, **settings):
    import keras

    found = keras.metrics.get({"class_name": name, "config": settings} if settings else name)
    if not isinstance(found, keras.metrics.Metric):
        return float(np.mean(found(truth.astype(np.float32), predicted.astype(np.float32))))
    found.update_state(truth.astype(np.float32), predicted.astype(np.float32))
    return float(np.mean(found.result()))


def test_every_named_metric_can_be_measured():
    assert CLASS_METRICS.keys() | NUMBER_METRICS.keys() | {"loss", "ap", "ap50", "concordance"} == METRICS.keys()


@pytest.mark.tensorflow
@pytest.mark.parametrize("name", sorted(NUMBER_METRICS))
def test_numbers_have_kerass_metrics(numbers, name):
    truth, predicted = numbers
    if name == "kl_divergence":
        truth = softmax(truth)
        predicted = softmax(predicted)
    over_examples = {"axis": 0} if name.endswith("correlation") else {}
    found = kerass(name, truth, predicted, **over_examples)
    assert NUMBER_METRICS[name](truth, predicted) == pytest.approx(found, rel=1e-4)


@pytest.mark.parametrize(
    ("name", "found"), [("r2_score", 1.0), ("pearson_correlation", 0.0), ("concordance_correlation", 0.0)]
)
def test_a_number_that_never_differs(name, found):
    truth = np.full((3, 1), 2.0)
    assert NUMBER_METRICS[name](truth, truth) == found


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    "name",
    [
        "categorical_accuracy",
        "top_k_categorical_accuracy",
        "categorical_crossentropy",
        "binary_crossentropy",
        "mean_io_u",
    ],
)
def test_classes_have_kerass_metrics(classes, name):
    truth = np.eye(classes.raw.shape[1])[classes.given]
    count = classes.raw.shape[1]
    chances = softmax(classes.logits)
    named, settings = ("OneHotMeanIoU", {"num_classes": count}) if name == "mean_io_u" else (name, {})
    assert CLASS_METRICS[name](classes) == pytest.approx(kerass(named, truth, chances, **settings), rel=1e-4)


@pytest.mark.tensorflow
def test_classes_have_kerass_hinges(classes):
    truth = np.eye(classes.raw.shape[1])[classes.given]
    assert CLASS_METRICS["categorical_hinge"](classes) == pytest.approx(
        kerass("categorical_hinge", truth, classes.logits), rel=1e-4
    )
    is_binary = classes.raw.shape[1] == 2
    truth = classes.given[:, None] if is_binary else truth
    logits = np.diff(classes.logits) if is_binary else classes.logits
    for name in ("hinge", "squared_hinge"):
        assert CLASS_METRICS[name](classes) == pytest.approx(kerass(name, truth, logits), rel=1e-4)


@pytest.mark.parametrize("name", ["precision", "recall", "f1"])
def test_classes_have_scikit_learns_precision_and_recall(classes, name):
    average = "binary" if classes.raw.shape[1] == 2 else "macro"
    found = getattr(sklearn_metrics, f"{name}_score")(classes.given, classes.raw.argmax(1), average=average)
    assert CLASS_METRICS["f1_score" if name == "f1" else name](classes) == pytest.approx(found)


@pytest.mark.parametrize(("name", "theirs"), [("dice", "f1_score"), ("iou", "jaccard_score")])
def test_dice_and_iou_leave_out_the_background(classes, name, theirs):
    others = range(1, classes.raw.shape[1])
    found = getattr(sklearn_metrics, theirs)(classes.given, classes.raw.argmax(1), labels=others, average="macro")
    assert CLASS_METRICS[name](classes) == pytest.approx(found)


def test_classes_have_scikit_learns_auc(classes):
    chances = softmax(classes.logits)
    found = (
        sklearn_metrics.roc_auc_score(classes.given, chances[:, 1])
        if chances.shape[1] == 2
        else sklearn_metrics.roc_auc_score(classes.given, chances, multi_class="ovr", average="macro")
    )
    assert CLASS_METRICS["auc"](classes) == pytest.approx(found)


@pytest.mark.tensorflow
@pytest.mark.parametrize("name", ["binary_accuracy", "binary_crossentropy", "hinge", "squared_hinge"])
def test_several_labels_have_kerass_metrics(several, name):
    predicted = several.logits if "hinge" in name else sigmoid(several.logits)
    assert CLASS_METRICS[name](several) == pytest.approx(kerass(name, several.given, predicted), rel=1e-4)


@pytest.mark.parametrize("name", ["precision", "recall", "f1"])
def test_several_labels_have_scikit_learns_precision_and_recall(several, name):
    found = getattr(sklearn_metrics, f"{name}_score")(several.given, several.raw > 0, average="macro")
    assert CLASS_METRICS["f1_score" if name == "f1" else name](several) == pytest.approx(found)


def test_several_labels_have_scikit_learns_auc_also_with_equal_chances(several):
    rounded = Answers(several.given, np.round(several.raw))
    found = sklearn_metrics.roc_auc_score(rounded.given, sigmoid(rounded.logits), average="macro")
    assert CLASS_METRICS["auc"](rounded) == pytest.approx(found)


def test_labels_that_neither_occur_nor_are_predicted_do_not_count():
    """A client with few examples has few of the classes."""
    one_class = Answers(np.array([2, 2, 2]), np.eye(4, dtype=np.float32)[[2, 2, 1]])
    assert CLASS_METRICS["recall"](one_class) == pytest.approx((2 / 3 + 0) / 2)
    assert CLASS_METRICS["auc"](one_class) == 0.5
    none = Answers(np.zeros((2, 3)), np.full((2, 3), -1.0, np.float32))
    assert [CLASS_METRICS[name](none) for name in ("precision", "recall", "f1_score", "accuracy")] == [0, 0, 0, 1]


def test_extreme_logits_overflow_nowhere():
    with np.errstate(all="raise", under="ignore"):
        sure = Answers(np.array([0, 1]), np.array([[3e38, -3e38], [3e38, -3e38]], np.float32))
        assert CLASS_METRICS["categorical_crossentropy"](sure) == pytest.approx(3e38, rel=1e-6)
        assert CLASS_METRICS["binary_crossentropy"](Answers(np.array([[1, 1]]), sure.raw[:1])) == pytest.approx(
            1.5e38, rel=1e-6
        )


@pytest.mark.tensorflow
def test_a_single_logit_is_as_good_as_two():
    z = np.array([[2.0], [-1.0], [0.5]], np.float32)
    names = ("accuracy", "auc", "binary_crossentropy", "mse", "hinge")
    single = measured("classification", names, np.array([1, 0, 0]), z)
    assert single == pytest.approx(measured("classification", names, np.array([1, 0, 0]), np.hstack([-z / 2, z / 2])))
    assert single["accuracy"] == pytest.approx(2 / 3)
    assert single["binary_crossentropy"] == pytest.approx(
        kerass("bce", np.array([[1], [0], [0]]), sigmoid(z)), rel=1e-5
    )
    assert single["mse"] == pytest.approx(np.mean((np.array([[1], [0], [0]]) - sigmoid(z)) ** 2))


def test_steps_count_as_examples():
    logits = np.eye(3, dtype=np.float32)[[[0, 1], [2, 2]]]
    assert measured("classification", ["accuracy"], np.array([[0, 1], [2, 0]]), logits) == {"accuracy": 0.75}


def test_one_number_may_come_without_a_column():
    answers = np.array([[1.0], [2.0]], np.float32)
    assert measured("regression", ["mae", "rmse"], np.array([1.0, 4.0]), answers) == {"mae": 1, "rmse": np.sqrt(2)}


def test_the_valid_metrics_depend_on_the_kind_of_task():
    assert [can_measure(kind, "auc") for kind in ("classification", "multilabel", "regression")] == [True, True, False]
    assert can_measure("regression", "mae")
    assert not can_measure("regression", "own_error")


def test_the_accuracy_of_each_label():
    logits = np.eye(3, dtype=np.float32)[[0, 1, 1]]
    assert accuracy_by_label("classification", "abc", np.array([0, 0, 1]), logits) == {"a": 0.5, "b": 1}
    assert accuracy_by_label("multilabel", "ab", np.array([[1, 0], [1, 1]]), np.array([[2, 2], [2, 2]])) == {
        "a": 1,
        "b": 0.5,
    }
    assert accuracy_by_label("regression", "a", np.zeros((2, 1)), np.zeros((2, 1))) == {}
