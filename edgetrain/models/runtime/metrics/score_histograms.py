"""The Gaussian mechanism for a private model's score, and for whether its probabilities are true.

A *score histogram* is the sum of a short vector for each test example. It has the cells for the task's score
(`score_cells.py`), and for a classifier then those for its calibration (`calibration_cells.py`). All results are
computed from the histogram after its noise, and so cost nothing more.

- Neighbouring relation: one test example added or removed; with `average_examples`, one client's data or none.
- Sensitivity: `UNIT` in L2, which stands for one example. No example's vector is longer, nor is a mean of such vectors.
- Sampling: none.
- Accountant: at sites that of `federated/privacy/site_budgets.py`; for clients `accounting`, as one round of all.
- Test: `tests/unit/models/runtime/test_score_histograms.py`.

The first number of a histogram is the variance of its noise. Variances add up, so a sum of histograms states its own.
"""

import math
import secrets
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.private_results import PrivateResults
from edgetrain.errors import DataInvalid
from edgetrain.federated.privacy.noise import discrete_gaussian
from edgetrain.federated.privacy.noisy_scores import find_accuracy, find_noisy_score, has_probabilities
from edgetrain.models.runtime.metrics.calibration_cells import CALIBRATION_CELLS, fill_calibration, judge_calibration
from edgetrain.models.runtime.metrics.score_cells import MIN_VISIBLE, Decisions, Errors, choose_score_cells
from edgetrain.models.runtime.metrics.task_metrics import complete_logits
from edgetrain.models.runtime.training_program import TrainingProgram

#: The integer that stands for 1. Sums are integers because their noise is a discrete Gaussian.
UNIT: Final = 2**16
#: The weights of a classifier's cells for its score and for its calibration. Their squares add up to 1.
SCORE_WEIGHT: Final = math.sqrt(2 / 3)
CALIBRATION_WEIGHT: Final = math.sqrt(1 / 3)
#: The examples whose vectors are in memory together.
EXAMPLES_AT_ONCE: Final = 4096
#: A score's standard deviation is that of this many copies of the histogram with further noise.
REPLICATES: Final = 400
#: The standard deviation that a share is given if nothing is known about it. Two of them reach 0 and 1 from a half.
UNKNOWN_DEVIATION: Final = 0.25


class NoisyResults(NamedTuple):
    """What a histogram shows. `deviation` is the largest standard deviation that noise gives one of the `metrics`."""

    metrics: dict[str, float]
    deviation: float | None
    details: PrivateResults


class AnswerCounts(NamedTuple):
    """The numbers of examples and of right answers in a histogram, and the largest variance of a count's noise."""

    examples: int
    right: int
    variance: float


def histogram_size(spec: TaskSpec) -> int:
    """Return the length of a task's histograms, at most `limits.HISTOGRAM_NUMBERS`."""
    return 1 + choose_score_cells(spec).size + (CALIBRATION_CELLS if has_probabilities(spec) else 0)


def count_examples(program: TrainingProgram, weights: Mapping[str, Float32], x: Array, labels: Array) -> Int64:
    """Return the histogram, without noise, of a model with these `weights` on the examples `x`.

    An example that the model cannot take, or whose answer is not finite, counts as a wrong answer or as the largest
    error. An exception would reveal it without noise.
    """
    spec = program.spec
    histogram = np.zeros(histogram_size(spec), np.int64)
    for begin in range(0, len(x), EXAMPLES_AT_ONCE):
        part = slice(begin, begin + EXAMPLES_AT_ONCE)
        rows = _fill_rows(spec, _infer_usable(program, weights, x[part]), labels[part])
        # The bound rests on these two lines alone. Rounding towards 0 only shortens a row, and the square of its length
        # is then a whole number, which an error in the last bits cannot raise above UNIT².
        rows /= np.maximum(np.linalg.norm(rows, axis=1, keepdims=True), 1)
        histogram[1:] += np.trunc(rows * UNIT).astype(np.int64).sum(0)
    return histogram


