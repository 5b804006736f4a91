import numpy as np
import pytest

from edgetrain.datasets.holdout.decided_sides import DecidedSides
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut
from edgetrain.inputs.equal_rows import has_few_combinations


def test_sides_are_found_as_in_a_dict_in_which_training_wins():
    rng = np.random.default_rng(0)
    every = rng.integers(2**64, size=600, dtype=np.uint64)
    decided = DecidedSides()
    expected = {}
    for size in rng.integers(0, 30, 40):
        keys = rng.choice(every, size)
        tested = rng.random(size) < 0.7
        decided.add(keys, tested)
        for key, is_tested in zip(keys.tolist(), tested.tolist(), strict=True):
            expected[key] = expected.get(key, True) and is_tested
        is_decided, is_tested = decided.find(every)
        assert dict(zip(every[is_decided].tolist(), is_tested[is_decided].tolist(), strict=True)) == expected


def choose_quickly(x, seed=0):
    return Sides().choose_rows(ImportHoldOut(0.1, seed), "north", x, np.zeros(len(x), np.int64), quick_draws=True)


def test_quick_draws_are_even_for_rows_that_only_count():
    x = np.stack([np.arange(100_000) + 0.5, np.ones(100_000)], 1).astype(np.float32)
    tested = choose_quickly(x)
    assert tested.reshape(10, -1).mean(1) == pytest.approx(0.1, abs=0.012)
    assert (tested[1:] & tested[:-1]).mean() == pytest.approx(0.01, abs=0.002)
    assert (tested & choose_quickly(x, seed=1)).mean() == pytest.approx(0.01, abs=0.002)


def test_a_row_keeps_its_quick_draw_in_any_order_and_company():
    rng = np.random.default_rng(0)
    x = rng.normal(size=(5000, 4)).astype(np.float32)
    rows = rng.integers(len(x), size=3000)
    assert choose_quickly(x[rows]).tolist() == choose_quickly(x)[rows].tolist()


@pytest.mark.parametrize(("values", "expected"), [(10, True), (100, False)])
def test_a_long_table_has_few_combinations_by_all_its_rows(values, expected):
    rng = np.random.default_rng(0)
    x = rng.integers(values, size=(5000, 3)).astype(np.float32)
    assert has_few_combinations(x, len(x)) is expected
    # The first rows are no evidence if they are all alike.
    x[:2000] = 0
    assert has_few_combinations(x, len(x)) is expected
