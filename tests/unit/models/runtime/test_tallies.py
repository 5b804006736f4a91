"""The sum of sites' tallies gives the metrics of all their examples together."""

from fractions import Fraction
from itertools import pairwise

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from sklearn import metrics as sk

from edgetrain import limits
from edgetrain.errors import DataInvalid, ModelDiverged
from edgetrain.federated.sums.wide_sums import MAX_SUM, decode_digits, encode_digits
from edgetrain.models.detection.baselines import constant_metrics
from edgetrain.models.detection.thresholds import DOUBTS, counts_of, lowest_doubtful
from edgetrain.models.runtime.metrics.class_metrics import CLASS_METRICS
from edgetrain.models.runtime.metrics.evaluation import detections_in, evaluate, thresholds_for
from edgetrain.models.runtime.metrics.number_metrics import NUMBER_METRICS
from edgetrain.models.runtime.metrics.tallies import (
    contradiction_in,
    examples_of,
    metrics_of,
    tally_of,
    tally_size,
    thresholds_in,
)
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.echoes import detections, echo, sample

OF_HISTOGRAMS = ("auc", "micro_auc", "pr_auc")
ALL = (*CLASS_METRICS, *NUMBER_METRICS)
#: Sites of unequal sizes, among them one without examples and one with a single example.
CUTS = (0, 0, 1, 60, 150, None)


def summed(program, x, y, weights=None, cuts=CUTS):
    parts = [slice(*pair) for pair in pairwise(cuts)]
    tallies = [tally_of(program, weights or {}, x[part], {"y": y[part]}) for part in parts]
    assert {(tally.dtype, tally.shape) for tally in tallies} == {(np.dtype(np.int64), (tally_size(program.spec),))}
    return np.sum(tallies, 0)


def assert_as_evaluated(program, x, y, *, only_defined=False, near=0.003):
    found = metrics_of(program.spec, summed(program, x, y), only_defined=only_defined)
    wanted = evaluate(program, {}, x, {"y": y}, only_defined=only_defined)
    assert [*found] == [*wanted]
    for name, value in wanted.items():
        assert found[name] == pytest.approx(
            value, rel=1e-9, abs=near if name in (*OF_HISTOGRAMS, "ap50", "ap") else 1e-12
        ), name
    return found


@pytest.mark.parametrize(
    ("kind", "width"),
    [
        ("classification", 2),
        ("classification", 7),
        ("multilabel", 1),
        ("multilabel", 2),
        ("regression", 1),
        ("regression", 3),
    ],
)
def test_every_metric_is_that_of_all_examples(kind, width):
    metrics = (*(NUMBER_METRICS if kind == "regression" else ALL), "rmse", "r2", "first_score")
    if kind == "multilabel":  # it is infinite for an example without labels
        metrics = tuple(name for name in metrics if name != "categorical_hinge")
    x, y = sample(kind, width)
    order = np.argsort(y.reshape(len(y), -1)[:, 0], kind="stable")  # some sites have only one class
    assert_as_evaluated(echo(kind, width, metrics), x[order], y[order])


def test_one_logit_for_two_classes():
    x, y = sample("multilabel", 1)
    assert_as_evaluated(echo("classification", 2, ALL, loss="binary_crossentropy"), x, y[:, 0])


def test_padding_does_not_count():
    x, y = sample("classification", 4, (300, 5))
    x[:60, 1:] = 0
    x[0] = 0
    program = echo("classification", 4, (*ALL, "first_score"), (5,), masked=True)
    assert_as_evaluated(program, x, y)
    assert not tally_of(program, {}, x[:1], {"y": y[:1]}).any()


@pytest.mark.parametrize("only_defined", [False, True])
@pytest.mark.parametrize("kind", ["classification", "regression"])
def test_metrics_that_divide_by_zero(kind, only_defined):
    x, y = sample(kind, 2)
    program = echo(kind, 2, tuple(NUMBER_METRICS) if kind == "regression" else ALL)
    y = np.full_like(y, 0.1) if kind == "regression" else np.zeros_like(y)
    found = assert_as_evaluated(program, x, y, only_defined=only_defined, near=0)
    assert ("r2_score" in found) != only_defined


