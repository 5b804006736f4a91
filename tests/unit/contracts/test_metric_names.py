"""Derive a metric's properties from its name."""

import pytest

from edgetrain.contracts import find_metric, metric_of


@pytest.mark.parametrize(
    ("name", "title", "is_error", "is_share"),
    [
        ("accuracy", "Accuracy", False, True),
        ("f1", "F1 score", False, False),
        ("mae", "Mean absolute error", True, False),
        ("loss", "Loss", True, False),
        ("late_delivery_share", "Late delivery share", False, True),
        ("pinball_error", "Pinball error", True, False),
    ],
)
def test_a_name_determines_the_better_direction_and_the_unit(name, title, is_error, is_share):
    found = find_metric(name)
    assert (found.title, found.is_error, found.is_share) == (title, is_error, is_share)


@pytest.mark.parametrize("name", ["beauty", "Accuracy", "_error", ""])
def test_other_names_are_no_metrics_but_stored_ones_can_be_read(name):
    assert find_metric(name) is None
    assert not metric_of(name).is_error


@pytest.mark.parametrize(
    ("name", "new", "old", "worse"),
    [
        ("accuracy", 0.9, 0.95, 0.05),
        ("accuracy", 0.95, 0.9, -0.05),
        ("mae", 330.0, 300.0, 0.1),
        ("mae", 270.0, 300.0, -0.1),
        ("mae", 0.5, 0.0, 0.5),
        ("r2", 0.5, 0.75, 0.25),
    ],
)
def test_how_much_worse_a_value_is(name, new, old, worse):
    assert metric_of(name).worsening(new, old) == pytest.approx(worse)


def test_the_worst_of_an_error_is_the_highest():
    assert metric_of("mae").worst_of([1.0, 3.0, 3.0, 2.0]) == 1
    assert metric_of("accuracy").worst_of([0.5, 0.25, 0.75]) == 1
