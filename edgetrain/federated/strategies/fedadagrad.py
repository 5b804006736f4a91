"""FedAdagrad.

Reddi et al.: "Adaptive Federated Optimization" (ICLR 2021), algorithm 2 (`adaptive.py`), with

    v_t = v_(t-1) + D_t^2

beta_1 = 0, as in the paper's experiments: the usual Adagrad has no momentum.
"""

from edgetrain.common.array_types import Float64
from edgetrain.federated.strategies.adaptive import Adaptive


class FedAdagrad(Adaptive):
    """Adaptive steps that never grow."""

    def second_moment(self, v: Float64, square: Float64) -> Float64:
        """Add the squares to the sum of all previous ones."""
        return v + square
