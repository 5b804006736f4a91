"""Federated averaging.

McMahan, Moore, Ramage, Hampson, Agüera y Arcas: "Communication-Efficient Learning of Deep Networks from Decentralized
Data" (AISTATS 2017), algorithm 1, written with deltas and a server learning rate eta (1 in the paper):

    g <- g + eta * sum_k (n_k / M) (w_k - g),   M = sum_k n_k

g is the global model, and w_k the weights of client k after training on its n_k examples. Clients contribute n_k (w_k -
g) as integers, scaled by 2^f. S is the exact sum of these, and `Sums.mean` returns S / (M 2^f).
"""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from edgetrain.federated.strategies.base import State, Sums


@dataclass(frozen=True)
class FedAvg:
    """Weighted averaging, without state."""

    server_learning_rate: float

    def init(self, params: npt.NDArray[np.float32]) -> State:  # noqa: ARG002 (strategies with memory need it)
        """Return no state."""
        return {}

    def apply(self, params: npt.NDArray[np.float32], state: State, sums: Sums) -> tuple[npt.NDArray[np.float32], State]:
        """Return `float32(g + eta S / (M 2^f))`, computed in float64 and rounded once."""
        step = sums.mean()
        step *= self.server_learning_rate
        step += params
        return step.astype(np.float32), state
