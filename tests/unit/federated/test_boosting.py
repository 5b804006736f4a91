"""Boosted trees from sums: against scikit-learn, for any division of the rows, and on awkward tables."""

import numpy as np
import pytest

from edgetrain.errors import DataInvalid, TaskInvalid
from edgetrain.federated.learners.base import WORK, Step
from edgetrain.federated.learners.trees.arithmetic import compute_exp, compute_log
from edgetrain.federated.learners.trees.kernels import Kernels
from edgetrain.inputs.tables.columns import Columns, Date, Number
from edgetrain.models.runtime.native.trees import NativeKernels
from tests.helpers.boosting import MIXED, join_bytes, make_batch, make_learner, make_mixed_rows, train

KINDS = [("regression", 1), ("regression", 2), ("classification", 2), ("classification", 9), ("multilabel", 3)]
PLAIN = {"depth": 1, "learning_rate": 1, "l2": 0, "min_gain": 0, "column_share": 1}
EVEN = np.random.default_rng(0).random((1200, 1))
WAVE = np.sin(9 * EVEN)


def r2(learner, model, x, y):
    return 1 - np.mean(np.square(learner.infer(model, x.astype(np.float32)) - y.astype(float))) / y.var()


@pytest.mark.parametrize("kind", ["regression", "classification"])
def test_stumps_equal_those_of_scikit_learn(kind):
    from sklearn import ensemble

    x = np.floor(EVEN * 10)
    is_class = kind == "classification"
    y = WAVE[:, 0] + np.random.default_rng(1).normal(size=len(x))
    y, l2 = (y > 0, 0) if is_class else (y, 50)
    estimator = ensemble.HistGradientBoostingClassifier if is_class else ensemble.HistGradientBoostingRegressor
    reference = estimator(max_iter=3, max_depth=1, learning_rate=0.6, l2_regularization=l2).fit(x, y)
    learner = make_learner(1, kind, 1 + is_class, **PLAIN | {"learning_rate": 0.6, "l2": l2})
    found = learner.infer(train(learner, [make_batch(x, y)], 4), x)[:, -1]
    assert found == pytest.approx((reference.decision_function if is_class else reference.predict)(x), abs=1e-3)


@pytest.mark.parametrize("name", ["load_diabetes", "load_wine"])
def test_a_small_table_is_learned_as_well_as_by_scikit_learn(name):
    from sklearn import datasets, ensemble

    x, y = getattr(datasets, name)(return_X_y=True)
    is_class = name == "load_wine"
    learner = make_learner(x.shape[1], *(("classification", 3) if is_class else ()), depth=10)
    model = train(learner, [make_batch(x[::2], y[::2])], 60)
    own = (
        np.mean(learner.infer(model, x[1::2]).argmax(1) == y[1::2])
        if is_class
        else r2(learner, model, x[1::2], y[1::2, None])
    )
    estimator = ensemble.HistGradientBoostingClassifier if is_class else ensemble.HistGradientBoostingRegressor
    assert own > estimator().fit(x[::2], y[::2]).score(x[1::2], y[1::2]) - 0.02


@pytest.mark.parametrize(("kind", "labels"), KINDS)
def test_any_division_gives_the_same_bytes_in_c_and_numpy(kind, labels):
    rows = make_mixed_rows(1100, kind, labels)
    learner = make_learner(MIXED, kind, labels, "balanced" if kind == "classification" else None)
    pooled = train(learner, [make_batch(*rows)], 7)
    assert pooled["subset"].any()
    learner.kernels = Kernels
    clients = [make_batch(*(one[part] for one in rows)) for part in np.split(rows[0][:, 0].argsort(), [1, 300])]
    assert join_bytes(train(learner, clients, 7)) == join_bytes(pooled)


@pytest.mark.parametrize("kernels", [Kernels, NativeKernels])
def test_examples_that_continue_from_their_leaves_give_the_model_of_those_that_start_at_the_roots(kernels):
    x, y, _ = make_mixed_rows(1200)
    learner = make_learner(MIXED)
    kept = make_batch(x, y)
    learner.kernels = kernels
    # A client that misses rounds has positions in trees that have since grown by several levels, or finished.
    absent = make_batch(x[::-1], y[::-1])
    with_caches = train(learner, lambda number: [kept] if number in (4, 5, 8) else [kept, absent], 10)
    assert kept.cache["positions"].any()

    def make_new_batches(number):
        return [make_batch(x, y)] * (1 if number in (4, 5, 8) else 2)

    assert join_bytes(with_caches) == join_bytes(train(learner, make_new_batches, 10))


