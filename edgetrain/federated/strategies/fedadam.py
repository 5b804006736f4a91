"""FedAdam.

Reddi et al.: "Adaptive Federated Optimization" (ICLR 2021), algorithm 2 (`adaptive.py`), with

    v_t = beta_2 v_(t-1) + (1 - beta_2) D_t^2
"""

from dataclasses import dataclass

from edgetrain.common.array_types import Float64
from edgetrain.federated.strategies.adaptive import Adaptive


@dataclass(frozen=True)
class FedAdam(Adaptive):
    """Adaptive steps with an exponentially decaying second moment."""

    beta_2: float

    def second_moment(self, v: Float64, square: Float64) -> Float64:
        """Update the moving average of the squares."""
        return self.beta_2 * v + (1 - self.beta_2) * square
