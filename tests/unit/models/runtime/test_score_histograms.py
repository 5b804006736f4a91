"""Score histograms: their sensitivity and noise, and their results beside scikit-learn's on the same rows."""

import math
from collections import Counter
from dataclasses import dataclass

import numpy as np
import pytest
from sklearn import metrics

from edgetrain import limits
from edgetrain.contracts import Lineage, TaskSpec
from edgetrain.contracts.private_results import Calibration, PrivateResults, ProbabilityGroup
from edgetrain.federated.privacy.noisy_scores import MAX_COUNTED_CLASSES, find_noisy_score
from edgetrain.models.evaluation.assessments import TOO_NOISY
from edgetrain.models.evaluation.private_results import FINDINGS, MAY_BE_OFF, list_private_remarks
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.runtime.metrics import score_histograms
from edgetrain.models.runtime.metrics.calibration_cells import EDGES
from edgetrain.models.runtime.metrics.score_histograms import (
    UNIT,
    add_noise,
    average_examples,
    count_examples,
    histogram_size,
    read_histogram,
)
from tests.helpers.fakes.programs import SPEC


@dataclass
class Echo:
    """A model whose inputs are its answers."""

    spec: TaskSpec

    def infer(self, weights, x):
        return x


@pytest.fixture(autouse=True)
def few_replicates(monkeypatch):
    monkeypatch.setattr(score_histograms, "REPLICATES", 80)


def spec_of(*names, classes=2, **more):
    kind = "classification" if classes else "regression"
    return SPEC.model_copy(update={"metrics": names, "kind": kind, "labels": (*map(str, range(classes)),), **more})


def draw(count, classes=2, seed=0):
    """Return true logits and labels, or for 0 classes answers and numbers."""
    rng = np.random.default_rng(seed)
    if not classes:
        numbers = rng.normal(300, 100, count)
        return (numbers + rng.normal(0, 37, count))[:, None], numbers
    logits = rng.normal(-1.3 * np.arange(classes) / (classes - 1), 1.2, (count, classes))
    return logits, (logits + rng.gumbel(size=logits.shape)).argmax(1)


def count(spec, answers, labels):
    return count_examples(Echo(spec), {}, answers, labels)


def read_with_noise(spec, histogram, noise, times):
    """Return the results of a histogram with seeded noise, which stands for that of `add_noise`."""
    drawn = np.random.default_rng(1).normal(0, noise * UNIT, (times, len(histogram)))
    drawn[:, 0] = noise**2 * UNIT
    return [read_histogram(spec, histogram + one.astype(np.int64)) for one in drawn]


def judge(found):
    return verdict_of(
        found.metrics,
        None,
        is_federated=True,
        is_private=True,
        deviation=found.deviation,
        private_results=found.details,
    )


#: The score, the number of classes, scikit-learn's value, and the tolerance. Ranks are counted in bins.
SCORES = [
    ("accuracy", 5, lambda y, z: metrics.accuracy_score(y, z.argmax(1)), 1e-4),
    ("balanced_accuracy", 2, lambda y, z: metrics.balanced_accuracy_score(y, z.argmax(1)), 1e-4),
    ("balanced_accuracy", 5, lambda y, z: metrics.balanced_accuracy_score(y, z.argmax(1)), 1e-4),
    ("f1", 2, lambda y, z: metrics.f1_score(y, z.argmax(1)), 1e-4),
    ("f1_score", 5, lambda y, z: metrics.f1_score(y, z.argmax(1), average="macro"), 1e-4),
    ("auc", 2, lambda y, z: metrics.roc_auc_score(y, z[:, 1] - z[:, 0]), 0.005),
    ("pr_auc", 2, lambda y, z: metrics.average_precision_score(y, z[:, 1] - z[:, 0]), 0.01),
    ("mae", 0, metrics.mean_absolute_error, 0.01),
    ("mse", 0, metrics.mean_squared_error, 0.5),
    ("root_mean_squared_error", 0, metrics.root_mean_squared_error, 0.01),
]


