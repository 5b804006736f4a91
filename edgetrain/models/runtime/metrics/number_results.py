"""Assess a model's predicted numbers: the errors of each, the constant answer, the worst examples, and plots.

`assess_errors` needs only sums, which sites and devices can share. `assess_numbers` needs the answer for each example.
The intervals here are those of independent examples, which `source_intervals.py` replaces where they are not.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.assessment import (
    MAX_TIMELINE_ANSWERS,
    Assessment,
    NumberErrors,
    PlottedAnswers,
    Timeline,
    TimelineUnit,
    WorstExample,
)
from edgetrain.contracts.metrics import MAE, RMSE
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.models.runtime.metrics.answer_rows import AnswerRows, name_columns
from edgetrain.models.runtime.metrics.number_metrics import average_rows, compute_covariance
from edgetrain.models.scoring.intervals import Interval, Z

MAX_PLOTTED_NUMBERS: Final = 3
MAX_PLOTTED_ANSWERS: Final = 400
#: A timeline plots forecasts and true values over time. These are the seconds of the units for its axis. It takes the
#: largest one of which it covers at least `MIN_TIME_UNITS`.
TIME_UNITS: Final[Mapping[TimelineUnit, float]] = {
    "days": 86_400,
    "hours": 3_600,
    "minutes": 60,
    "seconds": 1,
    "milliseconds": 1e-3,
}
MIN_TIME_UNITS: Final = 3


def assess_numbers(known: Assessment, spec: TaskSpec, rows: AnswerRows, worst_count: int) -> Assessment:
    """Return the assessment `known` with a regression's errors and plots, and at most so many worst examples."""
    width = rows.answers.shape[-1]
    names = name_columns(spec, width)
    weights = rows.weights
    truth, predicted = (one.reshape(-1, width).astype(np.float64) for one in (rows.labels, rows.answers))
    errors = predicted - truth
    numbers = {
        name: NumberErrors(
            mean=average_rows(true, weights),
            deviation=math.sqrt(compute_covariance(true, true, weights)) if np.ptp(true) else 0.0,
            rmse=math.sqrt(average_rows(error**2, weights)),
            bias=average_rows(error, weights),
            mae=average_rows(np.abs(error), weights),
            p90=float(_find_quantile(np.abs(error), 0.9, weights)),
        )
        for name, true, error in zip(names, truth.T, errors.T, strict=True)
    }
    assessment = assess_errors(known, numbers)
    sizes = np.abs(errors).mean(1)
    # This is the interval of the mean squared error, and its roots are that of the RMSE.
    low, high = _estimate_mean(np.mean(errors**2, 1), known.examples)
    intervals = {MAE: _estimate_mean(sizes, known.examples), RMSE: (math.sqrt(low), math.sqrt(high))}
    worst = (
        WorstExample(row=row, truth=_format_numbers(truth[row]), answer=_format_numbers(predicted[row]))
        for row in np.argsort(-sizes, kind="stable")[:worst_count].tolist()
    )
    # The best constant answer may differ between steps, as a mean image differs between pixels. Labels that have kept
    # their steps have no padding.
    has_steps = bool(spec.steps) and rows.labels.ndim > 2
    constant = _score_constant(rows.labels if has_steps else truth, weights)
    return assessment.model_copy(
        update={
            "scores": {MAE: average_rows(sizes, weights), **assessment.scores},
            "baseline": {**constant, **assessment.baseline, **(constant if has_steps else {})},
            "intervals": intervals if known.examples > 1 else {},
            "worst": tuple(worst),
            "plotted": {
                name: _sample_answers(truth[:, names.index(name)], predicted[:, names.index(name)])
                for name in [*assessment.numbers][:MAX_PLOTTED_NUMBERS]
            },
        }
    )


def assess_errors(known: Assessment, numbers: Mapping[str, NumberErrors]) -> Assessment:
    """Add what follows from the errors of each predicted number."""
    squares, variances = (
        np.array([getattr(one, name) for one in numbers.values()]) ** 2 for name in ("rmse", "deviation")
    )
    scores = {RMSE: math.sqrt(squares.mean())}
    baseline = {RMSE: math.sqrt(variances.mean())}
    # R² is undefined for a number that does not vary.
    if variances.all():
        scores["r2_score"] = float(np.mean(1 - squares / variances))
        baseline["r2_score"] = 0.0
    # The number with the largest error relative to its own deviation comes first. Constant ones come last.
    ranked = sorted(numbers.items(), key=lambda item: -item[1].rmse / (item[1].deviation or math.inf))
    return known.model_copy(update={"scores": scores, "baseline": baseline, "numbers": dict(ranked)})


