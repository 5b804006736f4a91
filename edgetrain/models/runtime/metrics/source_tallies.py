"""The sums over sources that follow a tally, and say how many independent examples it is worth (ADR 61).

The examples of one *source*, such as a person, are right or wrong together. So an owner adds up each source's weight
and its right answers, or its absolute errors, and sends the sums of their squares and products (`SourceSums`). These
add up over owners. No key of a source is among them.

With fewer than `min_group` sources, such sums would show each one's result. The owner then sends only their number,
and each counts as a single example. The same holds if the answers have no simple value, as for a detector or for
survival.

An owner without sources and weights sends zeros, and its examples count as independent.

The *dispersion* of some examples is their weight squared, divided by their effective number. It is proportional to the
variance of their weighted sum, so the dispersions of independent owners add up.
"""

import math
from fractions import Fraction
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Int64
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES, TaskSpec
from edgetrain.federated.sums.wide_sums import WIDTH, decode_digits, encode_digits
from edgetrain.models.runtime.metrics.source_intervals import count_worth
from edgetrain.models.runtime.metrics.tally_parts import Sample
from edgetrain.models.runtime.stored_examples import Beside, repeat_for_answers
from edgetrain.models.scoring.intervals import (
    Interval,
    Scale,
    SourceSums,
    Spread,
    count_effective,
    cover_intervals,
    spread_of_mean,
    sum_sources,
)

#: The sums of `_sum_mean`: a `SourceSums` over sources, one over examples, and both dispersions if unscored.
MEAN_SUMS: Final = 2 * len(SourceSums._fields) + 2
#: The examples, their sources, their rows, their weight and the rows' `inequality`. The sums of two means follow: with
#: the sample weights, and with weights that balance the classes.
FIRST_SUMS: Final = 5
SOURCE_NUMBERS: Final = (FIRST_SUMS + 2 * MEAN_SUMS) * WIDTH


class Worth(NamedTuple):
    """How many independent `examples` a test is worth, and by what `class_effect` a class's examples are divided.

    `sources` is None if each example is its own source.
    """

    examples: float
    class_effect: float
    sources: int | None


class _Rows(NamedTuple):
    """The source, the example, the weight and the value of each row. Without `values`, the rows are unscored."""

    sources: Array
    examples: Array
    weights: Array
    values: Array | None


def tally_sources(spec: TaskSpec, sample: Sample | None, beside: Beside, examples: int, min_group: int) -> Int64:
    """Return the `SOURCE_NUMBERS` of an owner's test examples.

    Args:
        spec: the task's spec.
        sample: the answers with their weights; None if a trainer returns none.
        beside: may have the examples' sources.
        examples: their number.
        min_group: the fewest sources whose results are summed.
    """
    numbers = np.arange(examples)
    sources = beside.get(SOURCES, numbers)
    if sample is None or spec.kind == "detection":
        weights = beside.get(SAMPLE_WEIGHT, np.ones(examples)).reshape(examples, -1).mean(1, np.float64)
        rows = _Rows(sources, numbers, weights, None)
    else:
        sources, numbers = (repeat_for_answers(one, sample.tested.answers)[sample.kept] for one in (sources, numbers))
        weights = np.ones(sources.size) if sample.weights is None else sample.weights.ravel()
        is_scored = not spec.heads and spec.kind != "survival" and len(np.unique(sources)) >= min_group
        rows = _Rows(sources.ravel(), numbers.ravel(), weights, _score_rows(sample) if is_scored else None)
    balanced = rows
    inequality = float(len(rows.weights))
    if sample is not None and spec.kind == "classification" and not spec.heads:
        balanced, inequality = _balance(rows, sample.classes.given.astype(np.int64), min_group)
    counts = len(np.unique(rows.examples)), len(np.unique(rows.sources)), len(rows.weights)
    first = *counts, float(rows.weights.sum()), inequality
    return encode_digits(map(Fraction, (*first, *_sum_mean(rows), *_sum_mean(balanced))))


def _score_rows(sample: Sample) -> Array:
    """Return for each row its share of right answers, or its mean absolute error."""
    if sample.spec.kind == "regression":
        errors = sample.answers.astype(np.float64) - sample.labels.reshape(sample.answers.shape)
        return np.asarray(np.abs(errors).mean(-1).ravel())
    answers = sample.classes
    return np.asarray(
        answers.decided == answers.given if answers.is_exclusive else (answers.chosen == answers.truth).mean(1)
    )


def _balance(rows: _Rows, classes: Array, min_group: int) -> tuple[_Rows, float]:
    """Return the rows with weights by which all classes count alike, and how unequal weights are within a class.

    The second result is the sum of the squared weights, each relative to the mean of its class.
    """
    sizes = np.bincount(classes)[classes]
    relative = rows.weights * sizes / np.bincount(classes, rows.weights)[classes]
    # A class of a few sources would dominate the sums, which would then show these sources.
    min_size = min_group * len(classes) / len(np.unique(rows.sources))
    weights = relative / np.maximum(sizes, min_size)
    return rows._replace(weights=weights / weights.mean()), float(relative @ relative)


