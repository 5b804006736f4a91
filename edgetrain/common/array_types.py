"""Types of NumPy arrays, for annotations."""

from typing import Any

import numpy as np
import numpy.typing as npt

#: An array of any element type.
Array = npt.NDArray[Any]
Float32 = npt.NDArray[np.float32]
Float64 = npt.NDArray[np.float64]
Int64 = npt.NDArray[np.int64]
UInt64 = npt.NDArray[np.uint64]
