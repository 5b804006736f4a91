"""A model's results beside the constant answer's, compared with scikit-learn and SciPy."""

import numpy as np
import pytest
from scipy import stats
from sklearn import metrics as sk
from sklearn.dummy import DummyClassifier, DummyRegressor

from edgetrain.contracts import ClientEvaluation, TensorSpec
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.findings import findings_in
from edgetrain.models.runtime.metrics.assessing import assess_answers, score_clients
from edgetrain.models.scoring.client_results import rank_evaluations
from edgetrain.models.scoring.intervals import compute_wilson_interval
from tests.helpers.fakes.programs import SPEC

NAMES = ("usual", "rare", "never given", "absent")


def test_classes_have_the_figures_of_scikit_learn():
    rng = np.random.default_rng(3)
    truth = rng.choice(3, 400, p=(0.8, 0.15, 0.05))
    logits = np.float32(rng.normal(size=(400, 4)) + 1.5 * np.eye(4)[truth] - [0, 0, 99, 99])
    chosen = logits.argmax(1)
    found = assess_answers(SPEC.model_copy(update={"labels": NAMES}), {"accuracy": 0.5}, truth, logits)
    constant = DummyClassifier().fit(logits, truth).predict(logits)
    for ours, answers in ((found.scores, chosen), (found.baseline, constant)):
        theirs = sk.accuracy_score(truth, answers), sk.balanced_accuracy_score(truth, answers)
        assert (ours["accuracy"], ours["balanced_accuracy"]) == pytest.approx(theirs)
    precision, recall, _, support = sk.precision_recall_fscore_support(truth, chosen, zero_division=0)
    assert [*found.classes] == [NAMES[at] for at in np.argsort(recall)]
    for at, name in enumerate(NAMES[:3]):
        one = found.classes[name]
        assert (one.precision or 0, one.recall, one.examples) == pytest.approx((precision[at], recall[at], support[at]))
        assert [found.confusion[name].get(other, 0) for other in NAMES[:3]] == [*sk.confusion_matrix(truth, chosen)[at]]
    assert (found.constant, found.never_given) == ("usual", ("never given",))
    assert {(one.truth, truth[one.row]) for one in found.worst} == {("never given", 2)}


def test_numbers_have_the_figures_of_scikit_learn():
    rng = np.random.default_rng(4)
    truth = np.float32(rng.gamma(2, size=(300, 2)) * [1, 10])
    answers = np.float32(truth + rng.normal(size=truth.shape) * [1.5, 2])
    update = {"kind": "regression", "labels": ("a", "b"), "y": (TensorSpec(name="y", shape=(2,)),), "metrics": ("mae",)}
    found = assess_answers(SPEC.model_copy(update=update), {"mae": 1.0}, truth, answers)
    mean, median = (DummyRegressor(strategy=way).fit(truth, truth).predict(truth) for way in ("mean", "median"))
    for ours, for_squares, for_sizes in ((found.scores, answers, answers), (found.baseline, mean, median)):
        assert ours == pytest.approx(
            {
                "mean_absolute_error": sk.mean_absolute_error(truth, for_sizes),
                "root_mean_squared_error": sk.mean_squared_error(truth, for_squares) ** 0.5,
                "r2_score": sk.r2_score(truth, for_squares),
            },
            abs=1e-5,
        )
    assert [*found.numbers] == ["a", "b"], "the error of a is smaller, but larger relative to its spread"
    assert found.worst[0].row == np.abs(answers - truth).mean(1).argmax()


def test_several_labels_are_compared_with_always_giving_the_usual_ones():
    rng = np.random.default_rng(5)
    truth = np.float32(rng.random((200, 2)) < [0.9, 0.2])
    logits = np.float32(truth - 0.5 + rng.normal(size=truth.shape))
    spec = SPEC.model_copy(update={"kind": "multilabel", "y": (TensorSpec(name="y", shape=(2,)),)})
    found = assess_answers(spec, {"accuracy": 0.5}, truth, logits)
    assert found.scores["accuracy"] == pytest.approx(1 - sk.hamming_loss(truth, logits > 0))
    assert found.baseline["accuracy"] == pytest.approx(1 - sk.hamming_loss(truth, np.tile([1, 0], (200, 1))))


