"""Find examples with equal numbers, and judge whether they may be equal by chance (ADR 61)."""

import hashlib
import math
from functools import lru_cache
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array, Rows

#: A number for each example, which its copies share.
Keys = npt.NDArray[np.uint64]
Mask = npt.NDArray[np.bool_]
#: An input is common if it occurs this often, and in this fraction of the examples.
MIN_COMMON_COUNT: Final = 20
MIN_COMMON_SHARE: Final = 0.05
#: All inputs are common if their values allow at most this many combinations for each example.
MAX_COMBINATIONS: Final = 2
NUMBERS_AT_ONCE: Final = 1 << 17


def hash_rows(x: Rows) -> Keys:
    """Return a quick hash of each example's numbers as float32, whatever their type and shape."""
    width = math.prod(x.shape[1:])
    found = np.empty(len(x), np.uint64)
    step = max(1, NUMBERS_AT_ONCE // max(1, width))
    for begin in range(0, len(x), step):
        bits = np.ascontiguousarray(x[begin : begin + step], np.float32).view(np.uint32)
        found[begin : begin + step] = (bits ^ (bits >> 16)).reshape(len(bits), width) @ _make_factors(width)
    return found


@lru_cache(maxsize=4)
def _make_factors(width: int) -> Keys:
    return np.frombuffer(hashlib.shake_128(b"rows").digest(8 * width), "<u8") | np.uint64(1)


def has_few_combinations(x: Array, examples: int) -> bool:
    """Return whether inputs like these are often equal by chance among this many examples,
    as in a table of a few categories.
    """
    combinations = 1
    taken = np.zeros(len(x), np.bool_)
    categories = 0
    for column in x.reshape(len(x), -1).T:
        values = np.unique(column)
        if len(values) == len(x) and (values % 1).any():  # measurements
            return False
        if values[:3].tolist() != [0, 1]:
            combinations *= len(values)
        elif taken[column == 1].any():  # the one-hot columns of the next category begin
            combinations = combinations * (categories + (not taken.all()))
            taken = column == 1
            categories = 1
        else:
            taken = taken | (column == 1)
            categories = categories + 1
        if combinations > MAX_COMBINATIONS * examples:
            return False
    return combinations * (categories + (not taken.all())) <= MAX_COMBINATIONS * examples
