"""Local layers: some weights stay with each client.

The last layers in FedPer (Arivazhagan, Aggarwal, Singh, Choudhary: "Federated Learning with Personalization Layers",
2019, algorithms 1 and 2), and those of batch normalisation in FedBN (X. Li, Jiang, Zhang, Kamp, Dou:
"FedBN: Federated Learning on Non-IID Features via Local Batch Normalization", ICLR 2021, algorithm 1).
With the shared weights g and a client's local weights l_k:

    (w_k, l_k) <- train(g, l_k),   and the update has w_k - g, and zeros in place of l_k

This class only changes what a client does. The server combines the updates with the run's strategy, such as federated
averaging, which may be any that has no `client` method of its own.
"""

from dataclasses import dataclass

import numpy as np

from edgetrain.federated.strategies.client import ClientState, Tensors, Work


@dataclass(frozen=True)
class LocalLayers:
    """A client's state is l_k: the weights with the names `local`.

    The state is empty in a client's first round, so it then starts from the global model's values of these weights.
    """

    local: tuple[str, ...]

    def client(self, work: Work) -> Tensors:
        """Train all weights, keep the local ones, and return the change of the others.

        `work.weights` is the global model. What is assigned to `work.state` is kept for the client's next round, if the
        update counts.
        """
        trained = work.train(self.own_model(work.weights, work.state))
        work.state = {name: trained.weights[name] for name in self.local}
        return trained.update | {name: np.zeros_like(values) for name, values in work.state.items()}

    def own_model(self, weights: Tensors, state: ClientState) -> Tensors:
        """Return the shared weights with the client's local ones."""
        return {**weights, **state}
