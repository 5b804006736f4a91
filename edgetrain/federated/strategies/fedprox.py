"""FedProx: T. Li et al., "Federated Optimization in Heterogeneous Networks" (MLSys 2020), equation 2.

A client minimises F(w) + mu / 2 |w - g|^2, where g is the round's global model (`edgetrain.models.runtime.steps`).
The server is FedAvg's.
"""

from edgetrain.federated.strategies.fedavg import FedAvg


class FedProx(FedAvg):
    """FedAvg, under the name that turns on the clients' proximal term (`RunInput.client_settings`)."""
