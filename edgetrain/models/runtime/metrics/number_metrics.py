"""Metrics of predicted numbers: functions of the true and the predicted values, both [examples, numbers].

Their values equal those of Keras, with `axis=0` for the two correlations, which are computed over the examples. For
classes the true value is 1 for the correct one and 0 for the others, and the prediction is a probability. In formulas,
t is the true value and p the predicted one. With `weights` [examples], every mean over the examples is weighted.
"""

from collections.abc import Callable
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64

Weights = npt.NDArray[Any] | None
#: Keras's constant, which keeps divisors and logarithms away from 0.
EPSILON: Final = 1e-7
#: Metrics that are undefined if a number's true values are all equal. Their functions still return a value then, so
#: callers that want only defined metrics leave these out.
OF_VARIANCE: Final = ("r2_score", "pearson_correlation", "concordance_correlation")


def mean_absolute_error(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the mean of |t - p|."""
    return average_rows(np.abs(truth - predicted), weights)


def mean_squared_error(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the mean of (t - p)²."""
    return average_rows((truth - predicted) ** 2, weights)


def root_mean_squared_error(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the square root of the mean squared error, in the unit of the numbers."""
    return float(np.sqrt(mean_squared_error(truth, predicted, weights)))


def mean_absolute_percentage_error(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the mean of |t - p| in percent of |t|."""
    return average_rows(100 * np.abs(truth - predicted) / np.maximum(np.abs(truth), EPSILON), weights)


def mean_squared_logarithmic_error(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the mean of (log(1 + t) - log(1 + p))²; numbers below 0 count as 0."""
    return average_rows((np.log1p(np.maximum(truth, EPSILON)) - np.log1p(np.maximum(predicted, EPSILON))) ** 2, weights)


def log_cosh_error(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the mean of log(cosh(p - t)): nearly half the square for small errors, |p - t| - log 2 for large ones."""
    error = predicted - truth
    return average_rows(np.logaddexp(error, -error) - np.log(2), weights)


def r2_score(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the explained fraction of each number's variance, averaged.

    For a constant number it is 1 if predicted exactly, otherwise 0.
    """
    residual = np.average((truth - predicted) ** 2, 0, weights)
    total = compute_covariance(truth, truth, weights)
    varies = np.ptp(truth, axis=0) > 0
    return _mean(np.where(varies, 1 - residual / np.where(varies, total, 1), residual == 0))


def pearson_correlation(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the correlation of truth and prediction, averaged over the numbers; 0 if either is constant."""
    variances = compute_covariance(truth, truth, weights) * compute_covariance(predicted, predicted, weights)
    return _mean(_ratio(compute_covariance(truth, predicted, weights), np.sqrt(variances)))


def concordance_correlation(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return Lin's coefficient: the correlation, reduced if scale or location differ."""
    apart = np.average(truth - predicted, 0, weights) ** 2
    variances = compute_covariance(truth, truth, weights) + compute_covariance(predicted, predicted, weights)
    return _mean(_ratio(2 * compute_covariance(truth, predicted, weights), variances + apart))


def cosine_similarity(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the cosine of the angle between an example's numbers and their prediction, averaged over the examples."""
    lengths = np.linalg.norm(truth, axis=1) * np.linalg.norm(predicted, axis=1)
    return average_rows(_ratio((truth * predicted).sum(1), lengths), weights)


def poisson(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the mean of p - t log p."""
    return average_rows(predicted - truth * np.log(predicted + EPSILON), weights)


def kl_divergence(truth: Float64, predicted: Float64, weights: Weights = None) -> float:
    """Return the sum of t log(t / p) over an example's numbers, averaged over the examples."""
    t, p = (np.clip(values, EPSILON, 1) for values in (truth, predicted))
    return average_rows((t * np.log(t / p)).sum(1), weights)


#: The metrics by the names that tasks use for them. Renaming a function would rename its metric.
NUMBER_METRICS: Final[dict[str, Callable[..., float]]] = {
    metric.__name__: metric
    for metric in (
        mean_absolute_error,
        mean_squared_error,
        root_mean_squared_error,
        mean_absolute_percentage_error,
        mean_squared_logarithmic_error,
        log_cosh_error,
        r2_score,
        pearson_correlation,
        concordance_correlation,
        cosine_similarity,
        poisson,
        kl_divergence,
    )
}


def average_rows(values: npt.NDArray[Any], weights: Weights) -> float:
    """Return the mean of all values [examples, ...], in which each example counts by its weight."""
    return _mean(values if weights is None else np.average(values, 0, weights))


def compute_covariance(one: Float64, other: Float64, weights: Weights) -> Float64:
    """Return the covariance of each number over the examples."""
    deviations = (one - np.average(one, 0, weights)) * (other - np.average(other, 0, weights))
    return np.asarray(np.average(deviations, 0, weights))


def _ratio(above: Float64, below: Float64) -> Float64:
    """Divide; 0 where the divisor is 0."""
    return np.divide(above, below, out=np.zeros_like(above), where=below > 0)


def _mean(values: npt.NDArray[Any]) -> float:
    return float(np.mean(values))
