"""Estimate the centres and scales of a private run's inputs and labels, in a few rounds and with noise.

A private run can train on standardised numbers, z = (number - centre) / scale. It may not read the centres and scales
from the data without noise, so its first rounds estimate them. `scaler.py` gives each estimator its part of an
example's numbers.

Noise can hide an example only if its contribution, its *terms*, is clipped. But clipping distorts numbers whose scale
is still unknown. So each round sees the numbers z as the last round has standardised them, and less is clipped each
time. Clients compute the terms, and the server refines the estimate from their noisy mean. The server's side has the
same bits on every processor, which is why it calls `compute_exp` and `sum_in_order` in place of NumPy's functions.

An estimate is [3, numbers]. Its rows are the centres, the scales, and the least variances that earlier rounds have
shown. An example's terms have two rows: one for the centres, and one for the scales. A *gap* is a missing value.
`is_first` is true in the first of these rounds.
"""

from abc import ABC, abstractmethod
from math import sqrt
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float64
from edgetrain.federated.learners.trees.arithmetic import compute_exp, sum_in_order

#: The positions of the rows in an estimate. The first two also apply to terms.
CENTRES, SCALES, MIN_VARIANCES = range(3)


class Estimator(ABC):
    """Estimates some of an example's numbers. Clients call `compute_terms`, and the server calls `refine`."""

    @abstractmethod
    def compute_terms(self, z: Float64, *, is_first: bool) -> Float64:
        """Return the terms [examples, 2, numbers] of standardised numbers, in which gaps are NaN.

        No example's norm exceeds 1.
        """

    @abstractmethod
    def refine(self, estimate: Float64, mean: Float64, noise: float, *, is_first: bool) -> Float64:
        """Return the next estimate from the noisy `mean` [2, numbers] of all examples' terms.

        `noise` is the standard deviation of the noise in each number of `mean`.
        """


class ColumnEstimator(Estimator):
    """Estimates a mean and a standard deviation for each column.

    It starts from a guess that is at most a few deviations off, such as one from the column's bounds.
    """

    #: An example is clipped where the root mean square of its terms exceeds this, in the first round and in later ones.
    FIRST_LIMIT: Final = 2.0
    LATER_LIMIT: Final = 1.3
    #: The weight of z^2 - 1 next to z.
    SQUARE_WEIGHT: Final = 0.5
    #: The expected squares of the corrections, in units of z: of a centre's shift in the first round and in later ones,
    #: and of a variance's change. A measurement counts little if its squared noise is larger (`_compute_trust`).
    FIRST_SHIFT: Final = 1.0
    LATER_SHIFT: Final = 0.1
    STRETCH: Final = 0.5
    #: This fraction of its standard error is added to a measured variance, because too small a scale does more harm
    #: than too large a one.
    CAUTION: Final = 0.25
    #: The least and the most by which a round multiplies a variance.
    FACTORS: Final = (0.04, 2.0)

    def compute_terms(self, z: Float64, *, is_first: bool) -> Float64:
        """Return z and z^2 - 1 of each example, weighted and clipped. A gap counts as the centre, as in training."""
        z = np.nan_to_num(z)
        terms = np.stack([z, self.SQUARE_WEIGHT * (z * z - 1)], 1)
        norms = np.sqrt(np.einsum("ijk,ijk->i", terms, terms))
        # This clips each example at the limit and also divides it by the limit, so that its norm is at most 1.
        return np.asarray(terms / np.maximum(norms, self._compute_limit(z.shape[1], is_first))[:, None, None])

    def refine(self, estimate: Float64, mean: Float64, noise: float, *, is_first: bool) -> Float64:
        """Return the estimate with its centres shifted and its scales stretched, as far as the noise allows."""
        centres, scales, least = estimate
        limit = self._compute_limit(len(centres), is_first)
        # Undo the division by the limit. `measured` is the mean of z, and `error` its standard error.
        error = noise * limit
        measured = mean[CENTRES] * limit
        # Each correction is shrunk towards no change, the more the noisier it is.
        shift = measured * _compute_trust(self.FIRST_SHIFT if is_first else self.LATER_SHIFT, error * error)
        # The terms' mean gives E[z^2] - 1, and the variance is E[z^2] less the squared mean. The error of that square
        # adds to the variance's own.
        variance = mean[SCALES] * limit / self.SQUARE_WEIGHT + 1 - shift * measured
        variance_error = error * np.sqrt(1 / self.SQUARE_WEIGHT**2 + 4 * shift * shift)
        cautious = np.maximum(variance, 0) + self.CAUTION * variance_error
        trust = _compute_trust(self.STRETCH, variance_error * variance_error)
        # If the scale is right, z has the variance 1. `factor` is what the estimated variance is multiplied by.
        factor = np.clip(1 + (cautious - 1) * trust, *self.FACTORS)
        if not is_first:
            # Clipping hides more of a rare large value as the scale shrinks,
            # so an earlier round's variance is a lower bound.
            least = np.maximum(least, np.minimum(variance - variance_error, factor) * scales * scales)
        variances = np.maximum(scales * scales * factor, least)
        return np.stack([centres + scales * shift, np.sqrt(variances), least])

    def _compute_limit(self, columns: int, is_first: bool) -> float:
        """Return the norm at which an example's terms are clipped."""
        return (self.FIRST_LIMIT if is_first else self.LATER_LIMIT) * sqrt(columns)


