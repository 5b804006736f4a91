"""The scale of a regression's labels, and the scaling that a private run measures in its first rounds
(docs/adr/0096).
"""

from typing import Final

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.client_sides import AUXILIARY, ONLY

#: The group of auxiliary tensors that has a run's centres and scales, and the name of its only tensor.
SCALING: Final = "scaling"
SCALING_TENSOR: Final = SCALING + AUXILIARY + ONLY
#: The rows of that tensor (`edgetrain.federated.scaling.estimators`).
SCALING_ROWS: Final = 3


class LabelScale(Contract):
    """The rough mean and standard deviation of a regression's labels.

    A task with a `label_scale` learns as if its labels were standardised:
    the gradients of its squared error are divided by the variance.
    Losses, metrics and predictions keep the labels' unit. End the model with `Rescaling(deviation, mean)`.
    """

    mean: float = 0.0
    deviation: float = Field(default=1.0, gt=0)


class Scaling(Contract):
    """Clients train on centred and scaled numbers. In the first `rounds` they send noisy moments of those,
    and do not train.
    """

    rounds: int = Field(ge=1, le=limits.MAX_ROUNDS)
    size: int = Field(ge=1, description="The inputs and labels that are scaled.")
    label: LabelScale | None = optional("For a regression: the `Rescaling` behind the model's last layer.")
