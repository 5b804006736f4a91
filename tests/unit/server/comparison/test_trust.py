"""The reasons for which the gate leaves a version to a person."""

import numpy as np
import pytest

from edgetrain.contracts.verdicts import Verdict
from edgetrain.contracts.yardsticks import ReleaseTerms, Yardstick
from edgetrain.models.evaluation.yardsticks import raise_yardstick
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.facts import TrackRecord
from edgetrain.server.comparison.trust import judge_track_record

WON = Decision(("no_worse",), "no worse")


def judge_winner(own, terms, **facts):
    return judge_track_record(TrackRecord(own, terms, **facts), WON)


def make(metrics=None, leaks=(40, 36), clients=4, examples=1000, trained=(), deviation=0):
    classes = {"ok": {"examples": 300, "right": 290}}
    if leaks:
        classes["leak"] = dict(zip(("examples", "right"), leaks, strict=True))
    training = {"clients": clients, "min_examples": examples, "max_examples": examples, "classes": trained}
    metrics = metrics or {"accuracy": 0.9, "rmse": 10}
    return Yardstick(metrics=metrics, test_examples=400, deviation=deviation, classes=classes, training=training)


def count_promoted(first, *later):
    """Return how many versions are promoted before the first that is not."""
    terms = ReleaseTerms(live_version=1, live=first)
    for count, new in enumerate(later):
        if not judge_winner(new, terms).is_good_enough:
            return count
        terms = ReleaseTerms(live_version=1, live=new, earlier=raise_yardstick(terms, new))
    return len(later)


@pytest.mark.parametrize(
    ("passing", "failing", "words"),
    [
        ({"metrics": {"accuracy": 0.8}}, {"metrics": {"accuracy": 0.79}}, "than the 90.0 % that version 1 had"),
        ({"metrics": {"accuracy": 0.7}, "deviation": 0.05}, {"metrics": {"accuracy": 0.7}}, "clearly worse"),
        ({"metrics": {"rmse": 12}}, {"metrics": {"rmse": 12.1}}, "clearly worse"),
        ({"leaks": (2, 1)}, {"leaks": None}, "lost the class"),
        ({"leaks": (40, 18)}, {"leaks": (40, 17)}, "lost the class"),
        ({"trained": ()}, {"trained": ("ok",)}, "lost the class"),
        ({"clients": 3}, {"clients": 2}, "4 clients, and this one from only 2"),
        ({"examples": 750}, {"examples": 749}, "1,000 examples, and this one from only 749"),
    ],
)
def test_each_reason_has_its_threshold(passing, failing, words):
    terms = ReleaseTerms(live_version=1, live=make(trained=("ok", "leak")))
    assert judge_winner(make(**passing), terms) == WON
    held = judge_winner(make(**failing), terms)
    assert (held.is_good_enough, held.needs_person) == (False, True)
    assert words in held.why


@pytest.mark.parametrize(("accepted", "is_held"), [(None, True), (("ok", "leak"), True), (("ok",), False)])
def test_a_class_that_only_the_live_version_finds_is_lost_unless_a_person_removed_it(accepted, is_held):
    finds = {"finds": make(leaks=(40, 0)).classes, "live_finds": make().classes}
    decision = judge_winner(make(), ReleaseTerms(live_version=1), accepted_classes=accepted, **finds)
    assert decision.needs_person == is_held


@pytest.mark.parametrize("is_poor", [False, True])
def test_a_poor_first_version_needs_a_person(is_poor):
    verdict = Verdict(is_poor=is_poor, summary="")
    assert judge_winner(make(), ReleaseTerms(), verdict=verdict).needs_person == is_poor


@pytest.mark.parametrize("is_poor", [False, True])
def test_a_forecast_is_held_for_its_verdict_and_not_for_the_larger_errors_of_winter(is_poor):
    terms = ReleaseTerms(live_version=1, live=make())
    verdict = Verdict(is_poor=is_poor, summary="")
    assert judge_winner(make({"rmse": 30}), terms, verdict=verdict, is_forecast=True).needs_person == is_poor


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("metrics", [{"accuracy": value} for value in (0.9, 0.84, 0.78)]),
        ("metrics", [{"rmse": value} for value in (10, 11.5, 13)]),
        ("leaks", [(100, 90), (100, 60), (100, 40)]),
        ("clients", [10, 8, 7]),
        ("examples", [1000, 800, 700]),
    ],
)
def test_small_losses_do_not_add_up(name, values):
    versions = [make(**{name: value}) for value in values]
    assert count_promoted(*versions) == count_promoted(*versions[1:]) == 1


def test_luck_does_not_raise_the_yardstick_beyond_equally_good_versions():
    terms = ReleaseTerms(earlier=make({"accuracy": 0.8}))
    for right in np.random.default_rng(1).binomial(400, 0.8, 500):
        new = make({"accuracy": right / 400})
        assert judge_winner(new, terms) == WON
        terms = ReleaseTerms(earlier=raise_yardstick(terms, new))
