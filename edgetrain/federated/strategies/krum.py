"""Krum.

Blanchard, El Mhamdi, Guerraoui, Stainer: "Machine Learning with Adversaries:
Byzantine Tolerant Gradient Descent" (NIPS 2017), section 4.
Among n deltas with f false ones, with N(i) the n - f - 2 others that are closest to d_i:

    s(i) = sum_(j in N(i)) |d_i - d_j|^2
    D = d_k,   k = argmin_i s(i)

It needs n >= 2 f + 3. If scores are equal, as is common for two neighbours,
the client whose name comes first is chosen.
"""

from dataclasses import dataclass
from typing import ClassVar

import numpy as np

from edgetrain.federated.strategies.rule import Float64, Rule, in_order
from edgetrain.federated.tolerance import convert_share_to_count


@dataclass(frozen=True)
class Krum(Rule):
    """The one update that is closest to its neighbours. `liars`: the assumed maximum share of false updates."""

    compares_updates: ClassVar[bool] = True
    liars: float

    def weigh(self, distances: Float64) -> Float64:
        """Choose one update."""
        weights = np.zeros(len(distances))
        weights[compute_krum_scores(distances, convert_share_to_count(self.liars, len(distances))).argmin()] = 1
        return weights


def compute_krum_scores(distances: Float64, liars: int) -> Float64:
    """Return s(i) of each update. If n - f - 2 is below 1, only the closest other update counts."""
    others = max(1, len(distances) - liars - 2)
    return in_order(np.sort(distances, axis=1)[:, : 1 + others])  # the first is the update's distance to itself, 0
