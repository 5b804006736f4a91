"""SCAFFOLD: control variates against the drift of clients.

Karimireddy, Kale, Mohri, Reddi, Stich, Suresh:
"SCAFFOLD: Stochastic Controlled Averaging for Federated Learning" (ICML 2020), algorithm 1 with option II.
c_k estimates client k's gradient, and c that of all clients. After K steps from g, at the learning rate lr:

    w <- w - lr (grad F_k(w) - c_k + c)
    c_k <- c_k - c + (g - w) / (K lr)
    c <- c + |S| / N mean(change of c_k)

With momentum, K is the effective number of steps.
If clients are weighted by examples, so are the mean and the share |S| / N.

g is the global model, w a client's weights, F_k its loss, S the round's clients, and N the number of all clients. In
the interface of strategies, c is a *further* group: tensors that the server keeps in addition to the weights, sends to
the clients, and updates with `apply_further`.
"""

from dataclasses import dataclass
from typing import ClassVar

import numpy as np

from edgetrain.federated.strategies.base import Sums
from edgetrain.federated.strategies.client import Float32, Tensors, Work


@dataclass(frozen=True)
class Scaffold:
    """A client's state is c_k. The weights are averaged as in FedAvg."""

    server_learning_rate: float = 1.0
    # c travels as a group of auxiliary tensors, with the shapes of the weights.
    further: ClassVar = {"c": "weights"}
    optimizers: ClassVar = ("sgd",)

    def client(self, work: Work) -> Tensors:
        """Train with corrected gradients, and send the change of c_k."""
        c = work.received["c"]
        # A client has no state before its first round.
        c_k = work.state or {name: np.zeros_like(values) for name, values in c.items()}
        trained = work.train(correction={name: c[name] - c_k[name] for name in c})
        # `distance` is K lr, and `trained.update` is w - g.
        distance = trained.effective_steps * work.settings.learning_rate
        change = {name: -c[name] - trained.update[name] / distance for name in c}
        work.state = {name: c_k[name] + change[name] for name in c}
        work.send("c", change)
        return trained.update

    def apply_further(self, values: Float32, sums: Sums) -> Float32:
        """Keep c the mean over all clients, including those that have not trained in this round."""
        assert sums.share is not None, "a run with this strategy knows its clients"  # noqa: S101
        # `values` are a part of c, `sums.share` is |S| / N, and `sums.mean()` is the mean change of c_k in that part.
        return (values + sums.share * sums.mean()).astype(np.float32)
