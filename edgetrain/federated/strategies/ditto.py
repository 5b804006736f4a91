"""Ditto: each client has a model of its own, which is drawn to the global one.

T. Li, Hu, Beirami, Smith: "Ditto: Fair and Robust Federated Learning Through Personalization" (ICML 2021), algorithm 2.
The global model g is FedAvg's. In each of its rounds, a client also trains its own model v_k,
which begins as the first global model that it gets:

    v_k <- v_k - lr (grad F_k(v_k) + pull (v_k - g))

`pull` is the paper's lambda. With 0 a client learns alone.
"""

from dataclasses import dataclass
from typing import ClassVar

from edgetrain.federated.strategies.client import ClientState, Tensors, Work


@dataclass(frozen=True)
class Ditto:
    """A client's state is v_k."""

    # The server's step is FedAvg's, with this rate. The class defines only what clients do.
    server_learning_rate: float = 1.0
    pull: float = 0.1
    # A client trains twice in each round (`DECLARED_ATTRIBUTES` in `client_sides.py`).
    trainings: ClassVar = 2

    def client(self, work: Work) -> Tensors:
        """Train both models, and return the change of the global one."""
        update = work.train().update
        work.state = dict(work.train(self.own_model(work.weights, work.state), pull=self.pull).weights)
        return update

    def own_model(self, weights: Tensors, state: ClientState) -> Tensors:
        """Return v_k."""
        return state or weights
