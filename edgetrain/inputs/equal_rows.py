"""Find examples with equal numbers, and judge whether they may be equal by chance.

A copy of a training example in the test set makes a model look better than it is. But in a table of a few categories,
equal rows are normal, and are no copies. docs/adr/0061-examples-keep-their-sides.md has the rule.
"""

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
#: An input is *common*, and its occurrences are not taken for copies, if it occurs at least this often and in at least
#: this fraction of the examples. The modules that look for copies apply these two limits.
MIN_COMMON_COUNT: Final = 20
MIN_COMMON_SHARE: Final = 0.05
#: All inputs are common if their values allow at most this many combinations for each example.
MAX_COMBINATIONS: Final = 2
#: The rows of a long table that are looked at first.
FIRST_ROWS: Final = 1024
# Rows are hashed in blocks of about this many numbers, which bounds the temporary copies.
NUMBERS_AT_ONCE: Final = 1 << 17


def hash_rows(x: Rows) -> Keys:
    """Return a quick 64-bit hash of each example's numbers as float32, whatever their type and shape.

    It is the dot product of the numbers' bits with fixed odd factors, modulo 2^64, and is not cryptographic.
    """
    width = math.prod(x.shape[1:])
    hashes = np.empty(len(x), np.uint64)
    step = max(1, NUMBERS_AT_ONCE // max(1, width))
    for begin in range(0, len(x), step):
        bits = np.ascontiguousarray(x[begin : begin + step], np.float32).view(np.uint32)
        # The XOR copies the upper half of each float into its lower half, which is all zeros for small whole numbers.
        # The shapes are [rows, width] @ [width].
        hashes[begin : begin + step] = (bits ^ (bits >> 16)).reshape(len(bits), width) @ _make_factors(width)
    return hashes


@lru_cache(maxsize=4)
def _make_factors(width: int) -> Keys:
    """Return `width` fixed pseudo-random factors.

    They are odd, so that multiplying modulo 2^64 maps different numbers to different products.
    """
    return np.asarray(np.frombuffer(hashlib.shake_128(b"rows").digest(8 * width), "<u8") | np.uint64(1))


def mix_keys(keys: Keys) -> Keys:
    """Return evenly spread numbers, even for similar keys, by the last step of the generator SplitMix64."""
    keys = (keys ^ (keys >> 30)) * np.uint64(0xBF58476D1CE4E5B9)
    keys = (keys ^ (keys >> 27)) * np.uint64(0x94D049BB133111EB)
    return np.asarray(keys ^ (keys >> 31), np.uint64)


def is_among(keys: Keys, rising: Keys) -> Mask:
    """Return which keys are among these sorted ones. `np.isin` would sort all again."""
    if not len(rising):
        return np.zeros(len(keys), np.bool_)
    return np.asarray(rising.take(rising.searchsorted(keys), mode="clip") == keys)


def has_many_combinations(x: Array, examples: int) -> bool:
    """Return whether the first rows of a long table already rule out `has_few_combinations`."""
    if len(x) <= 2 * FIRST_ROWS:
        return False
    combinations = 1
    for column in x[:FIRST_ROWS].reshape(FIRST_ROWS, -1).T:
        # A column with two values may be one of a one-hot group, which does not double the combinations.
        if (count := len(np.unique(column))) > 2:
            combinations *= count
        if combinations > MAX_COMBINATIONS * examples:
            return True
    return False


def has_few_combinations(x: Array, examples: int) -> bool:
    """Return whether inputs like `x` are often equal by chance among this many examples.

    That is so if the columns allow at most `MAX_COMBINATIONS` combinations of values for each example. A group of
    one-hot columns counts as one category: it allows one value for each column, and one more if some row has none of
    them set.

    `x` is [rows, ...], and callers pass each distinct input once. Only its columns' values are used, so `examples` may
    differ from its number of rows.
    """
    if has_many_combinations(x, examples):
        return False
    combinations = 1
    is_set = np.zeros(len(x), np.bool_)  # the rows that have a 1 in the current group of one-hot columns
    group_size = 0
    for column in x.reshape(len(x), -1).T:
        values = np.unique(column)
        # Continuous values have more possibilities than these rows show, so they are not equal by chance.
        if len(values) == len(x) and (values % 1).any():  # all differ, and some are fractions: measurements
            return False
        # The values are sorted, and the first three are enough to show whether there are exactly these two.
        if values[:3].tolist() != [0, 1]:  # not a column of zeros and ones
            combinations *= len(values)
        elif is_set[column == 1].any():  # the one-hot columns of the next category begin
            combinations = combinations * (group_size + (not is_set.all()))
            is_set = column == 1
            group_size = 1
        else:
            is_set = is_set | (column == 1)
            group_size = group_size + 1
        if combinations > MAX_COMBINATIONS * examples:
            return False
    return combinations * (group_size + (not is_set.all())) <= MAX_COMBINATIONS * examples
