"""FedNova: averaging that does not favour the clients that take more steps.

Wang, Liu, Liang, Joshi, Poor: "Tackling the Objective Inconsistency Problem in Heterogeneous Federated Optimization"
(NeurIPS 2020), section 5. Let g be the global model, eta the server's learning rate, w_k client k's trained weights,
and p_k its share of the round's weight. a_k is its effective number of steps, which allows for momentum. Then:

    g <- g + eta (sum_k p_k a_k) sum_k p_k (w_k - g) / a_k

Moving means and variances are not trainable, and are averaged as they are.

`client` runs on each client, and the other methods on the server, on a part of one tensor at a time (`base.py`).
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
    # a_k is known only for SGD, because other optimisers adapt the length of their steps.
    optimizers: ClassVar = ("sgd",)
    has_state: ClassVar = False

    def client(self, work: Work) -> Tensors:
        """Return (w_k - g) / a_k, and send a_k.

        Only the trainable weights, which `work.learned` names, are divided.
        """
        trained = work.train()
        work.send("steps", trained.effective_steps)
        return trained.update | {name: trained.update[name] / trained.effective_steps for name in work.learned}

    def apply(self, params: Float32, state: State, sums: Sums) -> tuple[Float32, State]:
        """Take the mean step as often as the clients have on average.

        `sums.mean_of("steps")` is sum_k p_k a_k, and `sums.mean()` is the weighted mean of what `client` has returned.
        """
        return (params + self.server_learning_rate * sums.mean_of("steps") * sums.mean()).astype(np.float32), state

    def apply_further(self, _values: Float32, sums: Sums) -> Float32:
        """Return the next value of the auxiliary tensor `steps`: the round's mean number of steps.

        Without this method, the mean would be added to the previous value.
        """
        return sums.mean().astype(np.float32)
