"""The linear layer that is refined in further rounds, beside scikit-learn."""

import numpy as np
import pytest
from scipy.special import expit, softmax
from sklearn.datasets import load_breast_cancer, load_digits
from sklearn.linear_model import LogisticRegression, RidgeCV
from sklearn.metrics import log_loss, r2_score
from sklearn.preprocessing import normalize, scale

from edgetrain.contracts.learners import Linear, RescaledLinear
from edgetrain.errors import DataInvalid, TaskInvalid
from edgetrain.federated.learners.base import WORK, Batch, Step
from edgetrain.federated.learners.linear.matrices import multiply_features, split_features
from edgetrain.federated.learners.registry import create_learner
from tests.helpers.linear import learn, make_spec, solve

REFINED = Linear(refine=True)
ENCODED = 40
WORDS = 600
TRAIN = slice(800)
TEST = slice(800, None)


def draw_texts(encoded=1.0, words=1.0, outputs=4):
    """Return features like an encoder's and hashed words, and scores that depend on each block by its factor."""
    rng = np.random.default_rng(0)
    dense = normalize(rng.normal(size=(2400, ENCODED)) @ rng.normal(size=(ENCODED, ENCODED)) + 3)
    sparse = normalize(rng.random((2400, WORDS)) < 2 / (np.arange(WORDS) + 5))
    parts = [scale(block @ rng.normal(size=(block.shape[1], outputs))) for block in (dense, sparse)]
    return np.hstack([dense, sparse]), 3 * (encoded * parts[0] + words * parts[1])


def choose_classes(scores):
    return (scores + np.random.default_rng(1).gumbel(size=scores.shape)).argmax(1)


def apply(model, x):
    return np.float64(x) @ model["kernel"] + model["bias"]


def find_best_loss(x, y, train=TRAIN, test=TEST):
    """Return the test loss of the logistic regression whose penalty is the best on the test examples."""
    fits = (LogisticRegression(alpha=one, max_iter=300).fit(x[train], y[train]) for one in (3, 1, 0.3, 0.1, 0.03, 0.01))
    return min(log_loss(y[test], fit.predict_proba(x[test])) for fit in fits)


@pytest.mark.parametrize("digits", [2, 4])
def test_products_of_full_and_listed_columns_are_those_of_numpy(digits):
    rng = np.random.default_rng(0)
    x = np.round(rng.normal(size=(400, 30)) * 4096 * (rng.random((400, 30)) < np.geomspace(1e-3, 2, 30))) / 64
    kernel = rng.normal(size=(30, 3))
    matrices = split_features(x, digits)
    assert any(len(one.rows) and one.block.size for one in matrices)
    assert multiply_features(matrices, kernel, np.abs(kernel).max(0)) == pytest.approx(x @ kernel, abs=1e-5)


@pytest.mark.parametrize(("load", "count"), [(load_digits, 900), (load_breast_cancer, 300)])
def test_few_features_of_any_scale_reach_a_logistic_regression(load, count):
    x, y = load(return_X_y=True)
    train, test = np.split(np.random.default_rng(0).permutation(len(x)), [count])
    raw = x * np.geomspace(1e-3, 1e4, x.shape[1])
    models = learn(make_spec(x.shape[1], y.max() + 1, settings=REFINED), raw[train], y[train])
    solved = solve(make_spec(x.shape[1], y.max() + 1), raw[train], y[train])
    assert np.array_equal(models[0]["kernel"], solved[0]), "one round gives the solved layer"
    first, last = (log_loss(y[test], softmax(apply(model, raw[test]), 1)) for model in (models[0], models[-1]))
    assert last < min(first, find_best_loss(scale(x), y, train, test) + 0.02)