def make_timeline(spec: TaskSpec, x: Array, labels: Array, answers: Array, owners: Sequence[str]) -> Timeline | None:
    """Return the first client's last examples, if they are forecasts. Their test sets are in the order of time."""
    settings = find_encoding_settings(spec)
    if not settings.is_forecast:
        return None
    client = owners[0] if owners else None
    client_rows = np.flatnonzero(np.array(owners) == client) if owners else np.arange(len(x))
    rows = client_rows[-MAX_TIMELINE_ANSWERS:]
    seconds = settings.estimate_times(x[rows])
    # `seconds` count from the first of these examples, so the last is the span. A single example has none.
    if seconds is None or not seconds[-1]:
        return None
    fitting = [unit for unit, length in TIME_UNITS.items() if seconds[-1] >= MIN_TIME_UNITS * length]
    unit = fitting[0] if fitting else "milliseconds"
    return Timeline(
        truths=_round_plotted(labels[rows]),
        answers=_round_plotted(answers[rows]),
        times=_round_plotted(np.array(seconds) / TIME_UNITS[unit]),
        unit=unit,
        client=client,
    )


def _score_constant(truth: Array, weights: Array | None) -> dict[str, float]:
    """Return the errors of the best constant answer: the median for the MAE, and the mean for the RMSE.

    `truth` is [examples, ..., numbers], and `weights` has one number for each row of its last axis.
    """
    if weights is not None:
        weights = np.broadcast_to(weights.reshape(*truth.shape[:-1], 1), truth.shape)
    deviations = truth - np.average(truth, 0, weights)
    return {
        MAE: float(np.average(np.abs(truth - _find_quantile(truth, 0.5, weights)), None, weights)),
        RMSE: math.sqrt(np.average(deviations**2, None, weights)),
    }


def _find_quantile(values: Array, share: float, weights: Array | None) -> Array:
    """Return a quantile over the first axis. `weights` have the shape of the values."""
    if weights is None:
        return np.asarray(np.quantile(values, share, axis=0))
    order = np.argsort(values, axis=0)
    reached = np.take_along_axis(weights, order, 0).cumsum(0)
    place = (reached < share * reached[-1]).sum(0, keepdims=True)
    return np.asarray(np.take_along_axis(values, np.take_along_axis(order, place, 0), 0)[0])


def _sample_answers(truth: Array, predicted: Array) -> PlottedAnswers:
    """Return examples at equal distances in the order of their true values, from the smallest to the largest."""
    ranks = np.linspace(0, len(truth) - 1, min(len(truth), MAX_PLOTTED_ANSWERS)).round().astype(np.int64)
    rows = np.argsort(truth, kind="stable")[ranks]
    return PlottedAnswers(truths=_round_plotted(truth[rows]), answers=_round_plotted(predicted[rows]))


def _round_plotted(values: Array) -> tuple[float, ...]:
    """Return numbers with the seven digits of a float32."""
    return tuple(float(f"{value:.7g}") for value in values.ravel())


def _estimate_mean(values: Array, examples: int) -> Interval:
    """Return the 95 % confidence interval of the mean of values that are not negative, by the normal distribution.

    `examples` is how many count as independent. It is less than the number of values if each step has one.
    """
    half = Z * float(values.std()) / math.sqrt(max(examples - 1, 1))
    return max(0.0, float(values.mean()) - half), float(values.mean()) + half


def _format_numbers(values: Array) -> str:
    """List the first numbers. Large ones, such as prices, get the seven digits of a float32, and no exponent."""
    rounded = (float(f"{value:.{6 if abs(value) < 1e6 else 7}g}") for value in values[:5])
    text = ", ".join(f"{value:.12g}" for value in rounded)
    if len(values) > 5:
        text += ", ..."
    return text
