"""The sum of owners' tallies has the weighted metrics of all their examples, and intervals that count sources."""

from itertools import pairwise

import numpy as np
import pytest
from sklearn import metrics as sk

from edgetrain import limits
from edgetrain.contracts.metrics import MAE
from edgetrain.federated.sums.wide_sums import WIDTH
from edgetrain.models.evaluation.assessments import judge_assessment
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.class_metrics import CLASS_METRICS
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.metrics.number_metrics import NUMBER_METRICS
from edgetrain.models.runtime.metrics.tallies import (
    assess_tally,
    contradiction_in,
    findings_at,
    metrics_of,
    split_supplement,
    supplement_size,
    tally_of,
    tally_size,
)
from tests.helpers.fakes.echoes import detections, echo, sample

OF_HISTOGRAMS = ("auc", "micro_auc", "pr_auc")
SCORES = ("accuracy", "balanced_accuracy")
CUTS = (0, 0, 1, 60, 150, None)


def sent(program, x, y, min_group=1):
    return np.concatenate(split_supplement(program.spec, tally_of(program, {}, x, y, min_group=min_group)))


def summed(program, x, y, cuts=CUTS, min_group=1):
    parts = [slice(*pair) for pair in pairwise(cuts)]
    return sum(sent(program, x[part], {name: one[part] for name, one in y.items()}, min_group) for part in parts)


def draw_weights(shape, scale=1.0):
    rng = np.random.default_rng(1)
    return (scale * rng.lognormal(0, 1, shape) * (rng.random(shape) > 0.1)).astype(np.float32)


@pytest.mark.parametrize("scale", [1e-9, 1, 1e9])
def test_a_classifiers_metrics_are_those_of_scikit_learn(scale):
    program = echo("classification", 2, (*SCORES, "f1_score", "auc", "pr_auc", "false_positives"), weighted=True)
    x, y = sample("classification", 2)
    weights = draw_weights(600, scale)
    total = summed(program, x, {"y": y, "sample_weight": weights})
    given, scores, by = x.argmax(1), x[:, 1] - x[:, 0], {"sample_weight": weights.astype(float)}
    found = metrics_of(program.spec, total)
    assert found.pop("auc") == pytest.approx(sk.roc_auc_score(y, scores, **by), abs=0.002)
    assert found.pop("pr_auc") == pytest.approx(sk.average_precision_score(y, scores, **by), abs=0.002)
    wanted = {
        "loss": sk.log_loss(y, 1 / (1 + np.exp(-scores.astype(float))), **by),
        "accuracy": sk.accuracy_score(y, given, **by),
        "balanced_accuracy": sk.balanced_accuracy_score(y, given, **by),
        "f1_score": sk.f1_score(y, given, **by),
        "false_positives": sk.confusion_matrix(y, given, **by)[0, 1],
    }
    assert found == pytest.approx(wanted, rel=1e-6)
    assessment = assess_tally(program.spec, total)
    assert (assessment.examples, assessment.is_weighted, assessment.sources) == (np.count_nonzero(weights), True, None)
    assert assessment.scores["accuracy"] == pytest.approx(wanted["accuracy"])
    assert contradiction_in(program.spec, total) is None


def test_a_regressions_metrics_are_those_of_scikit_learn():
    program = echo("regression", 3, ("mae", "rmse", "r2"), weighted=True)
    x, y = sample("regression", 3)
    by = {"sample_weight": draw_weights(600)}
    squares = sk.mean_squared_error(y, x, **by)
    wanted = {
        "loss": squares,
        "mae": sk.mean_absolute_error(y, x, **by),
        "rmse": squares**0.5,
        "r2": sk.r2_score(y, x, **by),
    }
    assert metrics_of(program.spec, summed(program, x, {"y": y, **by})) == pytest.approx(wanted, rel=1e-5)


