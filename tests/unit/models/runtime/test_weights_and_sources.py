"""Sample weights and sources in metrics and assessments, compared with scikit-learn and with repeated rows."""

import numpy as np
import pytest
from scipy.special import softmax
from sklearn import metrics as sk
from sklearn.dummy import DummyClassifier, DummyRegressor

from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES, Lineage, TensorSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import MAE, RMSE
from edgetrain.errors import DataInvalid
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.findings import findings_in
from edgetrain.models.detection.scoring import average_precision, precision_by_class
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.class_metrics import CLASS_METRICS
from edgetrain.models.runtime.metrics.evaluation import detections_in, evaluate
from edgetrain.models.runtime.metrics.number_metrics import NUMBER_METRICS
from edgetrain.models.runtime.metrics.task_metrics import measured
from tests.helpers.fakes.echoes import Echo, detections
from tests.helpers.fakes.programs import SPEC

ROWS = 300
RNG = np.random.default_rng(0)
CLASSES = RNG.choice(3, ROWS, p=(0.6, 0.3, 0.1))
LOGITS = np.float32(RNG.normal(size=(ROWS, 3)) + np.eye(3)[CLASSES]).round(1)
NUMBERS = np.float32(RNG.uniform(1, 3, (ROWS, 3)))
TIMES = RNG.integers(0, 5, ROWS)
WEIGHTS = np.float32(RNG.lognormal(size=ROWS) * (TIMES > 0))
THREE = SPEC.model_copy(update={"labels": ("a", "b", "c"), "metrics": ("accuracy",)})
TWO = THREE.model_copy(update={"labels": ("good", "fraud")})
CASES = {
    "classification": (CLASSES, LOGITS),
    "multilabel": (np.float32(NUMBERS > 2), LOGITS),
    "regression": (NUMBERS, np.abs(NUMBERS + LOGITS)),
}


def summary_of(found):
    return verdict_of({}, found, is_federated=True).summary


@pytest.mark.parametrize("kind", CASES)
def test_a_weight_counts_as_so_many_rows_in_every_metric(kind):
    names = [*NUMBER_METRICS, *(() if kind == "regression" else CLASS_METRICS)]
    labels, answers = CASES[kind]
    repeated = measured(kind, names, labels.repeat(TIMES, 0), answers.repeat(TIMES, 0))
    assert measured(kind, names, labels, answers, weights=TIMES * 1.0) == pytest.approx(repeated)


