"""The linear learner's two sides, beside scikit-learn."""

import numpy as np
import pytest
from scipy.special import expit, softmax
from sklearn.datasets import load_breast_cancer, load_diabetes, load_digits
from sklearn.linear_model import LogisticRegression, Ridge, RidgeCV
from sklearn.metrics import log_loss, r2_score
from sklearn.preprocessing import scale

from edgetrain.contracts.learners import Linear
from edgetrain.errors import DataInvalid, TaskInvalid
from edgetrain.federated.learners.base import Step
from edgetrain.federated.learners.linear.algebra import RidgeSystem
from edgetrain.federated.learners.registry import create_learner
from edgetrain.inputs.audio.spec import Sound
from edgetrain.inputs.logs.spec import Windows
from edgetrain.tasks.compiler.linear import complete_settings
from tests.helpers.linear import make_spec, solve


def draw_classes(count, features, classes, distance=1.0):
    rng = np.random.default_rng(0)
    y = np.arange(count) % classes
    return distance * rng.normal(size=(classes, features))[y] + rng.normal(size=(count, features)), y


def apply(layer, x):
    return np.float64(x) @ layer[0] + layer[1]


@pytest.mark.parametrize("shape", [(60, 37), (9, 37), (5, 1)])
def test_solutions_errors_and_degrees_of_freedom_are_those_of_ridge(shape):
    rng = np.random.default_rng(0)
    penalties = np.array([0.1, 30.0])
    x = rng.normal(size=shape)
    y = rng.normal(size=(shape[0], 2))
    system = RidgeSystem(x.T @ x, x.T @ y)
    eigenvalues = np.linalg.eigvalsh(x.T @ x)
    ridge = Ridge(penalties, fit_intercept=False).fit(x, y)
    freedom, explained = system.measure_fits(penalties)
    assert system.solve(penalties) == pytest.approx(ridge.coef_.T)
    assert explained.diagonal() == pytest.approx((y**2 - (y - ridge.predict(x)) ** 2).sum(0))
    assert freedom[:, 0] == pytest.approx([(eigenvalues / (eigenvalues + one)).sum() for one in penalties])


@pytest.mark.parametrize(("load", "count"), [(load_digits, 900), (load_digits, 50), (load_breast_cancer, 300)])
def test_classes_are_about_as_good_as_with_logistic_regression(load, count):
    x, y = load(return_X_y=True)
    train, test = np.split(np.random.default_rng(0).permutation(len(x)), [count])
    found = softmax(apply(solve(make_spec(x.shape[1], y.max() + 1), x[train], y[train]), x[test]), 1)
    wanted = LogisticRegression().fit(scale(x)[train], y[train]).predict_proba(scale(x)[test])
    accuracy = np.mean(found.argmax(1) == y[test])
    assert accuracy > np.mean(wanted.argmax(1) == y[test]) - 0.03
    assert log_loss(y[test], found) < log_loss(y[test], wanted) + 0.1
    assert found.max(1).mean() == pytest.approx(accuracy, abs=0.06)


@pytest.mark.parametrize("distance", [0, 0.15])
def test_fewer_examples_than_features_do_not_make_it_overconfident(distance):
    x, y = draw_classes(3000, 300, 2, distance)
    found = softmax(apply(solve(make_spec(300, 2), x[:150], y[:150]), x[150:]), 1)
    assert found.max(1).mean() == pytest.approx(np.mean(found.argmax(1) == y[150:]), abs=0.08)


def test_repeated_examples_give_the_model_of_the_originals():
    x, y = draw_classes(60, 50, 3, 0.3)
    repeated = solve(make_spec(50, 3, settings=Linear(repeats=4)), x.repeat(4, 0), y.repeat(4))
    assert np.vstack(repeated) == pytest.approx(np.vstack(solve(make_spec(50, 3), x, y)))


def test_a_series_gets_the_same_predictions_with_a_confidence_that_holds_for_other_recordings():
    x, y = (one.repeat(6, 0) for one in draw_classes(1000, 100, 3, 0.3))
    x += np.random.default_rng(1).normal(size=x.shape)
    plain, series = (
        softmax(apply(solve(make_spec(100, 3, settings=Linear(is_series=one)), x[:300], y[:300]), x[300:]), 1)
        for one in (False, True)
    )
    assert np.array_equal(plain.argmax(1), series.argmax(1))
    accuracy = np.mean(series.argmax(1) == y[300:])
    assert abs(series.max(1).mean() - accuracy) < 0.05 < plain.max(1).mean() - accuracy


def test_the_kind_of_input_says_how_examples_repeat_unless_the_user_does():
    windows = Windows(channels=("a",), rate=50, length=128, hop=32)
    assert complete_settings(Linear(), windows) == Linear(repeats=4, is_series=True)
    assert complete_settings(Linear(is_series=False), windows) == Linear(repeats=4, is_series=False)
    assert complete_settings(Linear(), Sound(copies=2)) == Linear(repeats=1, is_series=True)


def test_numbers_of_very_different_scales_are_as_good_as_with_ridge():
    x, y = load_diabetes(return_X_y=True)
    wanted = RidgeCV(np.logspace(-4, 2)).fit(x[:300], y[:300]).score(x[300:], y[300:])
    x = (x + 1) * np.logspace(-6, 9, 10)
    y = y[:, None] * [1e-7, 1e7]
    found = apply(solve(make_spec(10, 2, "regression"), x[:300], y[:300]), x[300:])
    assert r2_score(y[300:], found, multioutput="raw_values") == pytest.approx(wanted, abs=0.005)


