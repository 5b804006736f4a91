"""The rule for small groups, and the trees that follow it."""

import hashlib

import numpy as np
import pytest

from edgetrain.federated import weights
from edgetrain.federated.learners.base import WORK, Step
from edgetrain.federated.learners.trees.forest import MAX_FLOAT
from edgetrain.federated.small_groups import merge_bins, merge_categories, select_cuts
from edgetrain.tables import Columns, Number
from tests.helpers import planted
from tests.helpers.boosting import MIXED, join_bytes, make_batch, make_learner, make_mixed_rows, train

RNG = np.random.default_rng(0)
COLUMNS = {
    "incomes": RNG.lognormal(10.7, 0.35, 240).round(),
    "one is rich": np.append(RNG.normal(45_000, 9000, 89), 2_371_456),
    "mostly zero": np.append(np.zeros(200), RNG.uniform(1, 1e6, 25)),
    "many": RNG.normal(size=900),
}


def test_preferred_cuts_rule_out_their_neighbours():
    assert select_cuts([25, 9, 20, 15, 35, 50, 51], 60, 10, made=[40]) == [0, 3, 5]


def test_a_group_is_counted_at_its_median_and_too_few_values_nowhere():
    assert merge_bins({-9: 1, 0: 4, 1: 5, 2: 12, 40: 1}, 10) == {0: 10, 2: 13}
    assert merge_bins({1: 9}, 10) == merge_categories({"a": 9}, 10) == {}


@pytest.mark.parametrize("has_scale", [False, True])
@pytest.mark.parametrize("name", COLUMNS)
def test_no_round_shows_a_single_value_or_a_small_group_whichever_clients_take_part(name, has_scale):
    x = np.float32(COLUMNS[name])
    learner = make_learner(Columns(Number("x", float(x.mean()), float(x.std()))) if has_scale else 1, depth=2)
    values, counts = np.unique(x, return_counts=True)
    model = learner.make_initial_model()
    for number in (1, 2, 3, *range(4, 61, 4)):  # the rounds that count
        present = x[np.arange(len(x)) % 3 != number % 5, None]
        step = Step(number, 0)
        total = learner.compute_sums(model, make_batch(present, np.sin(present)), step).sums
        model = learner.compute_next_model(model, total, step)
        assert not np.isin(values[counts == 1], model[WORK + "grid"]).any()
        (candidates,) = model[WORK + "candidates"]
        assert np.bincount(candidates.searchsorted(x), minlength=(candidates < MAX_FLOAT).sum() + 1).min() >= 10
    assert (candidates < MAX_FLOAT).sum() >= len(values) // 30


def test_the_model_is_the_same_however_rich_the_richest_is():
    def train_with(richest):
        x = np.append(COLUMNS["incomes"], richest)[:, None]
        return join_bytes(train(make_learner(Columns(Number("x", 47_000, 17_000))), [make_batch(x, x > 45_000)], 8))

    assert train_with(2_371_456) == train_with(5_000_000)


@pytest.mark.parametrize("size", [13, 17, 24, 35])
def test_two_clusters_are_separated_whatever_their_sizes(size):
    x = np.append(np.linspace(0, 1, size), np.linspace(3, 4, 40))[:, None]
    learner = make_learner(Columns(Number("x", 2, 1.5)), "classification", 2)
    assert np.array_equal(learner.infer(train(learner, [make_batch(x, x > 2)], 6), x).argmax(1), x[:, 0] > 2)


def test_a_round_with_few_examples_moves_no_leaf():
    x = np.linspace(0, 1, 100)[:, None]
    learner = make_learner(1)
    before = train(learner, [make_batch(x, x)], 3)
    after = train(learner, lambda number: [make_batch(x, x) if number < 4 else make_batch(x[:9], x[:9] + 50)], 4)
    assert np.array_equal(learner.infer(after, x), learner.infer(before, x))


@pytest.mark.parametrize(("min_group", "found"), [(1, {"numbers"}), (10, set())])
def test_the_search_for_planted_people_finds_them_only_in_a_grid_without_the_rule(min_group, found):
    x = planted.CELLS[:, None]
    model = train(make_learner(1), [make_batch(x, x % 2)], 8, min_group=min_group)
    assert planted.Search().find(weights.encode(model)) == found


@pytest.mark.parametrize(
    ("rows", "kind", "labels", "digest"),
    [
        (30, "regression", 1, "089ea15b41398edc"),
        (240, "classification", 2, "6733f97af12b3c58"),
        (3000, "regression", 2, "22cb2752ec7f8b8e"),
    ],
)
def test_without_a_minimum_trees_have_the_bytes_of_release_0_6(rows, kind, labels, digest):
    table = make_mixed_rows(rows, kind, labels)
    clients = [make_batch(*(one[at::3] for one in table)) for at in range(3)]
    model = train(make_learner(MIXED, kind, labels), lambda number: clients[number % 3 :], 13, min_group=1)
    assert hashlib.sha256(join_bytes(model)).hexdigest()[:16] == digest
