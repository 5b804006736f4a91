"""Answers and metrics follow a classifier's thresholds. The right classes come from the plain rule for two classes."""

import numpy as np
import pytest
from sklearn import metrics as sk

from edgetrain.clients.device.doubts import find_doubtful_class, list_doubtful_windows
from edgetrain.models.inference.answers import Answers, parse_answers
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.quantities import measure_answers as count_answers
from edgetrain.models.runtime.frozen import measure_answers
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.metrics.noisy_tallies import noisy_accuracy_of, noisy_tally_of
from edgetrain.models.runtime.metrics.score_histograms import count_examples
from edgetrain.models.runtime.metrics.tallies import assess_on, metrics_of, tally_of
from edgetrain.models.scoring.decisions import decide_classes
from tests.helpers.fakes.programs import SPEC, ToyProgram

METRICS = ("accuracy", "balanced_accuracy", "precision", "recall", "f1_score", "micro_recall", "false_positives", "auc")
RARE = SPEC.model_copy(update={"metrics": METRICS}).with_thresholds((0.9, 0.1))
RNG = np.random.default_rng(0)
X = RNG.standard_normal((400, 3)).astype(np.float32)
WEIGHTS = {"kernel": np.float32([[0, 1], [0, 1], [0, 0]]), "bias": np.float32([0, -3])}
LOGITS = X @ WEIGHTS["kernel"] + WEIGHTS["bias"]
CHANCES = 1 / (1 + np.exp(-LOGITS[:, 1].astype(float)))
Y = (RNG.random(len(X)) < CHANCES).astype(np.int32)
CHOSEN = CHANCES >= 0.1
EXPECTED = {
    "accuracy": sk.accuracy_score(Y, CHOSEN),
    "balanced_accuracy": sk.balanced_accuracy_score(Y, CHOSEN),
    "precision": sk.precision_score(Y, CHOSEN),
    "recall": sk.recall_score(Y, CHOSEN),
    "f1_score": sk.f1_score(Y, CHOSEN),
    "micro_recall": sk.recall_score(Y, CHOSEN),
    "false_positives": (CHOSEN & (Y == 0)).sum(),
    "auc": sk.roc_auc_score(Y, CHANCES),
    "loss": sk.log_loss(Y, CHANCES),
}


@pytest.mark.parametrize(
    ("probabilities", "thresholds", "expected"),
    [
        ([0.961, 0.039], (0.96, 0.04), 0),
        ([0.96, 0.04], (0.96, 0.04), 1),
        ([0.04, 0.96], (0.04, 0.96), 0),
        ([0.7, 0.2, 0.1], (0.8, 0.15, 0.05), 2),
        ([0.2, 0.4, 0.4], (0.5, 0.25, 0.25), 1),
        ([0.5, 0.5], None, 0),
    ],
)
def test_a_class_is_predicted_from_its_threshold_on(probabilities, thresholds, expected):
    assert decide_classes(np.array([[probabilities]]), thresholds).tolist() == [[expected]]


def test_large_logits_do_not_overflow():
    assert decide_classes(np.float32([[900, 899], [900, 0]]), (0.9, 0.1), are_logits=True).tolist() == [1, 0]


def test_metrics_and_tallies_count_the_predicted_classes():
    program = ToyProgram(RARE)
    y = {"label": Y}
    assert evaluate(program, WEIGHTS, X, y) == pytest.approx(EXPECTED)
    assert metrics_of(RARE, tally_of(program, WEIGHTS, X, y)) == pytest.approx(EXPECTED, abs=2e-3)
    noisy = noisy_accuracy_of(RARE, noisy_tally_of(RARE, count_examples(program, WEIGHTS, X, Y)))
    assert noisy.metrics == {"accuracy": pytest.approx(EXPECTED["accuracy"])}


def test_an_assessment_counts_them_too_also_by_client():
    found = assess_on(ToyProgram(RARE), WEIGHTS, X, {"label": Y}, EXPECTED, owners=["a", "b"] * 200)
    assert (found.classes["yes"].answers, found.classes["yes"].right) == (CHOSEN.sum(), Y[CHOSEN].sum())
    assert found.by_client.weakest[0].value == pytest.approx(min(np.mean((CHOSEN == Y)[at::2]) for at in (0, 1)))


def test_a_single_logit_is_that_of_the_second_class():
    assert measure_answers(RARE, LOGITS[:, 1:], Y).metrics["recall"] == pytest.approx(EXPECTED["recall"])


@pytest.mark.parametrize("further", [{}, {"never": None}])
def test_thresholds_move_with_the_classes_of_another_version(further):
    logits = np.column_stack([LOGITS[:, ::-1], np.full((len(X), len(further)), -50)])
    spec = RARE.with_thresholds((0.1, 0.9, *[0.5] * len(further)))
    found = measure_answers(spec, logits, Y, classes={"yes": 1, "no": 0, **further})
    assert found.metrics["f1_score"] == pytest.approx(EXPECTED["f1_score"])
    assert found.by_class["yes"] == pytest.approx(EXPECTED["recall"])


def answer(*chances):
    return Answers(describe_interface(RARE), np.array([[1 - one, one] for one in chances]))


def test_answers_keep_their_probabilities_and_are_counted_by_their_class():
    answers = answer(0.05, 0.2)
    assert answers.to_documents()[1] == {"label": "yes", "probabilities": {"no": 0.8, "yes": 0.2}}
    assert parse_answers(answers.interface, answers.to_documents()).choose_classes() == ["no", "yes"]
    quantities, values = count_answers(answers)
    assert [quantities[0].categories[int(at)] for at in values[:, 0]] == ["no", "yes"]


def test_a_device_doubts_what_is_near_the_threshold():
    assert list_doubtful_windows(answer(0.01, 0.08, 0.12, 0.55)) == [(1, 0), (2, 1)]
    (doubt,) = find_doubtful_class(answer(0.12))
    assert (doubt.label, doubt.score) == (1, 0.12)
