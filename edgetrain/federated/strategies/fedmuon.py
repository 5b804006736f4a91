"""FedMuon: the optimiser Muon on the server.

It follows the scheme of Reddi et al.: "Adaptive Federated Optimization" (ICLR 2021), algorithm 1.

In round t, g_t is the global model, D_t the mean of the clients' updates, and eta the server's learning rate. The
momentum is m_t = beta_1 m_(t-1) + (1 - beta_1) D_t, as in FedAdam. O, from `edgetrain.federated.orthogonal`, makes the
singular values of a matrix nearly equal, with a fixed scale. A weight matrix or kernel becomes

    g_(t+1) = g_t + eta O(beta_1 m_t + (1 - beta_1) D_t)

All other weights follow FedAdam. The size of a step does not depend on that of the clients' updates,
so eta needs a schedule.
"""

from dataclasses import dataclass
from typing import ClassVar

import numpy as np
import numpy.typing as npt

from edgetrain.federated.orthogonal import get_matrix_shape, orthogonalise_momentum
from edgetrain.federated.strategies.base import State, Sums
from edgetrain.federated.strategies.fedadam import FedAdam


@dataclass(frozen=True)
class FedMuon(FedAdam):
    """Steps that move a matrix equally far in all directions of its momentum."""

    #: O needs a whole matrix, so the caller must not pass a tensor in chunks, as it does for other strategies.
    takes_whole_tensors: ClassVar[bool] = True

    def apply(self, params: npt.NDArray[np.float32], state: State, sums: Sums) -> tuple[npt.NDArray[np.float32], State]:
        """Return the next values of one tensor, computed in float64 and rounded once, and its next moments.

        `params`, the moments in `state` and `sums.mean()` are flat. `sums.shape` is the tensor's real shape.
        """
        # FedAdam updates the moments of every tensor. For a matrix, its new values are not used.
        adam_params, next_state = super().apply(params, state, sums)
        # `sides` are the rows and columns of the tensor as a matrix. Biases and matrices with a short side have none.
        if (sides := get_matrix_shape(sums.shape)) is None:
            return adam_params, next_state
        # FedAdam keeps no `m` if `beta_1` is 0.
        nesterov_momentum = (1 - self.beta_1) * sums.mean() + self.beta_1 * next_state.get("m", 0.0)
        step = self.server_learning_rate * orthogonalise_momentum(nesterov_momentum.reshape(sides)).ravel()
        return (step + params).astype(np.float32), next_state