@pytest.mark.parametrize(("encoded", "words"), [(1, 1), (0, 1), (1, 0)])
def test_each_block_of_many_features_counts_as_much_as_it_helps(encoded, words):
    x, scores = draw_texts(encoded, words)
    y = choose_classes(scores)
    models = learn(make_spec(x.shape[1], 4, settings=REFINED), x[TRAIN], y[TRAIN])
    losses = [log_loss(y[TEST], softmax(apply(model, x[TEST]), 1)) for model in models]
    assert losses[-1] < 1.06 * min(find_best_loss(block, y) for block in (x, x[:, :ENCODED], x[:, ENCODED:]))
    assert max(losses) < (losses[-1] + np.log(4)) / 2, "any round may be the last"
    assert len(models) < 20, "it has converged"


def test_a_column_of_numbers_is_not_penalised_like_a_useless_encoder():
    x, _ = draw_texts()
    number = np.random.default_rng(2).normal(size=(len(x), 1))
    y = choose_classes(number * [0, 3])
    both = np.hstack([x, number])
    model = learn(make_spec(both.shape[1], 2, outputs=1, settings=REFINED), both[TRAIN], y[TRAIN])[-1]
    assert log_loss(y[TEST], expit(apply(model, both[TEST]))) < find_best_loss(number, y) + 0.02


def test_random_labels_give_no_confidence():
    x, scores = draw_texts(0, 0)
    y = choose_classes(scores)
    model = learn(make_spec(x.shape[1], 4, settings=REFINED), x[TRAIN], y[TRAIN])[-1]
    assert log_loss(y[TEST], softmax(apply(model, x[TEST]), 1)) < np.log(4) + 0.05


def test_tags_are_logistic_regressions():
    x, scores = draw_texts(outputs=2)
    y = np.random.default_rng(1).random(scores.shape) < expit(scores - [0, 7])
    found = expit(apply(learn(make_spec(x.shape[1], 2, "multilabel", settings=REFINED), x[TRAIN], y[TRAIN])[-1], x))
    for tag in range(2):
        assert log_loss(y[TEST, tag], found[TEST, tag]) < 1.06 * find_best_loss(x, y[:, tag])


def test_numbers_of_any_size_reach_a_ridge_regression_behind_a_rescaling():
    x, scores = draw_texts(outputs=2)
    y = (scores + np.random.default_rng(1).normal(size=scores.shape)) * [1e4, 1] + [1e6, 0]
    spec = make_spec(x.shape[1], 2, "regression", settings=RescaledLinear(refine=True, scale=50, offset=7))
    found = 50 * apply(learn(spec, x[TRAIN], y[TRAIN])[-1], x[TEST]) + 7
    wanted = RidgeCV(np.geomspace(0.01, 10, 10)).fit(x[TRAIN], y[TRAIN]).predict(x[TEST])
    assert r2_score(y[TEST], found) > r2_score(y[TEST], wanted) - 0.01


@pytest.mark.parametrize("features", [slice(ENCODED), slice(None)])
def test_no_division_of_the_examples_changes_a_bit(features):
    x, scores = draw_texts()
    x = 3 * x[:300, features]
    y = choose_classes(scores)[:300]
    weights = np.random.default_rng(0).uniform(0, 5000, len(x))
    spec = make_spec(x.shape[1], 4, settings=REFINED)
    by_class = [[0], *(1 + np.flatnonzero(y[1:] == label) for label in range(4))]
    pooled, divided = (learn(spec, x, y, weights, [clients] * 5)[-1] for clients in ([slice(None)], by_class))
    assert {name: one.tobytes() for name, one in pooled.items()} == {n: one.tobytes() for n, one in divided.items()}


def test_other_clients_may_take_part_in_each_round():
    x, scores = draw_texts()
    y = choose_classes(scores)
    rng = np.random.default_rng(0)
    cohorts = [[rng.permutation(800)[:600]] for _ in range(20)]
    model = learn(make_spec(x.shape[1], 4, settings=REFINED), x, y, cohorts=cohorts)[-1]
    assert log_loss(y[TEST], softmax(apply(model, x[TEST]), 1)) < 1.1 * find_best_loss(x, y, slice(600))


