"""Give an assessment the intervals that hold if its examples share sources or have weights (ADR 53).

Each usual score is a weighted mean of one value for each row, so its interval follows from sums over the sources. If
the examples have only weights, each is its own source.
"""

import math
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SHORT_METRICS, TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import MAE, RMSE
from edgetrain.models.runtime.metrics.answer_rows import AnswerRows
from edgetrain.models.runtime.metrics.task_metrics import answers_of
from edgetrain.models.scoring.intervals import (
    Interval,
    Scale,
    Spread,
    count_effective,
    count_independent,
    count_sources,
    cover_intervals,
    estimate_mean,
    spread_of_mean,
    sum_sources,
)


class RowScore(NamedTuple):
    """A score as the weighted mean of the rows' values. For the RMSE, that mean is its square."""

    values: Array
    weights: Array


def add_source_intervals(found: Assessment, spec: TaskSpec, rows: AnswerRows) -> Assessment:
    """Return the assessment with its sources, and intervals over these. They cover those over single examples.

    A single source cannot show how sources differ, and gets no interval.
    """
    if rows.sources is None and rows.weights is None:
        return found
    scale: Scale = "error" if spec.kind == "regression" else "share"
    intervals = {}
    effective = None
    for name, score in score_rows(spec, rows).items():
        of_examples = _measure_spread(score, rows.examples, rows.examples, scale)
        of_sources = of_examples if rows.sources is None else _measure_spread(score, rows.sources, rows.examples, scale)
        if of_sources is None or of_examples is None:
            continue
        least = found.intervals.get(name) if rows.weights is None else _convert_ends(name, of_examples.estimate(scale))
        ends = _convert_ends(name, of_sources.estimate(scale))
        intervals[name] = cover_intervals(ends, least or ends)
        effective = effective or count_worth(of_sources, of_examples, scale)
    return found.model_copy(
        update={
            "intervals": intervals,
            "sources": None if rows.sources is None else count_sources(rows.sources),
            "effective_examples": effective or 1.0,
            "is_weighted": rows.weights is not None,
        }
    )


def cover_file_clients(found: Assessment, spec: TaskSpec, rows: AnswerRows, clients: Array) -> Assessment:
    """Widen the intervals as far as the results of the examples' `clients` differ.

    Nothing shows that these are sources, so a few that agree leave the intervals as they are.
    """
    if found.sources == 1:
        return found
    intervals = dict(found.intervals)
    for name, score in score_rows(spec, rows).items():
        if (spread := _measure_spread(score, clients[rows.examples], rows.examples, "any")) is not None:
            low, high = np.clip(spread.estimate("any"), 0, None if spec.kind == "regression" else 1).tolist()
            ends = _convert_ends(name, (low, high))
            intervals[name] = cover_intervals(ends, intervals.get(name, ends))
    count = None if found.sources else count_sources(clients)
    return found.model_copy(update={"intervals": intervals, "clients": count})


def add_gain_interval(found: Assessment, rows: AnswerRows) -> Assessment:
    """Give a model that is judged by its RMSE the interval of its R², which compares it with the mean row by row.

    A few large labels, as among counts that are mostly zero, widen the RMSE's own interval until it has the constant
    answer's. But they raise both errors alike.
    """
    if (
        SHORT_METRICS.get(found.metric, found.metric) != RMSE
        or len(found.numbers) != 1
        or "r2_score" not in found.scores
    ):
        return found
    (errors,) = found.numbers.values()
    truth, answers = (one.astype(np.float64).ravel() for one in (rows.labels, rows.answers))
    # R² is 1 minus a ratio of two means. To first order, it varies as the mean of these values does.
    r2 = found.scores["r2_score"]
    gains = r2 + ((1 - r2) * (truth - errors.mean) ** 2 - (truth - answers) ** 2) / errors.deviation**2
    groupings = [rows.examples] if rows.sources is None else [rows.examples, rows.sources]
    intervals = [estimate_mean(sum_sources(gains, groups, rows.weights), "any") for groups in groupings]
    if None in intervals:
        return found
    low, high = cover_intervals(*filter(None, intervals))
    return found.model_copy(update={"intervals": {**found.intervals, "r2_score": (low, min(high, 1.0))}})


def score_rows(spec: TaskSpec, rows: AnswerRows) -> dict[str, RowScore]:
    """Return the usual scores of the task's kind by name. The first is the accuracy or the mean absolute error."""
    weights = np.ones(len(rows.examples)) if rows.weights is None else rows.weights
    if spec.kind == "regression":
        errors = (rows.answers.astype(np.float64) - rows.labels.reshape(rows.answers.shape)).reshape(len(weights), -1)
        return {MAE: RowScore(np.abs(errors).mean(1), weights), RMSE: RowScore((errors**2).mean(1), weights)}
    answered = answers_of(spec.kind, rows.labels, rows.answers, spec.thresholds)
    if spec.kind == "multilabel":
        return {"accuracy": RowScore((answered.chosen == answered.truth).mean(1), weights)}
    truth = answered.given.astype(np.int64)
    is_right = truth == answered.decided
    # In the balanced accuracy, all classes have the same total weight.
    balanced = weights / np.bincount(truth, weights)[truth]
    return {"accuracy": RowScore(is_right, weights), "balanced_accuracy": RowScore(is_right, balanced)}


def _measure_spread(score: RowScore, sources: Array, examples: Array, scale: Scale) -> Spread | None:
    sums = sum_sources(score.values, sources, score.weights)
    return spread_of_mean(sums, scale, count_effective(np.bincount(examples, score.weights)))


def _convert_ends(name: str, ends: Interval) -> Interval:
    """Return a score's interval from that of its rows' mean."""
    low, high = ends
    return (math.sqrt(low), math.sqrt(high)) if name == RMSE else (low, high)


def count_worth(of_sources: Spread, of_examples: Spread, scale: Scale) -> float:
    """Return how many independent examples would measure a score as precisely."""
    if scale == "share":
        return count_independent(*of_sources)
    ratio = of_examples.variance / of_sources.variance if of_sources.variance else 1.0
    return min(max(of_sources.examples * ratio, of_sources.sources), of_sources.examples)
