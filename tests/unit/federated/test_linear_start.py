"""Later versions of `Trees`: the linear part, the brake against noise, and the unchanged bits of earlier ones."""

import hashlib

import numpy as np
import pytest

from edgetrain.contracts.learners import Trees
from edgetrain.errors import DataInvalid
from edgetrain.federated.learners.base import WORK, Step
from edgetrain.federated.learners.linear.algebra import invert
from edgetrain.federated.learners.registry import add_learner
from edgetrain.federated.learners.trees.kernels import Kernels
from edgetrain.federated.learners.trees.linear_part import NUMBER
from edgetrain.inputs.tables.columns import Category, Columns, Number
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.learners import StandaloneProgram
from tests.helpers.boosting import MIXED, join_bytes, make_batch, make_learner, make_mixed_rows, make_spec, train

KINDS = [("regression", 2), ("classification", 2), ("classification", 9), ("multilabel", 1)]
NEW = {"version": 3, "depth": 10}


def make_categories(name, count):
    return Category(name, [f"{name}{at}" for at in range(count)])


def measure_error(learner, model, x, wanted):
    return np.mean(np.square(learner.infer(model, x.astype(np.float32))[:, -1] - wanted))


@pytest.mark.parametrize(
    ("version", "kind", "labels", "digest"),
    [
        (1, "regression", 2, "49097f4018bad5a7"),
        (1, "classification", 2, "e6ca73e80844aac7"),
        (1, "classification", 9, "d723ba9a31bbde7e"),
        (1, "multilabel", 3, "563a32b974e6fa39"),
        (2, "regression", 2, "072ad222bf1f32f0"),
        (2, "classification", 2, "52c64a5dc04326fd"),
        (2, "classification", 9, "0eefd07c371a358e"),
    ],
)
def test_earlier_versions_keep_their_bytes(version, kind, labels, digest):
    learner = make_learner(MIXED, kind, labels, version=version)
    model = train(learner, [make_batch(*make_mixed_rows(1100, kind, labels))], 13)
    assert hashlib.sha256(join_bytes(model) + learner.export(model)).hexdigest().startswith(digest)


@pytest.mark.parametrize(("kind", "labels"), KINDS)
def test_any_division_gives_the_same_bytes(kind, labels):
    rows = make_mixed_rows(1100, kind, labels)
    learner = make_learner(MIXED, kind, labels, version=3)
    pooled = train(learner, [make_batch(*rows)], 10)
    assert pooled["linear_weight"].any()
    learner.kernels = Kernels
    clients = [make_batch(*(one[part] for one in rows)) for part in np.split(rows[0][:, 0].argsort(), [1, 300])]
    assert join_bytes(train(learner, clients, 10)) == join_bytes(pooled)


@pytest.mark.parametrize("kind", ["regression", "classification"])
def test_many_weak_columns_are_learned_as_well_as_by_a_linear_model(kind):
    from sklearn import linear_model

    random = np.random.default_rng(0)
    x = random.normal(size=(3000, 30))
    truth = x @ random.normal(size=30) / 4 - 2
    y = truth + random.logistic(size=len(x))
    if kind == "regression":
        peer = linear_model.Ridge().fit(x[:1000], y[:1000]).predict(x[1000:])
    else:
        y = y > 0
        peer = linear_model.LogisticRegression().fit(x[:1000], y[:1000]).decision_function(x[1000:])
    learner = make_learner(30, kind, 1 + (kind == "classification"), **NEW)
    model = train(learner, [make_batch(x[:1000], y[:1000])], 30)
    excess = measure_error(learner, model, x[1000:], truth[1000:]) - np.mean(np.square(peer - truth[1000:]))
    assert excess < 0.01 * (truth.var() + np.pi**2 / 3), "less than 0.01 of R², with the variance of logistic noise"
    assert learner.has_finished(model, Step(30, 3))
    assert min(learner.sum_gains(model).values()) >= 0


def test_several_classes_are_learned_as_well_as_by_a_logistic_regression():
    from sklearn import linear_model, metrics

    random = np.random.default_rng(0)
    x = random.normal(size=(3000, 20)).astype(np.float32)
    y = (x @ random.normal(size=(20, 4)) / 4 + [1, 0, 0, -1] + random.gumbel(size=(3000, 4))).argmax(1)
    peer = linear_model.LogisticRegression().fit(x[:1000], y[:1000]).predict_proba(x[1000:])
    learner = make_learner(20, "classification", 4, **NEW)
    powers = np.exp(learner.infer(train(learner, [make_batch(x[:1000], y[:1000])], 20), x[1000:]).astype(float))
    loss = metrics.log_loss(y[1000:], powers / powers.sum(1, keepdims=True))
    assert loss < 1.01 * metrics.log_loss(y[1000:], peer)


