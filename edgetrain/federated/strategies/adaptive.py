"""The common part of FedAdagrad, FedAdam and FedYogi.

Reddi, Charles, Zaheer, Garrett, Rush, Konečný, Kumar, McMahan:
"Adaptive Federated Optimization" (ICLR 2021), algorithm 2.

The server treats the round's mean update as a negative gradient, and takes a step of an adaptive optimiser with it.
g_t is the global model of round t, w_k are client k's trained weights, and n_k is its weight in the mean, normally its
number of examples. eta is `server_learning_rate`, and tau keeps the divisor away from 0.
With the mean delta D_t = sum_k (n_k / M) (w_k - g_t), M = sum_k n_k, and all operations element by element:

    m_t = beta_1 m_(t-1) + (1 - beta_1) D_t,   m_0 = 0
    v_t = defined by the optimiser,             v_0 = tau^2
    g_(t+1) = g_t + eta m_t / (sqrt(v_t) + tau)

The paper requires v_0 >= tau^2; this is the minimum. Like the algorithm, it has no bias correction.
The paper's experiments use beta_1 = 0.9, beta_2 = 0.99 (FedAdagrad: beta_1 = 0) and tau = 0.001,
and tune eta for each task. These are our defaults, with eta = 0.1 for FedAdagrad and 0.01 for the others.

It uses only +, -, *, / and square roots in float64, which IEEE 754 rounds identically everywhere:
equal sums give equal bits.
"""

from abc import ABC, abstractmethod
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64
from edgetrain.federated.strategies.base import State, Sums


@dataclass(frozen=True)
class Adaptive(ABC):
    """The state consists of `v`, the second moment of the deltas, and, if `beta_1` is not 0, `m`, the first moment.

    Each optimiser is a subclass that defines `second_moment`. CloseRound calls `apply` for one part of a tensor at a
    time: `params` is that part of the global model, and the state's arrays have its shape.
    """

    server_learning_rate: float
    beta_1: float
    tau: float

    @abstractmethod
    def second_moment(self, v: Float64, square: Float64) -> Float64:
        """Compute v_t from v_(t-1) and D_t^2, without changing either."""

    def init(self, params: npt.NDArray[np.float32]) -> State:
        """Return m_0 = 0 and v_0 = tau^2."""
        v = np.full(params.shape, self.tau * self.tau)
        return {"m": np.zeros(params.shape), "v": v} if self.beta_1 else {"v": v}

    def apply(self, params: npt.NDArray[np.float32], state: State, sums: Sums) -> tuple[npt.NDArray[np.float32], State]:
        """Return the next model, `float32(g + eta m / (sqrt(v) + tau))`, and the next state.

        The model is computed in float64, and converted to float32 only at the end. `sums.mean()` is D_t.
        """
        delta = sums.mean()
        v = self.second_moment(state["v"], delta * delta)
        next_state = {"v": v}
        m = delta
        if self.beta_1:
            m = self.beta_1 * state["m"] + (1 - self.beta_1) * delta
            next_state = {"m": m, "v": v}
        scale = np.sqrt(v)
        scale += self.tau
        step = self.server_learning_rate * m
        step /= scale
        step += params
        return step.astype(np.float32), next_state