def test_the_leaves_in_a_tree_with_another_threshold_are_not_used():
    learner = make_learner(1)
    used = make_batch(EVEN, WAVE)
    model = dict(train(learner, [used], 6))
    learner.compute_sums(model, used, Step(7, 3))
    model["threshold"] = model["threshold"].copy()
    model["threshold"][model["roots"][-3]] += 0.1
    fresh = learner.compute_sums(model, make_batch(EVEN, WAVE), Step(7, 3))
    assert np.array_equal(learner.compute_sums(model, used, Step(7, 3)).sums, fresh.sums)


def test_the_cache_of_another_forest_is_not_used():
    learner = make_learner(1)
    used = make_batch(EVEN, WAVE)
    other = train(learner, [make_batch(EVEN, WAVE)], 6, seed=4)
    train(learner, [used], 5)
    assert used.cache["trees"] > 1
    assert np.array_equal(
        *(learner.compute_sums(other, one, Step(7, 4)).sums for one in (used, make_batch(EVEN, WAVE)))
    )


@pytest.mark.parametrize(
    "x",
    [
        1.7e9 + 1e5 * EVEN,
        -1e-30 * EVEN,
        np.exp(80 * EVEN),
        np.where(EVEN > 0.99, 3e38, EVEN),
        np.where(EVEN > 0.5, 1e4 + EVEN, 1e-6 * EVEN),
    ],
    ids=["offset", "tiny", "skewed", "outliers", "two scales"],
)
def test_thresholds_are_found_without_a_mean(x):
    learner = make_learner(1)
    assert r2(learner, train(learner, [make_batch(x, WAVE)], 12), x, WAVE) > 0.99


@pytest.mark.parametrize(("offset", "scale", "weight"), [(0, 1e-25, 1e20), (0, 1e30, 1e-20), (1e9, 1e4, 1)])
def test_labels_and_weights_may_have_any_scale(offset, scale, weight):
    learner = make_learner(1)
    y = offset + scale * WAVE
    assert r2(learner, train(learner, [make_batch(EVEN, y, np.full(len(y), weight))], 12), EVEN, y) > 0.99


@pytest.mark.parametrize("like", [0, 1, None])
def test_one_split_learns_the_side_of_gaps(like):
    x = make_mixed_rows(400)[0]
    learner = make_learner(MIXED, **PLAIN)
    x[:, 1] = np.where(x[:, 2], 0.5, x[:, 1].round())
    y = x[:, 2:3] if like is None else np.where(x[:, 2:3], like, x[:, 1:2])
    assert learner.infer(train(learner, [make_batch(x, y)], 2), x) == pytest.approx(y, abs=1e-3)


def test_one_split_takes_a_set_of_categories_and_has_all_the_gain():
    x = make_mixed_rows(400)[0]
    learner = make_learner(MIXED, **PLAIN)
    y = x[:, [3, 6, 9]].sum(1, keepdims=True)
    model = train(learner, [make_batch(x, y)], 2)
    assert learner.infer(model, x) == pytest.approx(y, abs=1e-3)
    assert learner.sum_gains(model) == {"size": 0, "age": 0, "shop": 1}


@pytest.mark.parametrize(("class_weight", "odds"), [(None, 1 / 99), ("balanced", 1), ((1, 33), 1 / 3)])
def test_classes_are_weighted_over_all_clients(class_weight, odds):
    learner = make_learner(1, "classification", 2, class_weight)
    fixed = class_weight if isinstance(class_weight, tuple) else (1, 1)
    clients = [
        make_batch(np.zeros((rows, 1)), np.full(rows, at), np.full(rows, fixed[at]))
        for at, rows in enumerate((990, 10))
    ]
    assert np.exp(learner.infer(train(learner, clients, 4), EVEN[:1])[0, 1]) == pytest.approx(odds, rel=0.01)