def test_scikit_learn_agrees():
    x, y = sample("classification", 5)
    program = echo("classification", 5, ("accuracy", "f1", "precision", "recall", "auc"))
    chances = np.exp(x) / np.exp(x).sum(1, keepdims=True)
    chosen = x.argmax(1)
    assert metrics_of(program.spec, summed(program, x, y)) == {
        "loss": pytest.approx(sk.log_loss(y, chances)),
        "accuracy": pytest.approx(sk.accuracy_score(y, chosen)),
        "f1": pytest.approx(sk.f1_score(y, chosen, average="macro")),
        "precision": pytest.approx(sk.precision_score(y, chosen, average="macro")),
        "recall": pytest.approx(sk.recall_score(y, chosen, average="macro")),
        "auc": pytest.approx(sk.roc_auc_score(y, chances, multi_class="ovr"), abs=0.0005),
    }


@pytest.mark.parametrize(("scale", "mean"), [(1, 0), (1e-9, 0), (1e15, 0), (1, 1e6)])
def test_numbers_of_any_size(scale, mean):
    x, y = (np.float32(values * scale + mean) for values in sample("regression", 2))
    program = echo("regression", 2, ("mae", "r2"))
    x64 = x.astype(np.float64)
    y64 = y.astype(np.float64)
    wanted = {
        "loss": sk.mean_squared_error(y64, x64),
        "mae": sk.mean_absolute_error(y64, x64),
        "r2": sk.r2_score(y64, x64),
    }
    assert metrics_of(program.spec, summed(program, x, y)) == pytest.approx(wanted, rel=1e-8, abs=0)


def test_a_thousand_tallies_do_not_overflow():
    x, y = (np.float32(-1e15 * values) for values in sample("regression", 2))
    program = echo("regression", 2, ("mae", "r2"))
    tally = tally_of(program, {}, x, {"y": y})
    assert examples_of(1000 * tally) == 600_000
    assert metrics_of(program.spec, 1000 * tally) == metrics_of(program.spec, tally)


@given(st.lists(st.floats(-1e46, 1e46).filter(lambda value: not 0 < abs(value) < 1e-30), min_size=1, max_size=9))
def test_wide_sums_are_exact(values):
    digits = [encode_digits([Fraction(value)]) for value in values]
    assert np.abs(digits).max() <= 2**52
    assert decode_digits(np.sum(digits, 0)) == [sum(map(Fraction, values))]


def test_a_number_that_is_too_large_is_refused():
    with pytest.raises(OverflowError):
        encode_digits([Fraction(-MAX_SUM)])
    x, y = sample("regression", 1)
    with pytest.raises(ModelDiverged, match="cannot be added"):
        tally_of(echo("regression", 1, ("r2",)), {}, x * np.float32(1e30), {"y": y})


@pytest.mark.filterwarnings("ignore:invalid value")
def test_a_metric_that_is_not_a_number_at_one_site_is_left_out():
    x, y = sample("regression", 1)
    x[0] = -1
    program = echo("regression", 1, ("poisson", "mae"))
    assert [*metrics_of(program.spec, summed(program, x, y))] == ["loss", "mae"]


@pytest.mark.parametrize(
    ("width", "kept"), [(62, ["auc", "f1", "accuracy"]), (1000, ["f1", "accuracy"]), (6000, ["accuracy"])]
)
def test_metrics_that_do_not_fit_are_left_out(width, kept):
    program = echo("classification", width, ("auc", "f1", "accuracy"))
    x, y = sample("classification", width, (200,))
    found = metrics_of(program.spec, summed(program, x, y))
    wanted = evaluate(program, {}, x, {"y": y})
    assert tally_size(program.spec) <= limits.TALLY_NUMBERS
    assert found == pytest.approx({name: wanted[name] for name in ("loss", *kept)}, abs=0.003)


def test_a_detectors_average_precision():
    found = assert_as_evaluated(*detections(), near=0.005)
    assert 0.1 < found["ap"] < found["ap50"] < 0.9


