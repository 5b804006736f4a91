"""FedAvg with server momentum.

Hsu, Qi, Brown: "Measuring the Effects of Non-Identical Data Distribution for Federated Visual Classification" (2019),
section 4, with a server learning rate eta as in Reddi et al.: "Adaptive Federated Optimization" (ICLR 2021), algorithm
1 with SGD with momentum as its server optimiser. With the mean delta D_t = sum_k (n_k / M) (w_k - g_t), M = sum_k n_k:

    m_t = beta m_(t-1) + D_t,   m_0 = 0
    g_(t+1) = g_t + eta m_t

g_t is the global model in round t. Client k has trained it to w_k on n_k examples, and w_k - g_t is its *delta*, or
update. beta is `momentum` and eta is `server_learning_rate`; their defaults are 0.9 and 1 (`contracts/strategies.py`).

The class implements `Strategy` (`base.py`). CloseRound applies it to one piece of a tensor at a time, and stores the
state between rounds.
"""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from edgetrain.federated.strategies.base import State, Sums


@dataclass(frozen=True)
class FedAvgM:
    """The state is `m`, the decaying sum of the deltas."""

    server_learning_rate: float
    momentum: float

    def init(self, params: npt.NDArray[np.float32]) -> State:
        """Return m_0 = 0."""
        return {"m": np.zeros(params.shape)}

    def apply(self, params: npt.NDArray[np.float32], state: State, sums: Sums) -> tuple[npt.NDArray[np.float32], State]:
        """Return the next `params`, g + eta m, and the next state. `sums.mean()` is D.

        All arithmetic is in float64, and the result is rounded to float32 only once. The arguments are not changed.
        """
        m = self.momentum * state["m"]
        m += sums.mean()
        step = self.server_learning_rate * m
        step += params
        return step.astype(np.float32), {"m": m}