def test_a_rare_class_is_found():
    learner = make_learner(1, "classification", 3)
    y = np.digitize(EVEN[:, 0], [0.5, 0.98])
    found = learner.infer(train(learner, [make_batch(EVEN, y)], 12), EVEN).argmax(1)
    assert min(np.mean(found[y == one] == one) for one in range(3)) > 0.9


def test_noise_is_not_learned():
    learner = make_learner(5)
    noise = np.random.default_rng(0).normal(size=(2000, 6))
    model = train(learner, [make_batch(noise[:300, :5], noise[:300, 5])], 30)
    assert r2(learner, model, noise[300:, :5], noise[300:, 5:]) > -0.1


def test_a_base_version_keeps_its_trees_and_follows_changed_labels():
    learner = make_learner(1, "classification", 3)
    y = np.floor(EVEN[:, 0] * 3)
    base = train(learner, [make_batch(EVEN, y == 0)], 12)
    model = train(learner, [make_batch(EVEN, y)], 15, base)
    assert np.array_equal(model["value"][: len(base["value"])], base["value"])
    assert np.mean(learner.infer(model, EVEN).argmax(1) == y) > 0.98


def test_a_late_client_with_other_scales_is_learned():
    learner = make_learner(1)
    late = (500 + 100 * EVEN, 1e7 * WAVE)
    clients = [make_batch(EVEN, WAVE), make_batch(*late)]
    assert r2(learner, train(learner, lambda number: clients[: 1 + (number > 5)], 30), *late) > 0.98


@pytest.mark.parametrize("rows", [1, 50])
def test_a_constant_label_is_returned(rows):
    learner = make_learner(1)
    assert (learner.infer(train(learner, [make_batch(EVEN[:rows], np.full(rows, 7))], 5), EVEN) == 7).all()


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(("kind", "labels"), KINDS[1:])
@pytest.mark.parametrize(("low", "high"), [(0, 1), (-9, 99), (-(2**63), 2**63)])
def test_any_total_gives_a_model_that_clients_accept(kind, labels, low, high):
    learner = make_learner(MIXED, kind, labels)
    random = np.random.default_rng(0)
    model = learner.make_initial_model()
    batch = make_batch(*make_mixed_rows(5, kind, labels))
    for number in range(1, 6):
        model = learner.compute_next_model(model, random.integers(low, high, learner.sums), Step(number, 0))
        assert np.abs(learner.compute_sums(model, batch, Step(number + 1, 0)).sums).max() <= 5 * learner.max_term


def test_indices_outside_their_tensors_are_refused():
    learner = make_learner(MIXED)
    batch = make_batch(*make_mixed_rows(200))
    model = train(learner, [batch], 3)
    for name in {name for name, one in model.items() if one.dtype == np.int32} - {WORK + "rounds_left"}:
        for wrong in (-1, 10**6):
            with pytest.raises(DataInvalid, match=name.removeprefix(WORK)):
                learner.compute_sums({**model, name: np.full_like(model[name], wrong)}, batch, Step(4, 3))


def test_updates_are_bounded_or_refused():
    assert 8 * make_learner(500, "classification", 20, depth=10).sums < 10**6
    with pytest.raises(TaskInvalid, match=r"10 features and 5,000 classes.*set Trees\(sums="):
        make_learner(10, "classification", 5000, depth=10)


def test_features_account_for_every_input():
    columns = Columns(Date("day", ["hour", "year"], gaps=True), Number("size"))
    assert [(one.input, one.mark) for one in make_learner(columns).features] == [(0, 3), (1, 3), (2, 3), (4, -1)]
    columns.width += 1
    with pytest.raises(TaskInvalid, match="has 6 inputs, and trees find 5"):
        make_learner(columns)


def test_few_sums_still_find_the_column_that_matters():
    learner = make_learner(30, sums=3000)
    x = np.hstack([np.random.default_rng(1).random((len(EVEN), 29)), EVEN])
    assert learner.sum_gains(train(learner, [make_batch(x, WAVE)], 8))["input 30"] > 0.9


def test_exp_and_log_are_close_to_numpy():
    x = np.linspace(-7, 7, 99)
    assert compute_exp(x) == pytest.approx(np.exp(x), rel=1e-3)
    assert compute_log(np.exp(x)) == pytest.approx(x, abs=1e-5)
