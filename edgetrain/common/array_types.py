"""Types of NumPy arrays, for annotations."""

from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

#: An array of any element type.
Array = npt.NDArray[Any]
Float32 = npt.NDArray[np.float32]
Float64 = npt.NDArray[np.float64]
Int64 = npt.NDArray[np.int64]
UInt64 = npt.NDArray[np.uint64]


class Rows(Protocol):
    """Examples [n, ...] that need not be in memory: an array, or an object that reads rows on access."""

    @property
    def shape(self) -> tuple[int, ...]: ...

    @property
    def dtype(self) -> np.dtype[Any]: ...

    def __len__(self) -> int: ...

    def __getitem__(self, rows: slice | npt.NDArray[np.int64], /) -> npt.NDArray[Any]: ...