def test_the_weights_do_not_show_the_inputs_of_a_small_class():
    random = np.random.default_rng(0)
    y = np.append(random.integers(3, size=600), 3)
    x = random.normal(size=(601, 5)) + np.eye(5)[y]
    learner = make_learner(5, "classification", 4, **NEW)
    model = train(learner, [make_batch(x, y)], 3)
    weights = model["linear_weight"][1:]
    assert not weights[:, 3].any()
    assert weights[:3, :3].diagonal().min() > 1
    assert weights[:, :3] @ np.bincount(y)[:3] / 600 == pytest.approx(0, abs=1e-4), "nor do the others together"


@pytest.mark.parametrize("classes", [3, 30, 300, 600])
def test_a_linear_part_for_many_classes_does_not_enlarge_a_full_update(classes):
    before, after = (make_learner(60, "classification", classes, version=version, depth=10) for version in (2, 3))
    assert after.sums == before.sums


def test_further_rounds_do_not_overfit_a_wide_table_with_one_strong_column():
    random = np.random.default_rng(0)
    x = random.normal(size=(2500, 30))
    truth = 2.0 * (np.abs(x[:, 0]) > 0.7)
    learner = make_learner(30, **NEW)
    model = train(learner, [make_batch(x[:1500], (truth + random.normal(size=2500))[:1500])], 40)
    assert measure_error(learner, model, x[1500:], truth[1500:]) < 0.1, "a tenth of the noise"


def test_a_small_smooth_table_is_learned_as_well_as_by_scikit_learn():
    from sklearn.ensemble import HistGradientBoostingRegressor

    x = np.random.default_rng(0).random((1600, 4))
    y = np.sin(6 * x[:, 0] * x[:, 1]) + x[:, 2] / (0.2 + x[:, 3])
    peer = HistGradientBoostingRegressor().fit(x[:600], y[:600]).predict(x[600:])
    learner = make_learner(4, **NEW)
    model = train(learner, [make_batch(x[:600], y[:600])], 60)
    error = measure_error(learner, model, x[600:], y[600:])
    assert error < np.mean(np.square(peer - y[600:]))
    assert error < 0.024, "version 2 has 0.0255"


def test_random_categories_are_not_learned():
    random = np.random.default_rng(0)
    size = random.normal(size=3000)
    codes = random.integers(0, 100, 3000)
    x = np.column_stack([size, np.eye(100)[codes]])
    learner = make_learner(Columns(Number("size"), make_categories("zone", 100)), **NEW)
    model = train(learner, [make_batch(x, size + random.normal(size=3000))], 25)
    assert measure_error(learner, model, x, size) < 0.02
    assert learner.sum_gains(model)["size"] > 0.95


def test_categories_that_matter_only_together_are_learned():
    first, second = np.random.default_rng(0).integers(0, 4, (2, 1500))
    x = np.hstack([np.eye(4)[first], np.eye(4)[second]])
    y = (first + second) % 2
    learner = make_learner(Columns(make_categories("a", 4), make_categories("b", 4)), **NEW)
    model = train(learner, [make_batch(x, y)], 20)
    assert measure_error(learner, model, x, y) < 0.01


def test_trees_that_still_split_have_not_finished():
    x = np.random.default_rng(0).random((1200, 1))
    learner = make_learner(1, **NEW)
    model = train(learner, [make_batch(x, np.sin(30 * x))], 14)
    assert not learner.has_finished(model, Step(14, 3))
    assert model["linear_code"].size == 1, "a line explains far less than the first trees, and is dropped"


def test_training_alone_ends_when_the_trees_have_finished():
    x = np.random.default_rng(0).normal(size=(300, 3)).astype(np.float32)
    program = StandaloneProgram(add_learner(make_spec(2), Trees(version=2)))
    first = program.learner.make_initial_model()
    y = {"y": x[:, :1] + x[:, 2:]}
    model, done = train_alone(program, first, x[:, :2], y, program.spec.client, 60, seed=0, client="a")
    assert done == 60, "a site would otherwise report that its time has run out"
    assert len(model["roots"]) < 40


@pytest.mark.parametrize(("offset", "scale"), [(0, 1), (0, 1e-25), (1e9, 1e4), (0, 1e25)])
def test_inputs_far_outside_the_range_get_the_answer_at_its_end(offset, scale):
    x = np.random.default_rng(0).normal(size=(1000, 1))
    learner = make_learner(1, **NEW)
    model = train(learner, [make_batch(x, offset + scale * x)], 3)
    answers = learner.infer(model, np.array([[-3e38], [1], [3e38]], np.float32))[:, 0].astype(float)
    lowest, middle, highest = (answers - offset) / scale
    assert middle == pytest.approx(1, abs=0.05)
    margin = (highest - lowest) / 7  # with 1,000 rows, each end has a fifth of the inner range's width
    assert 10 <= (x < lowest + margin).sum() <= 40
    assert 10 <= (x > highest - margin).sum() <= 40


