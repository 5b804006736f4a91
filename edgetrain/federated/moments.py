"""Adam's second moments as tensors of the global model and of updates (`ClientSettings.shared_moments`).

Each learned weight has one: the root of its bias-corrected second moment. A root has the magnitude of a gradient, for which the
fixed-point sums have enough digits; its square would not have that. A round averages the roots as it averages moving statistics.
"""

from collections.abc import Mapping

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import MOMENTS, TaskSpec
from edgetrain.federated import weights

Tensors = Mapping[str, npt.NDArray[np.float32]]


def without_moments(model: Tensors) -> dict[str, npt.NDArray[np.float32]]:
    """Return the weights of a global model."""
    return {name: values for name, values in model.items() if not name.startswith(MOMENTS)}


def first_global_model(body: bytes, exchanged: TaskSpec) -> bytes:
    """Return the file with which a run begins: `body`, a model's weights, and zeros for the moments in `exchanged`."""
    moments = [tensor for tensor in exchanged.weights if tensor.name.startswith(MOMENTS)]
    if not moments:
        return body
    return weights.encode(
        weights.decode(body) | {tensor.name: np.zeros(tensor.shape, np.float32) for tensor in moments}
    )
