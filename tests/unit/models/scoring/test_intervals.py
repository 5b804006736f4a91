"""How often intervals over sources contain the true score, and that they are no wider than they need to be."""

import numpy as np
import pytest
from scipy import stats

from edgetrain.models.scoring import intervals
from edgetrain.models.scoring.intervals import (
    SourceSums,
    estimate_difference,
    estimate_mean,
    estimate_score,
    sum_sources,
)

TRIALS = 1000
COUNTS = (3, 4, 6, 10, 24, 200)
#: Each draws the true score of some sources, and has their mean and the score's scale.
POPULATIONS = {
    "coins that are memorised": (lambda rng, size: rng.random(size) < 0.5, 0.5, "share"),
    "all right or all wrong": (lambda rng, size: rng.random(size) < 0.9, 0.9, "share"),
    "a few fail completely": (lambda rng, size: (rng.random(size) < 0.88) * 0.97, 0.88 * 0.97, "share"),
    "people": (lambda rng, size: rng.beta(4, 0.6, size), 4 / 4.6, "share"),
    "absolute errors": (lambda rng, size: np.abs(rng.normal(size=size)), np.sqrt(2 / np.pi), "error"),
    "squared errors": (lambda rng, size: rng.normal(size=size) ** 2, 1, "error"),
}


def sums_of(w, t):
    return SourceSums(w.sum(), t.sum(), w @ w, w @ t, t @ t)


@pytest.mark.parametrize("are_equal", [True, False])
@pytest.mark.parametrize("name", POPULATIONS)
def test_intervals_contain_the_true_score(name, are_equal):
    draw, true, scale = POPULATIONS[name]
    rng = np.random.default_rng(0)
    coverage = []
    for count in COUNTS:
        shape = TRIALS, count
        sizes = np.full(shape, 30) if are_equal else np.ceil(rng.lognormal(2.5, 1.5, shape)).astype(int)
        scores = draw(rng, shape) * 1.0
        totals = rng.binomial(sizes, scores) if scale == "share" else sizes * scores
        ends = [estimate_mean(sums_of(w, t), scale, w.sum()) for w, t in zip(sizes, totals, strict=True)]
        coverage.append(np.mean([low <= true <= high for low, high in ends]))
    assert min(coverage) >= 0.89, coverage  # 0.90, less what chance does to this many trials
    assert np.mean(coverage) >= 0.92, coverage
    assert coverage[-1] < 0.99, coverage


def test_sources_without_an_effect_cost_little_if_they_are_many():
    rng = np.random.default_rng(0)
    low, high = estimate_mean(sum_sources(rng.random(6000) < 0.7, np.arange(6000) // 30), "share", 6000)
    plain = intervals.compute_wilson_interval(0.7, 6000)
    assert 1 <= (high - low) / (plain[1] - plain[0]) < 1.15


def test_flawless_sources_count_once_and_one_error_gives_no_more_confidence_than_none():
    sources = np.arange(500) // 50
    flawless, flawed = (estimate_mean(sum_sources(np.arange(500) >= wrong, sources), "share") for wrong in (0, 1))
    assert flawless == pytest.approx(intervals.estimate_share(1, 10))
    assert flawed[0] == pytest.approx(flawless[0], abs=0.03)


def test_one_source_gives_no_interval_whatever_weightless_ones_there_are():
    values, sources, weights = np.float64([0, 1, 1, 1]), np.int64([5, 5, 7, 7]), np.float64([1, 2, 0, 0])

    def score(rows):
        return np.average(values[rows], weights=weights[rows])

    assert estimate_mean(sum_sources(values, sources, weights), "share") is None
    assert estimate_score(score, sources, "share", weights) is None
    assert estimate_difference(score, score, sources, "share", weights) is None


@pytest.mark.parametrize("count", [2, 3, 7, 40])
def test_the_sums_and_the_jackknife_give_the_t_interval_of_equal_sources(count):
    values = np.random.default_rng(0).normal(size=(count, 5))
    sources = np.arange(count).repeat(5) * -977
    wanted = stats.ttest_1samp(values.mean(1), 0).confidence_interval()
    flat = values.ravel()
    halves = [sum_sources(flat[rows], sources[rows]) for rows in (sources < 0, sources == 0)]
    assert estimate_mean(SourceSums(*np.sum(halves, 0)), "any") == pytest.approx(wanted, rel=2e-3)
    assert estimate_score(lambda rows: flat[rows].mean(), sources, "any") == pytest.approx(wanted, rel=2e-3)


@pytest.mark.parametrize("count", [4, 10, 40])
@pytest.mark.parametrize(("first", "second"), [(0.5, 0.5), (1, 0.85)])
def test_the_interval_of_a_difference_contains_the_true_one(count, first, second):
    rng = np.random.default_rng(0)
    sources = np.arange(count).repeat(4)
    hits = 0
    for _ in range(200):
        one, other = ((rng.random(count) < share)[sources] for share in (first, second))
        scores = (lambda rows, right=right: right[rows].mean() for right in (one, other))
        low, high = estimate_difference(*scores, sources, "share")
        hits += low <= first - second <= high
    assert hits >= 180