def test_a_small_table_continues_its_line_beyond_the_most_extreme_rows():
    x = np.random.default_rng(0).normal(size=(150, 1))
    learner = make_learner(1, **NEW)
    model = train(learner, [make_batch(x, 2 * x)], 12)
    assert learner.infer(model, np.array([[-3.5], [3.5]], np.float32))[:, 0] == pytest.approx([-7, 7], abs=0.3)


@pytest.mark.parametrize("is_missing_later", [False, True])
def test_the_labels_of_a_small_group_have_no_weight_of_their_own(is_missing_later):
    codes = np.repeat([0, 1, 2, 2], [200, 100, 3, 30])
    x = np.column_stack([codes == 2, np.eye(3)[codes]])
    y = np.array([0, 1, 5])[codes]
    few = make_batch(x[:303], y[:303])
    all_rows = make_batch(x, y)
    learner = make_learner(Columns(Number("flag"), make_categories("job", 3)), **NEW)
    model = train(learner, lambda number: [all_rows if is_missing_later and number < 3 else few], 3)
    assert NUMBER not in model["linear_code"]
    answers = learner.infer(model, x[[0, 200, 300]].astype(np.float32))[:, 0]
    assert answers[2] == answers[0], "the small group has joined the largest"
    assert answers[1] == pytest.approx(1, abs=0.1)


def test_a_wide_table_has_terms_for_its_most_frequent_categories():
    codes = np.repeat(np.arange(600), np.where(np.arange(600) < 500, 10, 12))
    learner = make_learner(Columns(make_categories("zone", 600)), **NEW)
    model = train(learner, [make_batch(np.eye(600)[codes], codes % 2)], 1)
    assert 8 * learner.sums < 10**6
    assert len(model[WORK + "linear_code"]) == 400
    assert {*range(501, 601)} < {*model[WORK + "linear_code"]}


def test_too_few_sums_for_a_linear_part_still_give_trees():
    x, y, _ = make_mixed_rows(200, labels=30)
    learner = make_learner(MIXED, labels=30, version=2, depth=1, sums=26_100)
    model = train(learner, [make_batch(x, y)], 2)
    assert not model["linear_weight"].any()
    assert model["gain"].any()


def test_a_base_version_without_a_split_still_gets_a_linear_part():
    learner = make_learner(MIXED, version=2)
    clients = [make_batch(*make_mixed_rows(200))]
    assert train(learner, clients, 2, train(learner, clients, 1))["linear_weight"].any()


@pytest.mark.parametrize("version", [1, 2])
def test_a_base_version_keeps_its_linear_part_and_gets_more_trees(version):
    x, y, _ = make_mixed_rows(600)
    base = train(make_learner(MIXED, version=version), [make_batch(x, y)], 5)
    learner = make_learner(MIXED, version=2)
    model = train(learner, [make_batch(x, -y)], 15, base)
    assert np.array_equal(model.get("linear_weight"), base.get("linear_weight"))
    assert measure_error(learner, model, x, -y[:, 0]) < 0.05 * y.var()


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(("kind", "labels"), KINDS)
@pytest.mark.parametrize(("low", "high"), [(0, 1), (-9, 99), (0, 2**40), (-(2**63), 2**63)])
def test_any_total_gives_a_model_that_clients_accept(kind, labels, low, high):
    learner = make_learner(MIXED, kind, labels, version=3)
    random = np.random.default_rng(0)
    model = learner.make_initial_model()
    batch = make_batch(*make_mixed_rows(5, kind, labels))
    for number in range(1, 10):
        model = learner.compute_next_model(model, random.integers(low, high, learner.sums), Step(number, 0))
        assert np.abs(learner.compute_sums(model, batch, Step(number + 1, 0)).sums).max() <= 5 * learner.max_term


@pytest.mark.parametrize("prefix", ["", WORK])
@pytest.mark.parametrize(("name", "wrong"), [("feature", 3), ("feature", -1), ("code", 1), ("high", -5)])
def test_terms_that_do_not_fit_are_refused(prefix, name, wrong):
    learner = make_learner(MIXED, version=2)
    batch = make_batch(*make_mixed_rows(200))
    model = train(learner, [batch], 2)
    key = f"{prefix}linear_{name}"
    with pytest.raises(DataInvalid, match=f"linear_{name}"):
        learner.compute_sums({**model, key: np.full_like(model[key], wrong)}, batch, Step(3, 3))


def test_a_matrix_is_inverted_only_if_it_is_positive_definite():
    x = np.random.default_rng(0).normal(size=(20, 6))
    assert invert(x.T @ x) == pytest.approx(np.linalg.inv(x.T @ x))
    assert invert(np.array([[1.0, 2], [2, 1]])) is None
