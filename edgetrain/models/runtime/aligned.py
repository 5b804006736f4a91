"""Arrays that begin at a cache line. NumPy's large arrays begin 16 bytes after one, so each vector of the engine in C would touch two."""

from math import prod
from typing import Any, Final

import numpy as np
import numpy.typing as npt

LINE_BYTES: Final = 64


def aligned_zeros(shape: tuple[int, ...], dtype: npt.DTypeLike) -> npt.NDArray[Any]:
    """Return zeros, which take no memory before they are written."""
    size = prod(shape) * np.dtype(dtype).itemsize
    whole = np.zeros(size + LINE_BYTES, np.uint8)
    begin = -whole.ctypes.data % LINE_BYTES
    return whole[begin : begin + size].view(dtype).reshape(shape)