@pytest.mark.parametrize(("features", "factor"), [(7, 1e9), (260, 1e-3), (260, 1e4)])
def test_any_division_gives_the_same_bytes(features, factor, monkeypatch):
    monkeypatch.setattr("edgetrain.federated.learners.linear.learner.ROWS_AT_ONCE", 32)
    x, y = draw_classes(90, features, 3)
    spec = make_spec(features, 3)
    weights = np.linspace(0.1, 2, 90)
    whole = solve(spec, x * factor, y, weights)
    divided = solve(spec, x * factor, y, weights, np.split(np.argsort(y), [1, 30, 77]))
    assert np.vstack(whole).tobytes() == np.vstack(divided).tobytes()
    assert softmax(apply(whole, x * factor), 1) == pytest.approx(
        softmax(apply(solve(spec, x, y, weights), x), 1), abs=1e-3
    )


@pytest.mark.parametrize(("value", "words"), [(2e5, "features are too large.*Rescaling"), (1e-5, "too small")])
def test_features_are_neither_clipped_nor_rounded_away(value, words):
    with pytest.raises(DataInvalid, match=words):
        solve(make_spec(257, 2), np.full((1, 257), value), np.zeros(1))


def test_one_logit_and_several_labels_agree_with_two_classes():
    x, y = draw_classes(200, 5, 2)
    wanted = softmax(apply(solve(make_spec(5, 2), x, y), x), 1)
    assert expit(apply(solve(make_spec(5, 2, outputs=1), x, y), x)) == pytest.approx(wanted[:, 1:], abs=1e-5)
    found = expit(apply(solve(make_spec(5, 4, "multilabel"), x, np.c_[1 - y, y, y < 0, y < 2]), x))
    assert found[:, :2] == pytest.approx(wanted, abs=1e-5)
    assert found[:, 2:].mean(0) == pytest.approx([1 / 202, 201 / 202], abs=1e-5)


@pytest.mark.parametrize("class_weight", ["balanced", (1.0, 9.0)])
def test_class_weights_multiply_the_odds(class_weight):
    x, y = draw_classes(200, 5, 10)
    weights = None if class_weight == "balanced" else np.where(y == 0, 9, 1)
    weighted = solve(make_spec(5, 2, outputs=1, class_weight=class_weight), x, y == 0, weights)
    assert apply(weighted, x) - apply(solve(make_spec(5, 2, outputs=1), x, y == 0), x) == pytest.approx(np.log(9), 1e-4)


def test_examples_count_by_their_weights():
    _, bias = solve(make_spec(1, 1, "regression"), np.ones((3, 1)), np.c_[[0, 4, 99]], np.array([1, 3, 0]))
    assert bias == pytest.approx(3)


@pytest.mark.parametrize("counts", [(90, 90, 3, 0), (1, 1, 1, 0), (0, 1, 0, 0), (0, 0, 9, 0)])
def test_rare_classes_are_found_and_absent_ones_never(counts):
    x, y = draw_classes(800, 30, 4, 2)
    rows = np.arange(800) // 4 < np.array(counts)[y]
    counts = np.array(counts)
    found = apply(solve(make_spec(30, 4), x[rows], y[rows]), x).argmax(1)
    assert counts[found].all()
    assert np.mean((found == y)[counts[y] > 0]) > 0.95


def test_many_features_are_projected_and_too_many_refused(monkeypatch):
    with pytest.raises(TaskInvalid, match="at most 8,192 features"):
        make_spec(8193, 2)
    assert make_spec(8192, 1000).learner.sums < 8_000_000
    monkeypatch.setattr("edgetrain.limits.MAX_SOLVED_FEATURES", 20)
    x, y = draw_classes(400, 50, 3, 2)
    x[:, :30] = 1
    assert np.mean(apply(solve(make_spec(50, 3), x[:200], y[:200]), x).argmax(1) == y) > 0.99


@pytest.mark.parametrize("kind", ["classification", "multilabel", "regression"])
def test_false_sums_give_a_finite_model(kind):
    learner = create_learner(make_spec(4, 3, kind))
    rng = np.random.default_rng(0)
    for _ in range(100):
        total = rng.integers(-(2**61), 2**63, learner.sums) >> rng.integers(64, size=learner.sums)
        total *= rng.random(learner.sums) < rng.random()
        assert all(np.isfinite(one).all() for one in learner.compute_next_model({}, total, Step(1, 0)).values())


@pytest.mark.parametrize(("examples", "scale"), [(12, 1), (200, 1), (12, 0)])
def test_the_faster_solution_for_measured_models_differs_only_by_rounding(examples, scale):
    rng = np.random.default_rng(5)
    x = scale * rng.normal(size=(examples, 20))
    y = x[:, :2] + rng.normal(size=(examples, 2)) * [0.1, 2]
    exact, fast = (solve(make_spec(20, 2, "regression"), x, y, is_exact=one) for one in (True, False))
    np.testing.assert_allclose(np.vstack(fast), np.vstack(exact), atol=1e-6)