@pytest.mark.parametrize(("score", "classes", "exact", "tolerance"), SCORES)
def test_a_score_is_scikit_learns_and_its_noise_is_no_larger_than_stated(score, classes, exact, tolerance):
    spec = spec_of(score, classes=classes)
    answers, labels = draw(5000, classes)
    histogram = count(spec, answers, labels)
    (plain,) = read_histogram(spec, histogram).metrics.values()
    assert plain == pytest.approx(exact(labels, answers), abs=tolerance)
    found = read_with_noise(spec, histogram, 4, 60)
    errors = [(one.metrics[score] - plain) / one.deviation for one in found]
    # A regression's deviation also allows for hidden errors, of which there are none here.
    assert (0.7 if classes else 0.3) < math.sqrt(np.mean(np.square(errors))) < 1.35


@pytest.mark.parametrize("score", ["balanced_accuracy", "auc"])
def test_thresholds_decide_the_classes_and_leave_the_ranks(score):
    logits, labels = draw(3000)
    margins = logits[:, 1] - logits[:, 0]
    chosen = margins > math.log(0.2 / 0.8)
    exact = {
        "accuracy": metrics.accuracy_score(labels, chosen),
        "balanced_accuracy": metrics.balanced_accuracy_score(labels, chosen),
        "auc": metrics.roc_auc_score(labels, margins),
    }
    spec = spec_of(score, "accuracy", thresholds=(0.8, 0.2))
    found = read_histogram(spec, count(spec, margins[:, None], labels)).metrics
    assert found == pytest.approx({name: exact[name] for name in spec.metrics}, abs=0.004)


@pytest.mark.parametrize(("score", "classes"), [case[:2] for case in SCORES])
def test_no_example_and_no_client_moves_a_histogram_by_more_than_one_unit(score, classes):
    spec = spec_of(score, classes=classes)
    answers, labels = draw(40, classes)
    answers[:20] *= np.geomspace(1e-9, 1e30, 20)[:, None]
    answers[20:24, 0] = np.nan, np.inf, -np.inf, 0
    labels[24:26] = -1, 999
    whole = count(spec, answers, labels)
    steps = [whole - count(spec, np.delete(answers, row, 0), np.delete(labels, row)) for row in range(40)]
    assert 0.8 * UNIT**2 < max(step @ step for step in steps) <= UNIT**2
    for client in (average_examples(whole, 40), average_examples(7 * max(steps, key=lambda step: step @ step), 7)):
        assert 0 < client @ client <= UNIT**2


def test_every_cell_gets_the_noise_for_one_unit_and_a_sum_states_it(monkeypatch):
    monkeypatch.setattr("secrets.token_bytes", bytes)
    empty = np.zeros(4001, np.int64)
    noisy = add_noise(empty, 3)
    assert (noisy[0], np.std(noisy[1:])) == (9 * UNIT, pytest.approx(3 * UNIT, rel=0.04))
    assert (noisy + add_noise(empty, 4) + add_noise(empty, 0))[0] == 25 * UNIT


def test_the_largest_histogram_fits_into_a_message():
    assert histogram_size(spec_of("f1_score", classes=MAX_COUNTED_CLASSES)) <= limits.HISTOGRAM_NUMBERS


@pytest.mark.parametrize(
    ("names", "classes", "score"),
    [
        (("recall", "auc", "accuracy"), 2, "auc"),
        (("auc", "accuracy"), 3, "accuracy"),
        (("balanced_accuracy",), MAX_COUNTED_CLASSES + 1, None),
        (("r2", "mae"), 0, "root_mean_squared_error"),
    ],
)
def test_the_score_is_the_first_that_a_histogram_gives(names, classes, score):
    assert find_noisy_score(spec_of(*names, classes=classes)) == score


@pytest.mark.parametrize("classes", [2, 5])
def test_the_groups_have_the_probabilities_and_shares_of_their_rows(classes):
    spec = spec_of("accuracy", classes=classes)
    logits, labels = draw(5000, classes)
    chances = np.exp(logits) / np.exp(logits).sum(1, keepdims=True)
    checked = np.ones(5000, int) if classes == 2 else chances.argmax(1)
    probabilities = chances[np.arange(5000), checked]
    members = [np.digitize(probabilities, EDGES) == group for group in range(1, len(EDGES))]
    exact = [(probabilities[rows].mean(), (labels == checked)[rows].mean()) for rows in members if rows.sum() >= 10]
    groups = read_histogram(spec, count(spec, logits, labels)).details.calibration.groups
    assert np.array([(one.probability, one.share) for one in groups]) == pytest.approx(np.array(exact), abs=2e-4)


