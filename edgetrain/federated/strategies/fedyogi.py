"""FedYogi, the strategy `fedyogi`: the server applies the optimiser Yogi to the mean of a round's updates.

Reddi et al.: "Adaptive Federated Optimization" (ICLR 2021), algorithm 2, with

    v_t = v_(t-1) - (1 - beta_2) D_t^2 sign(v_(t-1) - D_t^2)

after Zaheer et al.: "Adaptive Methods for Nonconvex Optimization" (NeurIPS 2018).

D_t is the *delta* of round t, the weighted mean of its updates. v_t is the *second moment*, a running estimate of D_t^2
for each parameter. The base class in `adaptive.py` stores v, and divides each parameter's step by sqrt(v_t) + tau.
"""

from dataclasses import dataclass

import numpy as np

from edgetrain.common.array_types import Float64
from edgetrain.federated.strategies.adaptive import Adaptive


@dataclass(frozen=True)
class FedYogi(Adaptive):
    """Adaptive steps that remember rare large deltas.

    In one round, the second moment changes by at most `1 - beta_2` times the squared delta. So it falls only slowly
    while the deltas are small.
    """

    beta_2: float

    def second_moment(self, v: Float64, square: Float64) -> Float64:
        """Return v_t from `v`, which is v_(t-1), and `square`, which is D_t^2. Both have one number per parameter.

        The moment moves towards the square. It never becomes negative: it falls only if the square is below v, and then
        by no more than the square.
        """
        moved: Float64 = v - (1 - self.beta_2) * square * np.sign(v - square)
        return moved
