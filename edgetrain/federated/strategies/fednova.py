"""FedNova: averaging that does not favour the clients that take more steps.

Wang, Liu, Liang, Joshi, Poor: "Tackling the Objective Inconsistency Problem in Heterogeneous Federated Optimization"
(NeurIPS 2020), section 5. With a_k the effective number of client k's steps, and p_k its weight:

    g <- g + eta (sum_k p_k a_k) sum_k p_k (w_k - g) / a_k

Moving means and variances are averaged as they are.
"""

from dataclasses import dataclass
from typing import ClassVar

import numpy as np

from edgetrain.federated.strategies.base import State, Sums
from edgetrain.federated.strategies.client import Float32, Tensors, Work


@dataclass(frozen=True)
class FedNova:
    """Clients send their change for one step, and their number of steps."""

    server_learning_rate: float = 1.0
    # The auxiliary tensor that clients send with their update: one number, of the shape ().
    further: ClassVar = {"steps": ()}
    optimizers: ClassVar = ("sgd",)
    has_state: ClassVar = False

    def client(self, work: Work) -> Tensors:
        """Return (w_k - g) / a_k, and send a_k."""
        trained = work.train()
        work.send("steps", trained.effective_steps)
        return trained.update | {name: trained.update[name] / trained.effective_steps for name in work.learned}

    def apply(self, params: Float32, state: State, sums: Sums) -> tuple[Float32, State]:
        """Take the mean step as often as the clients have on average."""
        return (params + self.server_learning_rate * sums.mean_of("steps") * sums.mean()).astype(np.float32), state

    def apply_further(self, _values: Float32, sums: Sums) -> Float32:
        """Record the round's mean number of steps."""
        return sums.mean().astype(np.float32)
