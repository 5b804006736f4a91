"""Choose among candidates by their losses on the same examples."""

from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float64

#: A gain is clear from this many standard errors on. A client has few examples to judge by, and a wrong choice costs little.
MIN_GAIN: Final = 0.75
#: The spread of the differences to the best candidate counts only up to this share of its own squared losses.
MAX_SPREAD: Final = 0.3


@dataclass(frozen=True)
class Judge:
    """Compares losses, of which `repeats` consecutive ones count as one. The standard error of a gain is at least `min_spread`."""

    repeats: float = 1.0
    min_spread: float = 0.0

    def is_clearly_better(self, losses: Float64, other: Float64) -> bool:
        """Return whether a model with these losses is clearly better than one with the `other` ones."""
        gains = other - losses
        return bool(gains.sum() > MIN_GAIN * self._compute_error(gains.var() * len(gains)))

    def weigh_candidates(self, losses: Float64) -> Float64 | None:
        """Return a weight for each candidate, given the losses [candidates, examples]; None if none clearly beats the first.

        All that may be the best get a weight, because their mean is better than the one that happens to lead.
        """
        best = losses[losses.sum(1).argmin()]
        if not self.is_clearly_better(best, losses[0]):
            return None
        excess = losses - best
        # A single huge loss is only one standard error, so the best candidate's losses limit the spread.
        squares = np.minimum(excess.var(1) * len(best), MAX_SPREAD * np.square(best).sum())
        with np.errstate(over="ignore"):
            weights = np.exp(-np.square(excess.sum(1) / self._compute_error(squares)))
        return np.asarray(weights / weights.sum())

    def _compute_error(self, squares: Float64) -> Float64:
        """Return the standard error of a sum whose terms have these squared deviations in all."""
        return np.asarray(np.sqrt(self.repeats * squares + self.min_spread**2 + 1e-200))