@pytest.mark.parametrize(("right", "examples"), [(0, 5), (7, 20), (48, 48), (1930, 2000)])
def test_the_interval_is_that_of_scipy(right, examples):
    theirs = stats.binomtest(right, examples).proportion_ci(method="wilson")
    assert compute_wilson_interval(right / examples, examples) == pytest.approx(tuple(theirs), abs=1e-6)


def test_the_interval_of_the_balanced_accuracy_has_the_true_value_19_times_in_20():
    rng = np.random.default_rng(0)
    truth = np.repeat([0, 1], [300, 15])
    covered = []
    for _ in range(600):
        chosen = np.where(rng.random(len(truth)) < np.array([0.9, 0.7])[truth], truth, 1 - truth)
        low, high = assess_answers(SPEC, {}, truth, np.eye(2, dtype="f4")[chosen]).intervals["balanced_accuracy"]
        covered.append(low <= 0.8 <= high)
    assert 0.92 <= np.mean(covered) <= 0.98


def test_the_weakest_of_many_clients_are_kept_with_a_sample_of_answers():
    rng = np.random.default_rng(5)
    owners = rng.integers(150, size=900).astype(str)
    truth = rng.normal(size=(900, 1))
    spec = SPEC.model_copy(update={"kind": "regression", "labels": ("a",)})
    found = assess_answers(spec, {}, truth, 3 * truth, owners=owners.tolist())
    errors = {name: 2 * truth[owners == name] for name in {*owners}}
    sizes = {name: np.abs(own).mean() for name, own in errors.items()}
    ranked = found.by_client
    assert [one.client for one in ranked.weakest] == sorted(sizes, key=sizes.get, reverse=True)[:100]
    for one in ranked.weakest:
        own = errors[one.client]
        assert (one.examples, one.value, one.bias) == pytest.approx((len(own), sizes[one.client], own.mean()))
    assert (ranked.p10, ranked.p50, ranked.p90) == pytest.approx(np.percentile([*sizes.values()], (10, 50, 90)))
    plotted = found.plotted["a"]
    assert (len(plotted.truths), plotted.truths[-1]) == pytest.approx((400, truth.max()))
    assert plotted.answers == pytest.approx(3 * np.array(plotted.truths), rel=1e-5)
    assert not found.shortened().model_dump().keys() & {"by_client", "plotted"}, "earlier devices refuse them"


def test_a_clients_accuracy_leaves_out_padding():
    labels = np.array([[0, 1], [1, 1], [0, 0], [0, 0]])
    counted = np.array([[1, 1], [1, 0], [1, 0], [0, 0]], bool)
    _, found = score_clients("classification", labels, np.tile([1.0, 0], (4, 2, 1)), counted, ["a", "a", "b", "c"])
    assert [(one.client, one.examples, one.value) for one in found] == [("a", 2, 1 / 3), ("b", 1, 1)]


def test_a_detectors_clients_are_ranked_by_their_f1_score():
    right = Detection(0, 0.9, 0, 0, 0.5, 0.5)
    wrong = Detection(0, 0.9, 0.6, 0.6, 1, 1)
    objects = np.float32([[[label, 0, 0, 0.5, 0.5, 0]] for label in (0, 0, 0, -1)])
    found = findings_in([[right], [right, wrong], [], []], objects, ["cat"], 0.5, owners=["a", "b", "b", "c"])
    assert [(one.client, one.value) for one in found.by_client.weakest] == [("b", 0.5), ("a", 1)]


def test_clients_are_not_ranked_by_r2_or_by_a_metric_that_one_lacks():
    metrics = {"a": {"r2": -9, "auc": 0.1, "loss": 1}, "b": {"r2": 0, "loss": 2}}
    found = rank_evaluations([ClientEvaluation(client=name, examples=1, metrics=own) for name, own in metrics.items()])
    assert (found.metric, found.weakest[0].client) == ("loss", "b")