@pytest.mark.parametrize(
    ("examples", "sharpening", "noise", "findings"),
    [
        (30_000, 1, 3, {"true"}),
        (3000, 1.7, 3, {"off"}),
        # Noise alone shows neither, however large it is.
        (300, 1, 10, {"unknown"}),
        (300, 1.7, 30, {"unknown"}),
        (0, 1, 0.5, {"unknown"}),
        (3000, 1, 30, {"unknown"}),
    ],
)
def test_probabilities_are_called_true_or_off_only_beyond_noise_and_chance(examples, sharpening, noise, findings):
    spec = spec_of("hinge")
    logits, labels = draw(examples)
    found = read_with_noise(spec, count(spec, sharpening * logits, labels), noise, 100)
    assert {one.details.calibration.finding for one in found} == findings


def test_the_intervals_cover_the_true_shares_and_true_probabilities_are_never_off():
    spec = spec_of("hinge")
    rng = np.random.default_rng(2)
    logits, _ = draw(2000)
    chances = 1 / (1 + np.exp(logits[:, 0] - logits[:, 1]))
    true = [chances[np.digitize(chances, EDGES) == group].mean() for group in range(1, len(EDGES))]
    seen = Counter()
    for _ in range(150):
        histogram = count(spec, logits, rng.random(2000) < chances)
        histogram += np.concatenate([[25 * UNIT], rng.normal(0, 5 * UNIT, len(histogram) - 1)]).astype(np.int64)
        for group in read_histogram(spec, histogram).details.calibration.groups:
            low, high = group.interval
            seen["covered" if low <= true[np.digitize(group.probability, EDGES[1:-1])] <= high else "missed"] += 1
            seen["off"] += group.is_off
    assert seen["off"] == 0
    assert 0.02 < seen["missed"] / seen.total() < 0.07


def test_a_verdict_warns_of_risks_that_are_too_low_and_survives_the_lineage():
    spec = spec_of("auc")
    logits, labels = draw(3000)
    (found,) = read_with_noise(spec, count(spec, 1.7 * logits, labels), 2, 1)
    verdict = judge(found)
    lowest = verdict.calibration.groups[0]
    assert lowest.is_off
    assert lowest.probability < lowest.interval[0]
    assert verdict.warning in verdict.sentences()
    assert verdict.remarks[-1].startswith(FINDINGS["off"])
    stored = Lineage().with_private_results(found.details).model_dump_json()
    assert Lineage.model_validate_json(stored).private_results == found.details


@pytest.mark.parametrize(("interval", "sentence"), [((0.1, 0.3), FINDINGS["unknown"]), ((0, 0.065), MAY_BE_OFF)])
def test_the_sentence_on_too_few_examples_agrees_with_its_intervals(interval, sentence):
    group = ProbabilityGroup(probability=0.18, share=sum(interval) / 2, interval=interval, is_off=False)
    (remark,) = list_private_remarks(PrivateResults(calibration=Calibration(finding="unknown", groups=(group,))))
    assert remark.startswith(sentence)


def test_a_class_that_the_noise_hides_makes_the_score_say_nothing():
    spec = spec_of("balanced_accuracy")
    logits, labels = draw(3000)
    labels[5:] = 0
    found = read_with_noise(spec, count(spec, logits, labels), 8, 20)
    assert all(TOO_NOISY in judge(one).summary for one in found if one.deviation > 0.15)
    assert np.median([one.deviation for one in found]) > 0.15


def test_errors_get_no_score_from_few_examples_and_a_stated_bound_from_many():
    spec = spec_of("mae", classes=0)
    answers, labels = draw(3000, 0)
    answers[0] += 1e5
    (few,) = read_with_noise(spec, count(spec, answers[:100], labels[:100]), 8, 1)
    (many,) = read_with_noise(spec, count(spec, answers, labels), 8, 1)
    assert few.metrics == {}
    assert np.sort(np.abs(answers[:, 0] - labels))[-20] < many.details.max_error < 1e5
    assert many.metrics["mae"] == pytest.approx(metrics.mean_absolute_error(labels[1:], answers[1:]), rel=0.1)
    assert f"above {many.details.max_error:.0f}," in judge(many).remarks[-1]
