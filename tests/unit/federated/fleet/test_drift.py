"""Distances between histograms, and the judgement of sources and fleets."""

import math

import pytest

from edgetrain.contracts.drift import LOUDNESS, NONE, RARE, UNKNOWN, Counts, Histogram, Steps, Watch
from edgetrain.federated.fleet.drift import advance_watch, judge_fleet
from edgetrain.federated.fleet.drift_words import describe_drift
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
    watches = {str(at): watch_days({at - 2: 500}, {-3 if at < moved else at - 2: 500}) for at in range(10)}
    found = judge_fleet(watches, REFERENCE)
    assert (found.scope, len(found.changed), found.is_alarming) == (scope, moved, False)


def test_a_fleet_shows_what_its_devices_have_too_few_answers_for():
    found = judge_fleet({str(at): watch_days({0: 50}, {0: 25, 1: 25}) for at in range(10)}, None)
    assert (found.scope, found.changed) == ("fleet", ())


# The reference reaches from -1.85 to 1.38 deviations, and so with its margin from -3.47 to 2.99: bins -8 to 7.
@pytest.mark.parametrize(
    ("day", "is_outside"),
    [({0: 375, 8: 125}, True), ({0: 376, 18: 124}, False), ({7: 500}, False), ({-8: 500}, False), ({-9: 500}, True)],
)
def test_a_quarter_of_a_day_beyond_the_reference_is_a_fault(day, is_outside):
    watch = watch_days(day)
    assert (watch.drift.state == "outside") == judge_fleet({"a": watch}, REFERENCE).is_alarming == is_outside


def judge_days(days, reference=None):
    watch = Watch(version=1)
    for day in days:
        watch = advance_watch(watch, hide_small_groups(day, 10), reference, ends_day=True)
        yield watch.drift


@pytest.mark.parametrize(
    ("day", "state"), [({9: 450, 0: 50}, "outside"), ({9: 400, 0: 100}, "changed"), ({7: 500}, "changed")]
)
def test_without_a_reference_nearly_all_values_have_to_leave_the_first_days(day, state):
    assert [one.state for one in judge_days([count({0: 500}), count(day)])] == ["learning", state]


@pytest.mark.parametrize(
    ("usual", "is_faulty"), [({"a": 500}, True), ({"a": 400, UNKNOWN: 100}, False), ({"a": 400, RARE: 100}, False)]
)
def test_unknown_categories_are_a_fault_unless_they_are_usual(usual, is_faulty):
    (drift,) = judge_days([count({"a": 300, UNKNOWN: 200})], count(usual))
    assert drift.is_faulty == is_faulty


def move(size):
    return count(
        {0: 500}, steps=Steps(moves=400, repeats=100, size=size) if size else Steps(moves=1, repeats=499, size=7)
    )


WEEK = [1] * 7
#: The steps on each day, and the first day with a fault.
STEPS = {
    "stuck": ([1, 1, 0, 0, 0, 0], 4),
    "never moved": ([0] * 20, None),
    "a smaller unit": ([1, 1, *[0.1] * 30], 4),
    "a larger unit": ([*WEEK, 10, 10, 10], 9),
    "three times as large": ([*WEEK, *[3] * 9], None),
    "a season": ([1.1**day for day in range(60)], None),
    "off at weekends, and at Easter": ([1, 1, 1, 1, 1, 0, 0] * 3 + [0, 0, 1], None),
    "installed on a quiet Saturday": ([0.01, 0.01, 1, 1, 1, 1, 1] * 3, None),
    "quiet at weekends, then stuck": ([1, 1, 0.1, 0.1, 1, 1, 1, 0, 0, 0], 9),
    "off at weekends, then for a week": ([1, 1, 0, 0, 1, 1, 1, *[0] * 8], 13),
    "rain": ([1, 0, 0, 1, 0, 1, *[0] * 20], None),
}


@pytest.mark.parametrize("case", STEPS)
def test_steps_tell_a_fault_from_a_rest(case):
    sizes, first = STEPS[case]
    faulty = [day for day, drift in enumerate(judge_days(map(move, sizes), REFERENCE)) if drift.is_faulty]
    assert faulty == ([] if first is None else [*range(first, len(sizes))])


def test_a_fault_is_not_learned_and_so_is_found_again():
    days = [*judge_days(map(move, [2, 2, 0, 0, 0, 2, 0, 0, 0, 2, 0.2, 0.2, 0.2]))]
    assert {day: one.state for day, one in enumerate(days) if one.is_faulty} == {4: "stuck", 8: "stuck", 12: "rescaled"}
    assert describe_drift(days[-1]) == "may get another unit: pressure moves in steps of 0.1 times the usual size"


def test_a_few_flickers_do_not_end_a_fault():
    flickering = count({0: 500}, steps=Steps(moves=4, repeats=496, size=1))
    assert [one.state for one in judge_days([*map(move, [2, 2, 0, 0, 0]), flickering, move(0)])][4:] == ["stuck"] * 3


def test_a_number_that_mostly_rests_in_training_may_stand_still_and_be_high():
    assert not any(
        one.is_faulty for one in judge_days([*map(move, STEPS["stuck"][0]), count({10: 500})], count({0: 900, 3: 100}))
    )


@pytest.mark.parametrize(("answer", "is_faulty"), [(NONE, False), ("dog", True)])
def test_silence_is_no_fault(answer, is_faulty):
    loudness = Histogram(subject="input", name=LOUDNESS, scale=1, bins={-14: 500})
    (drift,) = judge_days(
        [Counts(answers=500, histograms=(Histogram(subject="answer", categories={answer: 500}), loudness))]
    )
    assert drift.is_faulty == is_faulty


@pytest.mark.parametrize(
    ("moves", "shared"),
    [
        (1, Steps(repeats=500)),
        (2, Steps()),
        (9, Steps()),
        (10, Steps(moves=500, size=41_000)),
        (499, Steps(moves=500, size=41_000)),
    ],
)
def test_shared_steps_show_no_small_group_and_no_exact_size(moves, shared):
    counts = count({0: 500}, steps=Steps(moves=moves, repeats=500 - moves, size=41_122))
    assert hide_small_groups(counts, 10).histograms[0].steps == shared