@pytest.mark.parametrize(
    ("kind", "width", "steps"),
    [("classification", 7, ()), ("classification", 3, (5,)), ("multilabel", 2, ()), ("regression", 1, ())],
)
def test_every_metric_is_that_of_the_pooled_examples(kind, width, steps):
    names = (
        "first_score",
        *NUMBER_METRICS,
        *([] if kind == "regression" else CLASS_METRICS.keys() - {"categorical_hinge"}),
    )
    program = echo(kind, width, names, steps, weighted=True)
    x, y = sample(kind, width, (600, *steps))
    beside = {"y": y, "sample_weight": draw_weights((600, *steps)), "sources": np.arange(600) // 3}
    found = metrics_of(program.spec, summed(program, x, beside))
    wanted = evaluate(program, {}, x, beside)
    assert found.keys() == wanted.keys()
    for name, value in wanted.items():
        assert found[name] == pytest.approx(value, rel=1e-6, abs=0.01 if name in OF_HISTOGRAMS else 1e-9), name
    assert supplement_size(program.spec) <= limits.SUPPLEMENT_NUMBERS


def test_an_owner_without_a_supplement_has_the_weight_one_and_no_sources():
    program = echo("classification", 2, (*SCORES, "auc"), weighted=True)
    x, y = sample("classification", 2)
    weights = np.where(np.arange(600) < 300, 1, draw_weights(600) + 0.1)
    beside = {"y": y, "sample_weight": weights, "sources": np.where(np.arange(600) < 300, 1000 + np.arange(600), y)}
    plain = sent(program, x[:300], {"y": y[:300]})
    assert not plain[tally_size(program.spec) :].any()
    total = plain + summed(program, x, beside, (300, None))
    assert metrics_of(program.spec, total) == pytest.approx(evaluate(program, {}, x, beside), abs=0.002)
    assert assess_tally(program.spec, total).sources == 302
    assert assess_tally(program.spec, plain) == assess_tally(program.spec, plain[: tally_size(program.spec)])


def test_weights_keep_true_probabilities_from_a_warning():
    rng = np.random.default_rng(0)
    logits = rng.normal(-4, 1.5, 100_000)
    y = (rng.random(len(logits)) < 1 / (1 + np.exp(-logits))).astype(int)
    kept = (y == 1) | (rng.random(len(y)) < 1 / 20)
    x, y = np.column_stack([0 * logits, logits]).astype(np.float32)[kept], y[kept]
    program = echo("classification", 2, (*SCORES, "auc"), weighted=True)
    beside = {"y": y, "sample_weight": np.where(y, 1, 20).astype(np.float32)}
    found = assess_tally(program.spec, summed(program, x, beside))
    assert assess_tally(program.spec, summed(program, x, {"y": y})).miscalibration is not None
    assert found.miscalibration is None
    pooled = assess_answers(program.spec, {}, y, x, beside=beside)
    assert found.baseline == pytest.approx(pooled.baseline)
    precisions = [{row.threshold: row.precision for row in one.trades[0].rows} for one in (found, pooled)]
    assert precisions[0] == pytest.approx(precisions[1], abs=0.03)


@pytest.mark.parametrize("kind", ["classification", "regression"])
def test_sources_are_worth_what_they_are_in_the_pooled_examples(kind):
    program = echo(kind, 2, SCORES if kind == "classification" else ("mae",))
    x, y = sample(kind, 2, (100,))
    x, y = x.repeat(6, 0) + np.random.default_rng(0).normal(0, 0.3, (600, 2)).astype(np.float32), y.repeat(6, 0)
    beside = {"y": y, "sources": np.arange(600) // 6}
    found = assess_tally(program.spec, summed(program, x, beside, (0, 60, 150, None)))
    pooled = assess_answers(program.spec, {}, y, x, beside=beside)
    assert (found.sources, found.effective_examples) == (100, pytest.approx(pooled.effective_examples))
    assert found.effective_examples < 200


def test_a_detectors_sources_each_count_once():
    program, x, y = detections()
    findings = findings_at(program.spec, sent(program, x, {"y": y, "sources": np.arange(200) // 10}), 0.5)
    assert (findings.pictures, findings.sources, findings.effective_examples) == (200, 20, 20)


def test_too_few_sources_show_only_their_number():
    program = echo("classification", 2, SCORES)
    x, y = sample("classification", 2, (30,), seed=2)
    # Both divisions have three sources, with other results.
    supplements = [
        [sent(program, x, {"y": y, "sources": sources}, min_group).tolist() for min_group in (3, 4)]
        for sources in (np.arange(30) % 3, np.argsort(x.argmax(1) == y).argsort() // 10)
    ]
    (shown, hidden), (other_shown, other_hidden) = supplements
    assert shown != other_shown
    assert hidden == other_hidden


@pytest.mark.parametrize(("place", "why"), [(WIDTH - 1, "negative"), (2 * WIDTH - 2, "more sources than examples")])
def test_impossible_sums_over_sources_are_named(place, why):
    program = echo("classification", 2, SCORES)
    x, y = sample("classification", 2)
    tally = sent(program, x, {"y": y, "sources": np.arange(600) // 6})
    tally[tally_size(program.spec) + place] = -1 if why == "negative" else 1
    assert why in contradiction_in(program.spec, tally)


#: For each owner its sources; the examples of a source; the share of the second class; how far a source decides whether
#: its answers are right, for each class; the weight of the first class; and `min_group`.
WORLDS = {
    "coin tosses for patients": ((12, 12, 12), 8, 0.5, (1, 1), 1, 10),
    "sites below min_group": ((4, 6, 8), 8, 0.5, (1, 1), 1, 10),
    "one source on each device": ((1,) * 12, 10, 0.5, (0.6, 0.6), 1, 1),
    "a rare class errs by patient": ((60, 60), 8, 0.12, (0, 1), 1, 10),
    "weights": ((40, 40), 4, 0.3, (0.5, 0.5), 20, 10),
}


@pytest.mark.parametrize("world", WORLDS)
def test_intervals_contain_the_true_score(world):
    owners, size, rare, likeness, weight, min_group = WORLDS[world]
    program = echo("classification", 2, SCORES, weighted=True)
    recalls = np.array([0.5, 0.5] if world.startswith("coin") else [0.8, 0.6])
    shares = np.array([weight * (1 - rare), rare])
    true = {"accuracy": recalls @ shares / shares.sum(), "balanced_accuracy": recalls.mean()}
    rng = np.random.default_rng(0)
    sources = np.arange(sum(owners)).repeat(size)
    hits, of_rows = [], []
    for _ in range(150):
        y = (rng.random(sum(owners)) < rare).astype(int)[sources]
        follows = rng.random(len(y)) < np.array(likeness)[y]
        is_right = np.where(follows, rng.random(sum(owners))[sources], rng.random(len(y))) < recalls[y]
        x = np.eye(2, dtype=np.float32)[np.where(is_right, y, 1 - y)]
        beside = {"y": y, "sources": sources, "sample_weight": np.where(y, 1, weight).astype(np.float32)}
        total = summed(program, x, beside, size * np.cumsum([0, *owners]), min_group)
        for tally, found in ((total, hits), (total[: tally_size(program.spec)], of_rows)):
            intervals = assess_tally(program.spec, tally).intervals
            found.append([intervals[name][0] <= true[name] <= intervals[name][1] for name in SCORES])
    assert np.mean(hits, 0).min() >= 0.9
    assert np.mean(of_rows, 0).min() < 0.85


@pytest.mark.parametrize("has_weights", [False, True])
def test_a_regressions_interval_is_that_of_the_pooled_examples(has_weights):
    program = echo("regression", 1, ("mae",), weighted=True)
    x, y = (one.repeat(6, 0) for one in sample("regression", 1, (100,)))
    beside = {"y": y, "sources": np.arange(600) // 6} | ({"sample_weight": draw_weights(600)} if has_weights else {})
    found = assess_tally(program.spec, summed(program, x, beside, (0, 60, 150, None)))
    pooled = assess_answers(program.spec, {}, y, x, beside=beside)
    assert found.intervals == {MAE: pytest.approx(pooled.intervals[MAE])}
    summary = judge_assessment({"mae": pooled.scores[MAE]}, found, "", is_private=False).summary
    assert "with 95 % confidence, over sources" in summary


@pytest.mark.parametrize("metrics", [("mae",), ("mae", "rmse"), ("mae", "r2")])
def test_a_regression_without_sources_has_an_interval_from_its_squared_errors(metrics):
    program = echo("regression", 1, metrics)
    x, y = sample("regression", 1)
    errors = np.abs(x - y)
    low, high = assess_tally(program.spec, summed(program, x, {"y": y})).intervals[MAE]
    assert errors.mean() - low == pytest.approx(1.964 * errors.std(ddof=1) / 600**0.5, rel=1e-3)
    assert high - errors.mean() > errors.mean() - low


@pytest.mark.parametrize("min_group", [1, 10])
def test_a_regression_on_one_source_has_no_interval(min_group):
    program = echo("regression", 1, ("mae", "rmse"))
    x, y = sample("regression", 1)
    assert not assess_tally(program.spec, sent(program, x, {"y": y, "sources": np.zeros(600)}, min_group)).intervals


@pytest.mark.parametrize(
    ("owners", "min_group"), [((12, 12, 12), 10), ((4, 6, 8), 10), ((12, 4, 4), 10), ((1,) * 12, 1)]
)
def test_a_regressions_interval_contains_the_true_error(owners, min_group):
    program = echo("regression", 1, ("mae", "r2"))
    rng = np.random.default_rng(0)
    sources = np.arange(sum(owners)).repeat(8)
    true = (1.04 * 2 / np.pi) ** 0.5
    hits, of_rows = [], []
    for _ in range(150):
        y = rng.normal(size=(len(sources), 1)).astype(np.float32)
        x = y + np.float32(rng.normal(size=(sum(owners), 1))[sources] + rng.normal(0, 0.2, y.shape))
        total = summed(program, x, {"y": y, "sources": sources}, 8 * np.cumsum([0, *owners]), min_group)
        for tally, found in ((total, hits), (total[: tally_size(program.spec)], of_rows)):
            low, high = assess_tally(program.spec, tally).intervals[MAE]
            found.append(low <= true <= high)
    assert np.mean(hits) >= 0.9
    assert np.mean(of_rows) < 0.7
