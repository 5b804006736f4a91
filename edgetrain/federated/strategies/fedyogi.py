"""FedYogi.

Reddi et al.: "Adaptive Federated Optimization" (ICLR 2021), algorithm 2 (`adaptive.py`), with

    v_t = v_(t-1) - (1 - beta_2) D_t^2 sign(v_(t-1) - D_t^2)

after Zaheer et al.: "Adaptive Methods for Nonconvex Optimization" (NeurIPS 2018).
"""

from dataclasses import dataclass

import numpy as np

from edgetrain.common.array_types import Float64
from edgetrain.federated.strategies.adaptive import Adaptive


@dataclass(frozen=True)
class FedYogi(Adaptive):
    """Adaptive steps that remember rare large deltas.

    Their second moment changes by at most a fraction of the newest square.
    """

    beta_2: float

    def second_moment(self, v: Float64, square: Float64) -> Float64:
        """Move the moment up if the square is larger, otherwise down.

        It never becomes negative, because it falls by less than v.
        """
        moved: Float64 = v - (1 - self.beta_2) * square * np.sign(v - square)
        return moved
