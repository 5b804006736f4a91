"""Comparisons and the gate on labels that a coin draws for each source, so that no model is better than another."""

import numpy as np
import pytest

from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES
from edgetrain.contracts.yardsticks import ReleaseTerms, TrainingData
from edgetrain.models.evaluation.evaluations import describe_evaluation, join_evaluations
from edgetrain.models.evaluation.worsening import judge_worsening
from edgetrain.models.evaluation.yardsticks import make_yardstick, raise_yardstick
from edgetrain.models.runtime.frozen import measure_answers
from edgetrain.models.runtime.metrics.paired import measure_margin
from edgetrain.server.comparison.facts import Scores, TrackRecord
from edgetrain.server.comparison.gate import decide_going_live
from tests.helpers.personal_programs import make_layer

SPEC = make_layer("classification", 2).spec
SEEDS = range(40)


def measure(labels, answers, rows, *, has_sources=True, weights=None):
    """Measure a model that gives all `rows` of a source the same answer."""
    beside = {SOURCES: np.arange(len(labels)).repeat(rows)} if has_sources else {}
    if weights is not None:
        beside[SAMPLE_WEIGHT] = np.float32(weights).repeat(rows)
    logits = np.eye(2, dtype=np.float32)[answers].repeat(rows, 0)
    return measure_answers(SPEC, logits, np.int32(labels).repeat(rows), beside=beside)


def toss(seed, rows, sources=12, **options):
    """Return the results of two models that guess."""
    labels, *answers = np.random.default_rng(seed).integers(2, size=(3, sources))
    return [measure(labels, one, rows, **options) for one in answers]


def describe(version, measured):
    found = measured.assessment
    return describe_evaluation(SPEC, version, None, measured.metrics, found, examples=found.examples, tested_by="files")


def compare(new, old, *, is_paired):
    margin = measure_margin(new.sourced, old.sourced) if is_paired else None
    return join_evaluations(describe(2, new), describe(1, old), margin).comparison.summary


@pytest.mark.parametrize("is_paired", [True, False])
def test_more_rows_of_the_same_sources_make_no_version_better(is_paired):
    def count_claims(rows, **options):
        summaries = [compare(*toss(seed, rows, **options), is_paired=is_paired) for seed in SEEDS]
        return sum(one.startswith(("Version 2 is better", "Version 2 is worse")) for one in summaries)

    assert count_claims(5) == count_claims(80) <= 2
    assert count_claims(80, has_sources=False) >= 28


def test_pairing_shows_a_gain_that_the_two_intervals_hide():
    labels = np.arange(100) % 2
    new, old = (measure(labels, labels ^ (np.arange(100) < wrong), 8) for wrong in (30, 40))
    assert compare(new, old, is_paired=True).startswith("Version 2 is better")
    assert compare(new, old, is_paired=False).startswith("Version 2 seems better")


def test_the_weights_decide_which_version_is_better_and_how_clearly():
    labels = np.arange(100) % 2
    new, old = (labels ^ is_wrong for is_wrong in (np.arange(100) >= 70, np.arange(100) < 2))
    weights = np.where(np.arange(100) < 2, 50, 1)
    plain = compare(measure(labels, new, 3), measure(labels, old, 3), is_paired=True)
    weighted = compare(*(measure(labels, one, 3, weights=weights) for one in (new, old)), is_paired=True)
    assert (plain.startswith("Version 2 is worse"), weighted.startswith("Version 2 seems better")) == (True, True)


def test_one_source_shows_no_difference():
    summary = compare(measure([1], [1], 500), measure([1], [0], 500), is_paired=True)
    assert summary.startswith("Version 2 seems better")
    assert "may be chance, which explains up to 100.0 %" in summary


def test_chance_in_a_few_sources_neither_holds_a_version_back_nor_alarms():
    def count_doubts(rows, **options):
        held = alarms = 0
        for seed in SEEDS:
            new, old = toss(seed, rows, **options)
            own, live = (make_yardstick(one.metrics, one.assessment, TrainingData()) for one in (new, old))
            # Today's examples are a tie, so only the published results can raise a doubt.
            tie = Scores("accuracy", new.metrics, live_version=1, live_metrics=new.metrics, examples=100)
            record = TrackRecord(own, ReleaseTerms(live_version=1, live=live))
            held += decide_going_live(tie, track_record=record).needs_person
            evaluation = describe(2, new).model_copy(update={"baseline": {}})
            alarms += judge_worsening(evaluation, "accuracy", 0.5)[0]
        return held, alarms

    assert count_doubts(5) == count_doubts(80)
    assert max(count_doubts(80)) <= 3
    assert min(count_doubts(80, has_sources=False)) >= 8


def test_a_lucky_result_on_many_rows_of_few_sources_does_not_raise_the_yardstick():
    labels = np.arange(12) % 2

    def raise_to(**options):
        usual, lucky = (measure(labels, labels ^ (np.arange(12) < wrong), 80, **options) for wrong in (5, 2))
        live, new = (make_yardstick(one.metrics, one.assessment, TrainingData()) for one in (usual, lucky))
        return raise_yardstick(ReleaseTerms(live_version=1, live=live), new).metrics["accuracy"]

    assert (raise_to(), raise_to(has_sources=False) > 0.8) == (pytest.approx(7 / 12), True)
