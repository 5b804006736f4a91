"""Distances between histograms, and the judgement of sources and fleets."""

import math

import pytest

from edgetrain.contracts.drift import RARE, Counts, Histogram, Watch
from edgetrain.federated.fleet.drift import advance_watch, judge_fleet
from edgetrain.federated.fleet.histograms import hide_small_groups, list_differences


def count(values, **grid):
    kind = "bins" if isinstance(next(iter(values)), int) else "categories"
    histogram = Histogram(subject="column", name="pressure", **{kind: values, "scale": 1, **grid})
    return Counts(answers=histogram.total, histograms=(histogram,))


REFERENCE = count(dict.fromkeys(range(-5, 5), 100))


def watch_days(*days):
    watch = Watch(version=1)
    for day in days:
        watch = advance_watch(watch, count(day), REFERENCE, ends_day=True)
    return Watch.model_validate_json(watch.model_dump_json())


def test_the_distance_is_the_moved_share_less_the_allowance():
    [found] = list_differences([(count({-1: 900, 1: 900}), count({-1: 450, 0: 900, 1: 450}))])
    assert (found.distance, found.share, found.usual_share) == pytest.approx((0.5 - 0.1, 0, 0.5))
    assert found.bounds == pytest.approx((-math.sinh(1 / 8), math.sinh(1 / 8)))


def test_versions_with_other_scales_are_compared_by_value():
    usual = count({4: 1800})
    assert list_differences([(count({0: 1800}, centre=math.sinh(1)), usual)])[0].distance == 0
    assert list_differences([(count({4: 1800}, centre=5), usual)])[0].distance == pytest.approx(0.9)


@pytest.mark.parametrize(
    ("given", "shared"),
    [
        ({-9: 1, 0: 20, 1: 4, 2: 7, 30: 1}, {0: 21, 2: 12}),
        ({"well": 60, "ill": 1}, {"well": 61}),
        ({"a": 60, "b": 6, "c": 6}, {"a": 60, RARE: 12}),
    ],
)
def test_small_groups_are_hidden(given, shared):
    assert hide_small_groups(count(given), 10) == count(shared, blur=9)


def test_hiding_rare_categories_is_no_change():
    whole = count({str(name): 9 for name in range(100)} | {"usual": 100})
    hidden = hide_small_groups(whole, 10)
    assert [list_differences([pair])[0].distance for pair in ((whole, hidden), (hidden, whole))] == [0, 0]


@pytest.mark.parametrize(
    ("bins", "state"),
    [((3, 3), "differs"), ((3, 0), "changed"), ((3, *[0] * 9), "changed"), ((20,), "outside"), ((20, 3), "differs")],
)
def test_a_source_is_judged_by_its_first_sound_days(bins, state):
    assert watch_days(*({at: 500} for at in bins)).drift.state == state


@pytest.mark.parametrize(("moved", "scope"), [(0, "none"), (1, "devices"), (6, "fleet")])
def test_one_device_is_told_from_the_fleet(moved, scope):
    watches = {str(at): watch_days({at: 500}, {-3 if at < moved else at: 500}) for at in range(10)}
    found = judge_fleet(watches, REFERENCE)
    assert (found.scope, len(found.changed), found.is_alarming) == (scope, moved, moved > 0)


def test_a_fleet_shows_what_its_devices_have_too_few_answers_for():
    found = judge_fleet({str(at): watch_days({0: 50}, {0: 25, 1: 25}) for at in range(10)}, None)
    assert (found.scope, found.changed) == ("fleet", ())


@pytest.mark.parametrize(
    ("days", "is_outside"),
    [
        ([{0: 475, 8: 25}, {0: 475, 18: 25}], True),
        ([{0: 475, 18: 25}], False),
        ([{0: 490, 18: 10}, {0: 460, 18: 40}], False),
        ([{0: 90, 8: 10}, {0: 90, 18: 10}], False),
        ([{0: 5000}, {0: 4975, 18: 25}], False),
    ],
)
def test_a_few_far_values_count_only_if_they_are_new_and_enough(days, is_outside):
    assert (watch_days(*days).drift.state == "outside") == is_outside