class FeatureEstimator(Estimator):
    """Estimates a centre for the features of frozen layers, and one scale for all of them.

    The *features* are the output of the layers that a task does not train. The scale gives a typical example's z the
    norm `LENGTH`. No first guess is needed. The centre approaches the geometric median by Weiszfeld's steps: it moves
    along the mean of the examples' directions from it, which are unit vectors however far away an example is.
    """

    LENGTH: Final = 8.0
    #: The weight of an example's distance next to its direction.
    DISTANCE_WEIGHT: Final = 0.4
    #: The largest norm of a direction and a weighted distance together. Terms are divided by it.
    NORM: Final = sqrt(1 + DISTANCE_WEIGHT * DISTANCE_WEIGHT)
    #: log(distance / `LENGTH`) is clipped at this magnitude, in the first round and in later ones.
    FIRST_RANGE: Final = 6.0
    LATER_RANGE: Final = 2.0
    #: The least share of the squared distance that is expected to remain after a step.
    MIN_REST: Final = 0.08

    def compute_terms(self, z: Float64, *, is_first: bool) -> Float64:
        """Return each example's direction in the first row, and its log distance as the second row's first number."""
        terms = np.zeros((len(z), 2, z.shape[1]))
        # `scaler.py` marks an example whose features are all zero with NaN. Such an example adds nothing.
        known = ~np.isnan(z[:, 0])
        distances = np.maximum(np.linalg.norm(z[known], axis=1), np.finfo(np.float32).tiny)
        logarithms = np.log(distances / self.LENGTH) / self._get_range(is_first)
        terms[known, CENTRES] = z[known] / distances[:, None]
        terms[known, SCALES, 0] = self.DISTANCE_WEIGHT * logarithms.clip(-1, 1)
        return terms / self.NORM

    def refine(self, estimate: Float64, mean: Float64, noise: float, *, is_first: bool) -> Float64:
        """Return the estimate after one step of the centre along the mean direction, and with a new scale.

        The step shrinks by the share of noise in the mean direction, as James and Stein's estimator does.
        """
        centres, scales, least = estimate
        direction = mean[CENTRES] * self.NORM
        logarithm = np.clip(mean[SCALES, :1] * self.NORM / self.DISTANCE_WEIGHT, -1, 1) * self._get_range(is_first)
        # With this scale, the geometric mean of the examples' distances from the centre becomes `LENGTH`.
        scales = scales * compute_exp(logarithm)
        # The noise adds this to the squared norm of `direction`, on average. The rest is the signal, which as a mean of
        # unit vectors is at most 1.
        squared_noise = len(direction) * (noise * self.NORM) * (noise * self.NORM)
        squared_signal = min(max(float(sum_in_order(direction * direction)) - squared_noise, 0), 1)
        trust = squared_signal / (squared_signal + squared_noise)
        # The centre moves by the trusted direction times a typical distance, `scales * LENGTH`. That removes the share
        # `trust * squared_signal` of the examples' squared distance, so the scale shrinks by the root of the rest.
        rest = max(1 - trust * squared_signal, self.MIN_REST)
        return np.stack([centres + trust * direction * scales * self.LENGTH, scales * sqrt(rest), least])

    def _get_range(self, is_first: bool) -> float:
        return self.FIRST_RANGE if is_first else self.LATER_RANGE


def _compute_trust(expected_square: float, squared_error: Float64 | float) -> Float64 | float:
    """Return the share of a noisy correction that minimises the expected squared error."""
    return expected_square / (expected_square + squared_error)
