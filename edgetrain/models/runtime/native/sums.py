"""Add updates to the exact sums of a round in C: one pass over the numbers instead of six.

A round's updates are summed as integers, so that the result does not depend on their order (ADR 3). Each number of an
update is scaled, rounded and added to the total. `add_scaled` defines this in NumPy.
"""

import numpy as np

from edgetrain.common.array_types import Float32, Float64, Int64
from edgetrain.federated.sums.aggregation import MAGIC, AddScaled, add_scaled
from edgetrain.models.runtime.native.library import load_library


def fastest_sums() -> AddScaled:
    """Return the function in C, or NumPy's if this machine has no library. Both compute the same bits."""
    library = load_library()
    if library is None:
        return add_scaled

    def add_in_c(delta: Float32, scale: np.float64, bound: float, total: Int64, _scratch: Float64) -> bool:
        places = total.ctypes.data, delta.ctypes.data
        return bool(library.sums_add(*places, len(delta), float(scale), bound, float(MAGIC)))

    return add_in_c
