"""Krum, a robust rule: the round takes the one update that is closest to its neighbours, in place of the mean.

Blanchard, El Mhamdi, Guerraoui, Stainer: "Machine Learning with Adversaries:
Byzantine Tolerant Gradient Descent" (NIPS 2017), section 4.
The delta d_i is client i's update. Of the n deltas, up to f may be false (Byzantine). With N(i) the n - f - 2 others
that are closest to d_i, the score s(i) and the round's result D are:

    s(i) = sum_(j in N(i)) |d_i - d_j|^2
    D = d_k,   k = argmin_i s(i)

It needs n >= 2 f + 3. If scores are equal, as is common for two neighbours,
the client whose name comes first is chosen.

`edgetrain.federated.sums.combining` computes the distances and calls `weigh`. The base class `Rule` then takes the
weighted mean, which is the chosen update.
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
        """Return the weight 1 for the update with the lowest score, and 0 for all others.

        `distances` is [n, n], with the squared Euclidean distances between the updates. f is the share `liars` of n,
        rounded down.
        """
        weights = np.zeros(len(distances))
        weights[compute_krum_scores(distances, convert_share_to_count(self.liars, len(distances))).argmin()] = 1
        return weights


def compute_krum_scores(distances: Float64, liars: int) -> Float64:
    """Return s(i) of each update, from the squared `distances` [n, n]. Here `liars` is the number f, and not a share.

    If n - f - 2 is below 1, only the closest other update counts. `in_order` sums each row in a fixed order, so that
    every processor gives the same scores.
    """
    others = max(1, len(distances) - liars - 2)
    return in_order(np.sort(distances, axis=1)[:, : 1 + others])  # the first is the update's distance to itself, 0
