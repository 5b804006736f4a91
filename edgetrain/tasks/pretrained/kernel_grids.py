"""Round kernels so that both int8 and float16 hold them exactly, and recognise such kernels in a file (ADR 52).

A *kernel* is a layer's array of weights, here as a matrix [output channels, weights] with one row for each channel.
Each rounded weight is a *level*, a whole number from -127 to 127, times the *step* of its row. A level has 7
significant bits and a step 4, so their product fits into the 11 of float16. Exporters can then store the kernel in
either type without changing a number.
"""

from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array, Float32

MAX_LEVEL: Final = 127
#: The significant bits of a step.
STEP_BITS: Final = 4
#: Every float16 is a multiple of this.
MIN_STEP: Final = 2.0**-24
#: The largest finite float16.
MAX_FLOAT16: Final = float(np.finfo(np.float16).max)
#: A smaller kernel is not worth an operator that converts it.
MIN_BYTES: Final = 4096


def fits_half(values: Array) -> bool:
    """Return whether a float32 array is large, and float16 holds all its numbers exactly.

    An array of only zeros does not count, because it holds weights that have not been trained yet.
    """
    if values.dtype != np.float32 or values.nbytes < MIN_BYTES:
        return False
    # A small first part is tested separately. An ordinary kernel already fails there, so the rest is not converted.
    parts = np.split(values.reshape(-1), [MIN_BYTES // values.itemsize])
    return bool(0 < np.abs(values).max() <= MAX_FLOAT16) and all((one.astype(np.float16) == one).all() for one in parts)


def round_to_grid(rows: Float32) -> Float32:
    """Round each number of a matrix to the nearest level times its row's step. The shape stays the same."""
    # [rows, 1]: the smallest step with which `MAX_LEVEL` reaches the largest magnitude of the row.
    least = np.maximum(np.abs(rows).max(axis=1, keepdims=True) / MAX_LEVEL, MIN_STEP)
    # The step is `least`, rounded up to `STEP_BITS` significant bits. `unit` is the value of the last of these bits,
    # and `frexp` gives the binary exponent.
    unit = np.maximum(np.ldexp(np.float32(1), np.frexp(least)[1] - STEP_BITS), MIN_STEP)
    steps = np.ceil(least / unit) * unit
    return np.asarray(np.rint(rows / steps) * steps, np.float32)


def split_into_levels(rows: Float32) -> tuple[npt.NDArray[np.int8], Float32] | None:
    """Return int8 levels [rows, weights] and steps [rows], whose products are exactly this matrix.

    Its numbers must be exact in float16 (`fits_half`). Return None if int8 is too narrow for the levels.
    """
    # Each number is a whole multiple of `MIN_STEP`, so a row's greatest common divisor is the largest step that fits
    # all its numbers. A row of zeros gets the smallest step.
    steps = (np.gcd.reduce((rows / MIN_STEP).astype(np.int64), axis=1).clip(1) * MIN_STEP).astype(np.float32)
    levels = rows / steps[:, None]
    return (levels.astype(np.int8), steps) if np.abs(levels).max() <= MAX_LEVEL else None
