"""Allocate arrays that begin at the start of a cache line.

NumPy's large arrays begin 16 bytes after the start of a line, so a vector of 64 bytes that the engine in C loads would
touch two lines, which is slower. The engine's own memory, cached features, the optimisers' moments and the sums of
DP-SGD are therefore allocated here.
"""

from collections.abc import Sequence
from itertools import accumulate
from math import prod
from typing import Any, Final

import numpy as np
import numpy.typing as npt

LINE_BYTES: Final = 64


def aligned_zeros(shape: tuple[int, ...], dtype: npt.DTypeLike) -> npt.NDArray[Any]:
    """Return an aligned array of zeros. The system gives a large one its memory only when it is written."""
    size = prod(shape) * np.dtype(dtype).itemsize
    # One more line leaves room to move the beginning.
    whole = np.zeros(size + LINE_BYTES, np.uint8)
    # The number of bytes from the array's address to the next start of a line.
    begin = -whole.ctypes.data % LINE_BYTES
    return whole[begin : begin + size].view(dtype).reshape(shape)


def allocate_tensors(shapes: Sequence[tuple[int, ...]]) -> list[npt.NDArray[np.float32]]:
    """Return an aligned float32 array of zeros for each shape. All are views of one allocation."""
    floats_per_line = LINE_BYTES // 4
    # Each tensor takes a whole number of lines, so that the next one is aligned, too. The running sum gives each
    # tensor's offset, and ends with the total size.
    *begins, total = accumulate((floats_per_line * (prod(shape) // floats_per_line + 1) for shape in shapes), initial=0)
    whole = aligned_zeros((total,), np.float32)
    return [whole[begin : begin + prod(shape)].reshape(shape) for begin, shape in zip(begins, shapes, strict=True)]
