"""Adam's second moments as auxiliary tensors of the global model and of updates (`ClientSettings.shared_moments`).

Each learned weight has one: the root of its bias-corrected second moment. A root has the magnitude of a gradient,
for which the fixed-point sums have enough digits; its square would not have that. A round averages the roots.
"""

from edgetrain.contracts import ADAM
from edgetrain.federated.strategies.client import Tensors, Work


class SharedMoments:
    """Clients continue Adam from the global moments. Any strategy without a client side combines their updates."""

    def client(self, work: Work) -> Tensors:
        """Train, and send the change of the roots."""
        roots = work.received[ADAM]
        trained = work.train(moments=roots)
        work.send(ADAM, {name: trained.moments[name] - roots[name] for name in roots})
        return trained.update
