"""Multi-Krum.

Blanchard, El Mhamdi, Guerraoui, Stainer: "Machine Learning with Adversaries:
Byzantine Tolerant Gradient Descent" (NIPS 2017), section 5.
With Krum's scores s (`krum.py`) and M the m updates with the smallest ones:

    D = 1 / m sum_(i in M) d_i

m = n - f - 2, the most for which Damaskinos et al.: "AggregaThor:
Byzantine Machine Learning via Robust Gradient Aggregation" (MLSys 2019) prove that it withstands f Byzantine clients.
"""

import numpy as np

from edgetrain.federated.strategies.krum import Krum, compute_krum_scores
from edgetrain.federated.strategies.rule import Float64
from edgetrain.federated.tolerance import convert_share_to_count


class MultiKrum(Krum):
    """The mean of the updates that are closest to their neighbours."""

    def weigh(self, distances: Float64) -> Float64:
        """Choose n - f - 2 updates, with equal weights."""
        liars = convert_share_to_count(self.liars, len(distances))
        weights = np.zeros(len(distances))
        closest = np.argsort(compute_krum_scores(distances, liars), kind="stable")
        weights[closest[: max(1, len(distances) - liars - 2)]] = 1
        return weights
