"""Choose among a client's candidate models by their losses on the same examples.

A client has few examples, so the candidate with the lowest loss often leads only by chance. A *gain* is therefore
measured in standard errors of the paired differences between two models' losses, and the client leaves the shared model
only for a clear one. The *judging* examples are those on which the losses are measured.

This module has the statistics for making a *personal* model, one that is adapted to a single client. The *shared* model
is the run's global one. `contest.py` compares the candidates with a `Judge`, and `step.py` decides whether the winner
replaces the shared model. A model that was trained *alone* has seen only this client's examples. Losses are arrays with
one number for each example. If the examples have *sources*, such as persons, chance varies with these.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float64

#: A client leaves the shared model if its judging examples and its training examples gain this many standard
#: errors together.
MIN_EVIDENCE: Final = 2.0
#: Whatever the training examples show, the gain on the judging ones has to exceed this many standard errors.
MIN_GAIN: Final = 0.5
#: The gain that a cross-validation needs. It judges by the training examples themselves, so these add no evidence.
MIN_CROSS_VALIDATED_GAIN: Final = 1.5
#: At a client that is unlike the others, a network that was trained alone wins unless it is worse by this many
#: standard errors.
MAX_LOSS_ALONE: Final = 1.0
#: In `weigh_candidates`, the squared deviations of a candidate's differences from the best one count only up to this
#: share of the best one's squared losses.
MAX_SPREAD: Final = 0.3
#: The standard error over sources counts by this share. A client has few, and often gains on only one of them, which
#: is one standard error however large the gain. A wrong choice costs far less than missing all such gains.
SOURCE_ERROR_SHARE: Final = 0.5


def is_clear_gain(gain: float, measure_difference: Callable[[], float]) -> bool:
    """Return whether a `gain` on the judging examples is clear, with the help of the training examples if needed.

    `measure_difference` returns the gain on the training examples, and is called only if it matters. Both gains are in
    standard errors. The shared model has trained on those examples, which favours it, so a loss on them does not count
    against a gain that is clear by itself.
    """
    return gain > MIN_EVIDENCE or (gain > MIN_GAIN and gain + measure_difference() > MIN_EVIDENCE)


@dataclass(frozen=True)
class Judge:
    """Compares the losses of models on the same examples.

    Attributes:
        repeats: how many consecutive examples count as one, because they were made from the same data.
        min_spread: the least standard error of a sum of differences, so that tiny but uniform ones are not clear gains.
        sources: each example's source, if they have any.
    """

    repeats: float = 1.0
    min_spread: float = 0.0
    sources: Array | None = None

    def select(self, rows: Array | slice) -> "Judge":
        """Return the judge for some of its examples."""
        return self if self.sources is None else replace(self, sources=self.sources[rows])

    def measure_gain(self, losses: Float64, other: Float64) -> float:
        """Return by how many standard errors a model with these losses is better than one with the `other` ones."""
        gains = other - losses
        return float(gains.sum() / self._compute_error(gains))

    def weigh_candidates(self, losses: Float64) -> Float64:
        """Return a weight for each candidate, given the losses [candidates, examples].

        The weights add up to 1. Every candidate that may be the best gets a share, because their mean is better than
        the one that happens to lead.
        """
        best = losses[losses.sum(1).argmin()]
        excess = losses - best
        # A single huge loss raises the standard error as much as the sum, so its candidate would seem to be only one
        # standard error behind. Therefore the best candidate's losses limit the spread.
        error = self._compute_error(excess, MAX_SPREAD * np.square(self._sum_by_source(best)).sum())
        with np.errstate(over="ignore"):
            # Each weight falls with the square of the standard errors by which a candidate is behind the best.
            weights = np.exp(-np.square(excess.sum(1) / error))
        return np.asarray(weights / weights.sum())

    def _compute_error(self, terms: Float64, max_squares: float = np.inf) -> Float64:
        """Return the standard error of the sum of `terms` [..., examples]. A single source gives infinity.

        The squared deviations of the terms from their mean count up to a sum of `max_squares`.
        """
        # Examples that count as one widen the variance by their number.
        variance = self.repeats * np.minimum(terms.var(-1) * terms.shape[-1], max_squares)
        if self.sources is not None:
            deviations = self._sum_by_source(terms - terms.mean(-1, keepdims=True))
            count = deviations.shape[-1]
            if count < 2:
                return np.full(terms.shape[:-1], np.inf)
            over_sources = count / (count - 1) * np.minimum(np.square(deviations).sum(-1), max_squares)
            variance = np.maximum(variance, SOURCE_ERROR_SHARE**2 * over_sources)
        # The tiny term prevents a division by 0.
        return np.asarray(np.sqrt(variance + self.min_spread**2 + 1e-200))

    def _sum_by_source(self, terms: Float64) -> Float64:
        """Return the sums [..., sources] of `terms` [..., examples]."""
        if self.sources is None:
            return terms
        places = np.unique(self.sources, return_inverse=True)[1]
        return np.apply_along_axis(lambda row: np.bincount(places, row), -1, terms)