@pytest.mark.parametrize("constant_box", [False, True])
def test_a_detectors_thresholds_and_constant_box_are_those_of_the_pooled_images(constant_box):
    program, x, y = detections()
    y = y.copy()
    layout = {"constant_box": constant_box}
    y[:120, 1] = (2, 0.25, 0.25, 0.75, 1, 0)
    total = sum(tally_of(program, {}, x[a:b], {"y": y[a:b]}, **layout) for a, b in pairwise(CUTS))
    assert contradiction_in(program.spec, total, **layout) is None
    exact = tuple(thresholds_for(program.spec, x, y))
    assert thresholds_in(program.spec, total, **layout) == pytest.approx(exact, abs=0.016)
    constant = metrics_of(program.spec, total, **layout).get("constant_ap50")
    assert constant == (pytest.approx(120 / 200 / 3, abs=0.01) if constant_box else None)
    assert thresholds_in(program.spec, np.zeros_like(total), **layout) is None


def test_thresholds_from_a_tally_are_as_good_as_the_exact_ones_where_the_best_f1_is_flat():
    program, x, y = detections()
    counts = counts_of(detections_in(program.spec, x), y, program.spec.labels)

    def judged(least, doubt):
        """Return the F1 score, and the doubtful detections for each image."""
        shown = counts.scores >= least
        found = counts.right + counts.wrong
        doubtful = (counts.scores >= lowest_doubtful(least, doubt)) & (counts.scores < doubt)
        return 2 * counts.right[shown].sum() / (found[shown].sum() + counts.objects), found[doubtful].sum() / len(x)

    tally = tally_of(program, {}, x, {"y": y}, constant_box=True)
    f1, doubts = judged(*thresholds_in(program.spec, tally, constant_box=True))
    assert f1 == pytest.approx(judged(*thresholds_for(program.spec, x, y))[0], abs=0.015)
    assert doubts == pytest.approx(DOUBTS, abs=0.03)


def test_the_constant_box_of_a_tally_scores_about_as_the_median_box_does():
    program, x, y = detections()
    y = np.full_like(y, -1)
    y[:, 0] = (0, 0.23, 0.2, 0.74, 0.9, 0)  # one large object, somewhere near the middle
    y[:, 0, 1:5] += np.tile(np.random.default_rng(0).uniform([-0.2, -0.2], [0.2, 0.1], (len(y), 2)), 2)
    tally = tally_of(program, {}, x, {"y": y}, constant_box=True)
    exact = constant_metrics(y, program.spec.labels)["constant_ap50"]
    assert 0.3 < exact < 0.8
    assert metrics_of(program.spec, tally, constant_box=True)["constant_ap50"] == pytest.approx(exact, abs=0.07)


@pytest.mark.parametrize(("classes", "of_sites"), [(1, 16_379), (3, 16_383), (11, 16_245), (80, 16_249)])
def test_the_constant_box_fits_and_sites_keep_their_layout(classes, of_sites):
    spec = task_spec(get_task("detection").with_labels(tuple(map(str, range(classes)))), "model", ())
    assert tally_size(spec) == of_sites
    tally = np.ones(tally_size(spec, constant_box=True), np.int64)
    assert len(tally) <= limits.TALLY_NUMBERS
    wanted = {*metrics_of(spec, np.ones(of_sites, np.int64)), "constant_ap50"}
    assert metrics_of(spec, tally, constant_box=True).keys() == wanted


@pytest.mark.tensorflow
def test_a_real_program(network, program, examples):
    x, y = examples(33)
    tally = summed(program, x, y["y"], network.weights, (0, 5, None))
    assert examples_of(tally) == 33
    assert metrics_of(program.spec, tally) == pytest.approx(evaluate(program, network.weights, x, y))


def test_no_examples_give_no_metrics_and_another_size_is_refused():
    program = echo("classification", 2, ALL)
    x, y = sample("classification", 2, (0,))
    tally = tally_of(program, {}, x, {"y": y})
    assert (tally.any(), examples_of(tally), metrics_of(program.spec, tally)) == (False, 0, {})
    with pytest.raises(DataInvalid, match=r"expected .* numbers for task toy"):
        metrics_of(program.spec, tally[1:])


@pytest.mark.parametrize("kind", ["classification", "regression"])
def test_a_tally_that_makes_no_sense_gives_only_finite_metrics(kind):
    spec = echo(kind, 3, tuple(NUMBER_METRICS) if kind == "regression" else ALL).spec
    for seed in range(20):
        rng = np.random.default_rng(seed)
        tally = rng.integers(-(2**62), 2**62, tally_size(spec)) * (rng.random(tally_size(spec)) < seed / 19)
        tally[:2] = 5
        assert np.isfinite([*metrics_of(spec, tally).values()]).all()