def _sum_mean(rows: _Rows) -> list[float]:
    """Return the `MEAN_SUMS` for the weighted mean of the rows' values."""
    groupings = rows.sources, rows.examples
    if rows.values is not None:
        return [*(total for groups in groupings for total in sum_sources(rows.values, groups, rows.weights)), 0, 0]
    sizes = (np.bincount(np.unique(groups, return_inverse=True)[1], rows.weights) for groups in groupings)
    # A whole number does not show the sizes of single sources.
    dispersions = [float(one.sum()) ** 2 / math.floor(count_effective(one) + 1e-9) for one in sizes]
    return [*[0.0] * (MEAN_SUMS - len(dispersions)), *dispersions]


def find_worth(spec: TaskSpec, numbers: Int64, examples: int, rows: int) -> Worth | None:
    """Return what a tally with so many examples and rows is worth; None if it has neither sources nor weights."""
    sums = [float(total) for total in decode_digits(numbers)]
    covered_examples, sources, covered_rows, weight, inequality = sums[:FIRST_SUMS]
    if not covered_examples:
        return None
    other_rows, other_dispersion = _measure_others(sums, examples, rows)
    plain, balanced = (
        np.add(_measure_dispersions(spec, sums[begin : begin + MEAN_SUMS]), other_dispersion)
        for begin in (FIRST_SUMS, FIRST_SUMS + MEAN_SUMS)
    )
    effect = max(of_sources / of_examples for of_sources, of_examples in (plain, balanced))
    return Worth(
        float(np.clip((weight + other_rows) ** 2 / plain[0], 1, examples)),
        max(float(effect * (inequality + other_rows) / (covered_rows + other_rows)), 1),
        round(examples - covered_examples + sources) if sources < covered_examples else None,
    )


def _measure_others(sums: list[float], examples: int, rows: int) -> tuple[float, float]:
    """Return the rows and the dispersion of the owners that have neither sources nor weights."""
    covered_examples, _, covered_rows = sums[:3]
    other_rows = rows - covered_rows if covered_examples < examples else 0
    return other_rows, other_rows**2 / max(examples - covered_examples, 1)


def estimate_absolute_error(numbers: Int64, examples: int, rows: int, mae: float, mse: float | None) -> Interval | None:
    """Return the interval of a regression's mean absolute error, or None if nothing shows how errors differ.

    Args:
        numbers: the `SOURCE_NUMBERS` of a tally or a sum; zeros if it has none.
        examples: the tally's examples.
        rows: its rows.
        mae: its mean absolute error.
        mse: its mean squared error, if that is known.
    """
    sums = [float(total) for total in decode_digits(numbers)]
    other_rows, other_dispersion = _measure_others(sums, examples, rows)
    weight = sums[3] + other_rows
    size = len(SourceSums._fields)
    of_mean = sums[FIRST_SUMS : FIRST_SUMS + MEAN_SUMS]
    scored = SourceSums(*of_mean[:size]), SourceSums(*of_mean[size : 2 * size])
    # A row's absolute error has the variance MSE - MAE². The mean of several numbers, steps or rows has at most that.
    of_row = None if mse is None else max(mse - mae**2, 0)
    if of_row is None and scored[1].sources > 1:
        of_row = scored[1].residuals / scored[1].weight_squares
    intervals = []
    # As for an imported test set, the interval over sources covers that over examples.
    for known, dispersion in zip(scored, of_mean[2 * size :], strict=True):
        unscored = dispersion + other_dispersion
        effective = weight**2 / (known.weight_squares + unscored)
        if effective < 1 + 1e-9:
            return None
        if known.variance == math.inf:  # one source is like an unscored one
            variance = 0.0
            unscored += known.weight_squares
        else:
            variance = known.variance * known.weight**2
        if unscored:
            if of_row is None:
                return None
            variance += unscored * of_row * effective / (effective - 1)
        intervals.append(Spread(mae, variance / weight**2, effective, examples).estimate("error"))
    return cover_intervals(*intervals)


def _measure_dispersions(spec: TaskSpec, sums: list[float]) -> tuple[float, float]:
    """Return the dispersion of a mean over sources, and the one that it would have if the examples were independent."""
    size = len(SourceSums._fields)
    sources = SourceSums(*sums[:size])
    examples = SourceSums(*sums[size : 2 * size])
    of_sources, of_examples = sums[2 * size :]
    if not sources.weight:
        return of_sources, of_examples
    scale: Scale = "error" if spec.kind == "regression" else "share"
    between, alone = (spread_of_mean(one, scale, examples.sources) for one in (sources, examples))
    effective = 1.0 if between is None or alone is None else count_worth(between, alone, scale)
    return of_sources + sources.weight**2 / effective, of_examples + examples.weight_squares


def explain_impossible_sources(numbers: Int64, examples: int) -> str | None:
    """Return why no test set of so many examples can have these sums, or None."""
    sums = decode_digits(numbers)
    if min(sums) < 0:
        return "a sum over its sources is negative"
    if not sums[1] <= sums[0] <= examples:
        return "it has more sources than examples"
    if not any(sums):
        return None
    size = len(SourceSums._fields)
    means = [sums[begin : begin + MEAN_SUMS] for begin in (FIRST_SUMS, FIRST_SUMS + MEAN_SUMS)]
    # Each mean has both dispersions of unscored sources, or a weight and its squares for both sources and examples.
    scored = [(one[0], one[2], one[size], one[size + 2]) for one in means]
    is_whole = all(all(part) if any(part) else all(one[-2:]) for part, one in zip(scored, means, strict=True))
    return None if is_whole and all(sums[:FIRST_SUMS]) else "some sums over its sources are missing"
