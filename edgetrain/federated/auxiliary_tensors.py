"""Add and remove the auxiliary tensors of a strategy.

*Auxiliary tensors* travel in the global model and in updates like weights, but are not part of the model. SCAFFOLD's
control variates are an example. `TaskSpec.exchanged` lists them after the weights. They start as zeros, and are dropped
before a model is evaluated or published.
"""

from collections.abc import Mapping

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import AUXILIARY, TaskSpec
from edgetrain.federated import weights

Tensors = Mapping[str, npt.NDArray[np.float32]]


def drop_auxiliary_tensors(model: Tensors) -> dict[str, npt.NDArray[np.float32]]:
    """Return only the weights of a global model, without the auxiliary tensors of its strategy."""
    return {name: values for name, values in model.items() if AUXILIARY not in name}


def make_first_global_model(body: bytes, exchanged: TaskSpec) -> bytes:
    """Return a run's first global model: the weights file `body`, plus zeros for `exchanged`'s auxiliary tensors."""
    zeros = {
        tensor.name: np.zeros(tensor.shape, np.float32) for tensor in exchanged.weights if AUXILIARY in tensor.name
    }
    return weights.encode(weights.decode_as_views(body) | zeros) if zeros else body