@pytest.mark.parametrize("features", [slice(ENCODED), slice(None)])
def test_examples_count_by_their_weights_and_classes_by_their_priors(features):
    x, scores = draw_texts(outputs=3)
    x = x[:, features]
    y = choose_classes(scores + np.array([3, 0, 0]))

    def fit(labels, weights, **more):  # the fourth class has no examples
        return learn(make_spec(x.shape[1], 4, settings=REFINED, **more), x[: len(labels)], labels, weights)[-1]

    plain = apply(fit(y[TRAIN], None), x[TEST])
    assert softmax(plain, 1)[:, 3].mean() < 0.002
    wrong = np.append(y[TRAIN], np.zeros(200))
    weighted = apply(fit(wrong, np.repeat([1000, 0], [800, 200])), x[TEST])
    assert softmax(weighted, 1) == pytest.approx(softmax(plain, 1), abs=0.01)
    factors = np.array([1, 5, 2, 1])
    cases = ("balanced", None, 1 / np.bincount(y[TRAIN])), (tuple(map(float, factors)), factors[y[TRAIN]], factors[:3])
    for class_weight, weights, priors in cases:
        found = softmax(apply(fit(y[TRAIN], weights, class_weight=class_weight), x[TEST]), 1)
        assert found[:, :3] == pytest.approx(softmax(plain[:, :3] + np.log(priors), 1), abs=0.06)


@pytest.mark.parametrize("kind", ["classification", "multilabel", "regression"])
@pytest.mark.parametrize("features", [3, 520])
def test_any_total_gives_a_model_that_clients_can_use(kind, features):
    rng = np.random.default_rng(0)
    learner = create_learner(make_spec(features, 2, kind, settings=REFINED))
    learner.is_exact = features < 10
    y = rng.integers(2, size=30 if kind == "classification" else (30, 2))
    batch = Batch(np.float32(rng.normal(size=(30, features)) * (np.arange(features) < 5)), np.float32(y))
    model = {}
    for number in range(1, 13):
        step = Step(number, 0)
        total = learner.compute_sums(model, batch, step).sums
        false = rng.integers(-(2**62), 2**62, learner.sums) >> rng.integers(60, size=learner.sums)
        if number % 3 != 1:
            total = np.where(rng.random(learner.sums) < 0.3, false, total)
        model = learner.compute_next_model(model, total, step)
        assert all(np.isfinite(one).all() for one in model.values())
    assert learner.compute_next_model(model, 0 * total, step).keys() == model.keys()


@pytest.mark.parametrize("features", [2, 520])
@pytest.mark.parametrize("count", [1, 40])
def test_without_features_that_vary_it_answers_the_shares_of_the_classes(features, count):
    y = np.arange(count) % 4 == 3
    model = learn(make_spec(features, 2, settings=REFINED), np.zeros((count, features)), y)[-1]
    assert softmax(model["bias"])[1] == pytest.approx(y.mean(), abs=0.1 if count == 1 else 0.02)


def test_what_it_cannot_compute_is_refused():
    x, scores = draw_texts()
    y = np.float32(choose_classes(scores))
    spec = make_spec(x.shape[1], 4, settings=REFINED)
    with pytest.raises(DataInvalid, match="features are too large"):
        learn(spec, 1e7 * x, y)
    model = learn(spec, x, y, cohorts=[[TRAIN]])[0]
    model[WORK + "chosen"] += WORDS + ENCODED
    with pytest.raises(DataInvalid, match="invalid search"):
        create_learner(spec).compute_sums(model, Batch(np.float32(x), y), Step(2, 0))
    with pytest.raises(TaskInvalid, match="does not refine a forecast"):
        make_spec(9, 1, "regression", settings=RescaledLinear(refine=True, is_relative=True))
