"""A hidden count lies within its bounds, and cannot be computed from what is shown."""

import numpy as np
import pytest
from scipy.optimize import Bounds, LinearConstraint, milp

from edgetrain.federated.hidden_counts import hide_counts


def shown(*groups, rest=None):
    low, high = hide_counts(np.array([*groups, rest or [0] * len(groups[0])]), 10)
    return [[a if a == b else (a, b) for a, b in zip(*row, strict=True)] for row in zip(low, high, strict=True)]


def test_large_counts_and_zeros_are_exact():
    assert shown([50, 10, 0], [0, 30, 0]) == [[50, 40, 0], [50, 10, 0], [0, 30, 0]]


def test_the_largest_count_hides_a_small_total():
    assert shown([500, 300, 3])[0] == shown([494, 300, 9])[0] == [(494, 503), 300, (0, 9)]


def test_a_small_count_hides_only_the_corners_of_a_rectangle():
    assert shown([200, 80, 40], [100, 50, 3], [60, 30, 20]) == [
        [360, 160, 63],
        [(197, 206), 80, (34, 43)],
        [(94, 103), 50, (0, 9)],
        [60, 30, 20],
    ]


def test_a_few_gaps_in_each_group_hide_only_one_category():
    assert shown([607, 199, 564, 9], [500, 263, 556, 2])[1:] == [
        [607, 199, (564, 571), (2, 9)],
        [500, 263, (549, 556), (2, 9)],
    ]


def test_no_group_shows_that_it_has_none_of_a_small_category():
    assert shown([200, 3], [100, 0]) == shown([203, 0], [97, 3])


def test_the_rest_is_only_in_the_totals():
    assert shown([200, 40], rest=[9, 1]) == [[209, 41], [200, 40]]


@pytest.mark.parametrize("seed", range(60))
def test_no_solver_finds_a_small_count(seed):
    rng = np.random.default_rng(seed)
    shape = rng.integers(1, 5), rng.integers(2, 5)
    table = rng.choice([0, 1, 3, 6, 9, 12, 30, 150], shape)
    table[np.arange(shape[0]), rng.integers(shape[1], size=shape[0])] += 20
    low, high = hide_counts(np.vstack([table, np.zeros_like(table[0])]), 10)
    true = np.vstack([table.sum(0), table])
    assert ((low <= true) & (true <= high)).all()
    assert np.array_equal((low[:1], high[:1]), hide_counts(true[:1], 10)), "the totals do not depend on the groups"
    rows = LinearConstraint(np.kron(np.eye(shape[0]), np.ones(shape[1])), table.sum(1), table.sum(1))
    columns = LinearConstraint(np.kron(np.ones(shape[0]), np.eye(shape[1])), low[0], high[0])
    known = {"constraints": [rows, columns], "bounds": Bounds(low[1:].ravel(), high[1:].ravel()), "integrality": 1}
    for cell in np.eye(table.size)[((table > 0) & (table < 10)).ravel()]:
        assert -milp(-cell, **known).fun - milp(cell, **known).fun > 0.5, table
