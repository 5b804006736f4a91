"""Two ways in which training gets numbers of a useful size.

`LabelScale` is a task's fixed scale for a regression's labels. `Scaling` is for a run with DP-SGD, which may not look
at the data without noise: its first rounds measure the centres and scales of inputs and labels with noise, and these
then travel with the model as an auxiliary tensor (docs/adr/0096-one-private-recipe.md).

An *auxiliary tensor* is stored and sent with the model's weights, but is not a weight. Its name consists of its group,
the separator `AUXILIARY`, and its own name.
"""

from typing import Final

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.client_sides import AUXILIARY, ONLY

#: The group of auxiliary tensors that has a run's centres and scales, and the name of its only tensor.
SCALING: Final = "scaling"
SCALING_TENSOR: Final = SCALING + AUXILIARY + ONLY
#: The rows of that tensor: the centres, the scales, and the least variances that earlier rounds have shown
#: (`edgetrain.federated.scaling.estimators`).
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
    """Clients train on centred and scaled numbers.

    In the first `rounds` they do not train, but send noisy moments of these numbers.
    """

    rounds: int = Field(ge=1, le=limits.MAX_ROUNDS)
    size: int = Field(ge=1, description="The inputs and labels that are scaled.")
    label: LabelScale | None = optional("For a regression: the `Rescaling` behind the model's last layer.")