def average_examples(histogram: Int64, examples: int) -> Int64:
    """Return a client's histogram of so many examples with the weight of one, rounded towards 0."""
    return np.asarray(np.sign(histogram) * (np.abs(histogram) // max(examples, 1)))


def add_noise(histogram: Int64, noise: float) -> Int64:
    """Return a histogram with noise, whose standard deviation in examples may be 0. Its seed is never stored."""
    if not noise:
        return histogram
    drawn = discrete_gaussian(secrets.token_bytes(32), 0, len(histogram) - 1, noise * UNIT)
    return np.asarray(histogram + np.concatenate([[math.ceil(noise**2 * UNIT)], drawn]))


def count_answers(spec: TaskSpec, histogram: Int64) -> AnswerCounts:
    """Return the counts that a noisy tally has. A regression has no right answers."""
    cells = choose_score_cells(spec)
    sums, noise = _read_sums(histogram)
    if isinstance(cells, Errors):
        return AnswerCounts(round(cells.count_examples(sums)), 0, noise**2)
    wrong, right = cells.count_answers(sums / SCORE_WEIGHT)
    return AnswerCounts(round(wrong) + round(right), round(right), (cells.answers_noise * noise / SCORE_WEIGHT) ** 2)


def read_histogram(spec: TaskSpec, histogram: Int64) -> NoisyResults:
    """Return the results of a histogram or a sum. A regression has no metrics if the noise hides its errors."""
    cells = choose_score_cells(spec)
    sums, noise = _read_sums(histogram)
    if isinstance(cells, Errors):
        return _read_errors(spec, cells, sums, noise)
    of_score, of_calibration = np.split(sums, [cells.size])
    examples = float(cells.count_answers(of_score).sum()) / SCORE_WEIGHT
    calibration = judge_calibration(spec, of_calibration / CALIBRATION_WEIGHT, noise / CALIBRATION_WEIGHT, examples)
    metrics, deviation = _read_classes(spec, cells, of_score / SCORE_WEIGHT, noise / SCORE_WEIGHT)
    return NoisyResults(metrics, deviation, PrivateResults(calibration=calibration))


def _read_classes(
    spec: TaskSpec, cells: Decisions, sums: Float64, noise: float
) -> tuple[dict[str, float], float | None]:
    """Return the task's score and its accuracy, and their largest deviation."""
    score = find_noisy_score(spec)
    if score is None:
        return {}, None
    metrics = {score: cells.compute_score(sums, noise)}
    deviation = _estimate_deviation(lambda other: cells.compute_score(other, noise), sums, noise)
    deviation += UNKNOWN_DEVIATION * cells.estimate_unknown(sums, noise)
    if (accuracy := find_accuracy(spec)) not in (None, score):
        metrics[str(accuracy)] = cells.compute_accuracy(sums)
        deviation = max(deviation, _estimate_deviation(cells.compute_accuracy, sums, noise))
    return metrics, deviation


def _read_errors(spec: TaskSpec, cells: Errors, sums: Float64, noise: float) -> NoisyResults:
    score = find_noisy_score(spec)
    max_error = cells.find_max_error(sums, noise)
    if score is None or max_error is None:
        return NoisyResults({}, None, PrivateResults())
    value = cells.compute_error(sums, max_error)
    deviation = _estimate_deviation(lambda other: cells.compute_error(other, max_error), sums, noise)
    # The noise also hides a few larger errors. Only a long tail of them matters more than this.
    of_hidden = cells.compute_error(sums, max_error, MIN_VISIBLE * noise) - value
    details = PrivateResults(max_error=max_error if noise else None)
    return NoisyResults({score: value}, math.hypot(deviation, of_hidden), details)


def _estimate_deviation(compute: Callable[[Float64], float], sums: Float64, noise: float) -> float:
    """Return how far such noise moves a score. These draws protect nothing, so they are always the same."""
    if not noise:
        return 0.0
    draws = np.random.default_rng(0).normal(0, noise, (REPLICATES, len(sums)))
    value = compute(sums)
    return math.sqrt(np.mean([(compute(sums + draw) - value) ** 2 for draw in draws]))


def _read_sums(histogram: Int64) -> tuple[Float64, float]:
    """Return a histogram's cells, and the standard deviation of their noise, in examples."""
    return histogram[1:] / UNIT, math.sqrt(max(int(histogram[0]), 0) / UNIT)


def _fill_rows(spec: TaskSpec, answers: Float64, labels: Array) -> Float64:
    """Return the examples' vectors."""
    cells = choose_score_cells(spec)
    if isinstance(cells, Errors):
        return cells.fill(answers, labels)
    logits = complete_logits(answers)
    classes = labels.reshape(-1).astype(np.intp).clip(0, len(spec.labels) - 1)
    return np.hstack(
        [SCORE_WEIGHT * cells.fill(logits, classes), CALIBRATION_WEIGHT * fill_calibration(logits, classes)]
    )


def _infer_usable(program: TrainingProgram, weights: Mapping[str, Float32], x: Array) -> Float64:
    """Return the answers [examples, n] for at least one example. They are NaN for one that the model cannot take."""
    try:
        return program.infer(weights, x).reshape(len(x), -1).astype(np.float64)
    except DataInvalid:
        # One example, such as one with an id that an embedding lacks, fails its whole batch. Halving finds it.
        if len(x) > 1:
            return np.concatenate([_infer_usable(program, weights, half) for half in np.array_split(x, 2)])
        # If zeros fail too, the fault is in the weights or the task. It says nothing about the examples, and is raised.
        return np.full((1, program.infer(weights, np.zeros_like(x)).size), np.nan)