@pytest.mark.parametrize(
    ("kind", "steps"), [*((kind, ()) for kind in CASES), ("classification", (5,)), ("regression", (5,))]
)
def test_a_weight_counts_as_so_many_rows_in_an_assessment(kind, steps):
    labels, answers = (one.reshape(-1, *steps, *one.shape[1:]) for one in CASES[kind])
    spec = THREE.model_copy(update={"kind": kind, "y": (TensorSpec(name="y", shape=labels.shape[1:]),)})
    times = TIMES[: len(labels)]
    owners = np.array([*"uvw"] * (len(labels) // 3))
    weights = np.broadcast_to(times.reshape(-1, *[1] * len(steps)), (len(times), *steps))
    found = assess_answers(spec, {}, labels, answers, owners=[*owners], beside={SAMPLE_WEIGHT: weights})
    wanted = assess_answers(spec, {}, labels.repeat(times, 0), answers.repeat(times, 0), owners=[*owners.repeat(times)])
    assert found.scores == pytest.approx(wanted.scores)
    assert found.baseline == pytest.approx(wanted.baseline)
    assert [one.value for one in found.by_client.weakest] == pytest.approx(
        [one.value for one in wanted.by_client.weakest]
    )
    assert (found.examples, found.is_weighted) == (np.count_nonzero(times), True)
    assert all(times[one.row] for one in found.worst)
    assert Lineage.model_validate_json(Lineage().with_results(found).model_dump_json()).results == found.shortened()


def test_classes_have_the_weighted_figures_of_scikit_learn():
    given = {"sample_weight": WEIGHTS}
    chosen = LOGITS.argmax(1)
    spec = THREE.model_copy(update={"metrics": ("accuracy", "f1_score", "auc"), "loss": "softmax_cross_entropy"})
    metrics = evaluate(Echo(spec), {}, LOGITS, {SPEC.y[0].name: CLASSES, SAMPLE_WEIGHT: WEIGHTS})
    chances = softmax(LOGITS.astype(float), 1)
    assert metrics == pytest.approx(
        {
            "loss": sk.log_loss(CLASSES, chances, **given),
            "accuracy": sk.accuracy_score(CLASSES, chosen, **given),
            "f1_score": sk.f1_score(CLASSES, chosen, average="macro", **given),
            "auc": sk.roc_auc_score(CLASSES, chances, multi_class="ovr", **given),
        },
        abs=1e-3,
    )
    found = assess_answers(spec, metrics, CLASSES, LOGITS, beside={SAMPLE_WEIGHT: WEIGHTS})
    constant = DummyClassifier().fit(LOGITS, CLASSES, **given).predict(LOGITS)
    assert found.baseline["accuracy"] == pytest.approx(sk.accuracy_score(CLASSES, constant, **given))
    assert found.scores["balanced_accuracy"] == pytest.approx(sk.balanced_accuracy_score(CLASSES, chosen, **given))
    precision, recall, *_ = sk.precision_recall_fscore_support(CLASSES, chosen, **given)
    for at, name in enumerate(spec.labels):
        assert (found.classes[name].precision, found.classes[name].recall) == pytest.approx((precision[at], recall[at]))
    assert "weighted test examples" in summary_of(found)


def test_numbers_have_the_weighted_figures_of_scikit_learn():
    given = {"sample_weight": WEIGHTS}
    truth, answers = (one[:, :1] for one in CASES["regression"])
    x = truth + 0.1 * LOGITS[:, 1:2]
    shapes = {"x": TensorSpec(name="x", shape=(1,)), "y": (TensorSpec(name="y", shape=(1,)),)}
    spec = THREE.model_copy(update={"kind": "regression", "labels": ("n",), **shapes})
    found = assess_answers(spec, {}, truth, answers, x=x, beside={SAMPLE_WEIGHT: WEIGHTS})
    scorers = {MAE: sk.mean_absolute_error, RMSE: sk.root_mean_squared_error, "r2_score": sk.r2_score}
    assert found.scores == pytest.approx(
        {name: score(truth, answers, **given) for name, score in scorers.items()}, 1e-5
    )
    for name, strategy in ((MAE, "median"), (RMSE, "mean")):
        constant = DummyRegressor(strategy=strategy).fit(x, truth, **given).predict(x)
        assert found.baseline[name] == pytest.approx(scorers[name](truth, constant, **given), 1e-5)
        assert found.naive["input 1"][name] == pytest.approx(scorers[name](truth, x, **given), 1e-5)


def test_equal_weights_change_nothing_and_weights_of_zero_are_refused():
    plain = assess_answers(THREE, {}, CLASSES, LOGITS)
    assert assess_answers(THREE, {}, CLASSES, LOGITS, beside={SAMPLE_WEIGHT: np.full(ROWS, 3.0)}) == plain
    weightless = {SPEC.y[0].name: CLASSES, SAMPLE_WEIGHT: np.zeros(ROWS)}
    assert evaluate(Echo(THREE), {}, LOGITS, weightless, only_defined=True) == {}
    with pytest.raises(DataInvalid, match="all 300 test examples have the sample_weight 0"):
        evaluate(Echo(THREE), {}, LOGITS, weightless)


def test_true_probabilities_of_a_thinned_class_get_no_warning_and_true_trades():
    rng = np.random.default_rng(0)
    logits = rng.normal(-4, 1.5, 60_000)
    fraud = rng.random(len(logits)) < 1 / (1 + np.exp(-logits))
    kept = fraud | (rng.random(len(logits)) < 0.05)
    sample = TWO, {}, fraud[kept].astype(int), logits[kept, None]
    assert assess_answers(*sample).miscalibration is not None
    found = assess_answers(*sample, beside={SAMPLE_WEIGHT: np.where(fraud, 1.0, 20)[kept]})
    assert found.miscalibration is None
    (trade,), (whole,) = found.trades, assess_answers(TWO, {}, fraud.astype(int), logits[:, None]).trades
    ours, true = ({row.threshold: (row.found, row.false_alarms) for row in one.rows} for one in (trade, whole))
    assert (trade.label, trade.is_weighted) == ("fraud", True)
    assert ours[0.1] == pytest.approx(true[0.1], rel=0.1)


def test_a_detectors_image_counts_as_so_many_images():
    program, x, objects = detections()
    labels, times = program.spec.labels, TIMES[:60]
    found, objects = detections_in(program.spec, x[:60]), objects[:60]
    repeated = [found[row] for row in np.arange(60).repeat(times)], objects.repeat(times, 0), labels
    for score in (average_precision, precision_by_class):
        assert score(found, objects, labels, times) == pytest.approx(score(*repeated), abs=1e-9)
    findings = findings_in(found, objects, labels, 0.5, beside={SAMPLE_WEIGHT: times})
    assert findings.ap50 == pytest.approx(average_precision(*repeated)["ap50"])
    assert findings.pictures == np.count_nonzero(times)


def test_the_verdict_counts_sources():
    # Two patients have the class that is never answered, and the model is sure of every answer.
    truth = np.repeat([0] * 11 + [1] * 11 + [2] * 2, 8)
    answers = 4.0 * np.eye(3)[np.repeat([0] * 12 + [1] * 12, 8)]
    sources = np.arange(24).repeat(8)
    as_rows = assess_answers(THREE, {}, truth, answers)
    found = assess_answers(THREE, {}, truth, answers, beside={SOURCES: sources})
    assert (as_rows.never_given, found.never_given) == (("c",), ())
    assert as_rows.miscalibration is not None
    assert found.miscalibration is None
    assert found.effective_examples == pytest.approx(24)
    assert "on 192 test examples of 24 sources," in summary_of(found)
    alone = assess_answers(THREE, {}, truth, answers, beside={SOURCES: 0 * sources})
    assert (alone.intervals, alone.miscalibration) == ({}, None)
    assert "of one source, which cannot show how much sources differ" in summary_of(alone)


def test_an_assessment_that_has_only_clients_still_names_them():
    stored = assess_answers(THREE, {}, CLASSES, LOGITS).model_dump() | {"clients": 5}
    assert "300 test examples of 5 clients," in summary_of(Assessment(**stored))


@pytest.mark.parametrize("count", [4, 10, 40])
@pytest.mark.parametrize("rare", [0.5, 0.15])
def test_the_balanced_accuracy_of_memorised_sources_is_covered(count, rare):
    rng = np.random.default_rng(0)
    hits = []
    while len(hits) < 150:
        sources = np.arange(count).repeat(np.ceil(rng.lognormal(1.5, 1, count)).astype(int))
        truth = (rng.random(count) < rare).astype(int)
        is_right = rng.random(count) < np.where(truth, 0.7, 0.9)
        if truth.any() and not truth.all():
            answers = np.eye(2)[np.where(is_right, truth, 1 - truth)][sources]
            found = assess_answers(TWO, {}, truth[sources], answers, beside={SOURCES: sources})
            hits.append(found.intervals["balanced_accuracy"][0] <= 0.8 <= found.intervals["balanced_accuracy"][1])
    assert np.mean(hits) >= 0.9


def test_errors_in_a_few_heavy_rows_are_covered():
    rng = np.random.default_rng(0)
    hits = 0
    for _ in range(200):
        is_heavy = rng.random(400) < 0.05
        answers = np.eye(2)[(is_heavy & (rng.random(400) < 0.5)).astype(int)]
        found = assess_answers(TWO, {}, np.zeros(400, int), answers, beside={SAMPLE_WEIGHT: 1.0 + 19 * is_heavy})
        hits += found.intervals["accuracy"][0] <= 1 - 0.5 / 1.95 <= found.intervals["accuracy"][1]
    assert hits >= 180


@pytest.mark.parametrize("count", [4, 12])
def test_the_average_precision_of_clips_is_covered(count):
    rng = np.random.default_rng(0)
    sources = np.arange(count).repeat(3)
    objects = np.tile(np.float32([0, 0.1, 0.1, 0.5, 0.5, 0]), (len(sources), 1, 1))
    hits = 0
    for _ in range(60):
        is_found = rng.random(count) < 0.8
        detected = [[Detection(0, 0.9, 0.1, 0.1, 0.5, 0.5)] * int(is_found[source]) for source in sources]
        low, high = findings_in(detected, objects, ["a"], 0.5, beside={SOURCES: sources}).interval
        hits += low <= 0.8 <= high
    assert hits >= 54
