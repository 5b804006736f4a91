"""Identify examples by their content, and draw the number that decides whether each is held out (ADR 61)."""

import hashlib
import math
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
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


def hash_contents(contents: Iterable[bytes], prefix: bytes = b"") -> Keys:
    """Return the first 64 bits of each content's SHA-256."""
    return np.fromiter((hashlib.sha256(prefix + one).digest() for one in contents), "S8").view(">u8").astype(np.uint64)


def draw_by_content(contents: Iterable[bytes], seed: int) -> Array:
    """Return a number from 0 to 1 for each content. An example is held out if its number is below the share."""
    return hash_contents(contents, seed.to_bytes(8)) / 2.0**64


def hash_rows(x: Rows) -> Keys:
    """Return a quick hash of each example's numbers as float32, whatever their type and shape."""
    width, found = math.prod(x.shape[1:]), np.empty(len(x), np.uint64)
    step = max(1, NUMBERS_AT_ONCE // max(1, width))
    for begin in range(0, len(x), step):
        bits = np.ascontiguousarray(x[begin : begin + step], np.float32).view(np.uint32)
        found[begin : begin + step] = (bits ^ (bits >> 16)).reshape(len(bits), width) @ _make_factors(width)
    return found


@lru_cache(maxsize=4)
def _make_factors(width: int) -> Keys:
    return np.frombuffer(hashlib.shake_128(b"rows").digest(8 * width), "<u8") | np.uint64(1)


def has_few_combinations(x: Array, examples: int) -> bool:
    """Return whether inputs like these are often equal by chance among this many examples, as in a table of a few categories."""
    combinations, taken, categories = 1, np.zeros(len(x), np.bool_), 0
    for column in x.reshape(len(x), -1).T:
        values = np.unique(column)
        if len(values) == len(x) and (values % 1).any():  # measurements
            return False
        if values[:3].tolist() != [0, 1]:
            combinations *= len(values)
        elif taken[column == 1].any():  # the one-hot columns of the next category begin
            combinations, taken, categories = combinations * (categories + (not taken.all())), column == 1, 1
        else:
            taken, categories = taken | (column == 1), categories + 1
        if combinations > MAX_COMBINATIONS * examples:
            return False
    return combinations * (categories + (not taken.all())) <= MAX_COMBINATIONS * examples


@dataclass(frozen=True)
class Identities:
    """The `keys` of some examples, and the hashes of their `inputs`. They differ only for common inputs.

    `repeats` is the number of earlier examples with the same common input and label.
    """

    keys: Keys
    inputs: Keys
    repeats: npt.NDArray[np.int64]

    def draw(self, x: Array, seed: int) -> Array:
        """Return each example's number from 0 to 1."""
        draws = draw_by_content((row.tobytes() for row in x), seed)
        is_common = self.keys != self.inputs
        draws[is_common] = draw_by_content((int(key).to_bytes(8) for key in self.keys[is_common]), seed)
        return draws


class RowIdentifier:
    """Identifies the examples of one data set, part by part.

    Examples with the same input are copies, unless that input is common. Then they are numbered, so that both sides get their share.
    If it sees only the examples of one `owner`, their keys include that name, or else all small clients would hold out the same inputs.
    """

    def __init__(self, owner: str = "") -> None:
        self._owner = owner.encode()
        self._inputs, self._examples = Counter[int](), Counter[bytes]()

    def identify(self, x: Array, y: Array, examples: int) -> Identities:
        """Identify the next part of a data set that has about this many `examples`."""
        inputs, repeats = hash_rows(x), np.zeros(len(x), np.int64)
        _, firsts, groups, counts = np.unique(inputs, return_index=True, return_inverse=True, return_counts=True)
        is_common = counts[groups] >= max(MIN_COMMON_COUNT, MIN_COMMON_SHARE * len(x))
        is_common |= len(x) > 0 and has_few_combinations(x if len(firsts) == len(x) else x[firsts], examples)
        if not is_common.any():
            return Identities(inputs, inputs, repeats)
        rows, keys = np.flatnonzero(is_common), inputs.copy()
        self._inputs.update(inputs[rows].tolist())
        numbered: dict[int, bytes] = {}
        for row, key, label in zip(rows.tolist(), inputs[rows].tolist(), hash_rows(y[rows]).tolist(), strict=True):
            example = key.to_bytes(8) + label.to_bytes(8)
            count = self._examples[example]
            self._examples[example] = count + 1
            if self._owner or self._inputs[key] > 1:
                repeats[row], numbered[row] = count, example + count.to_bytes(8)
        keys[[*numbered]] = hash_contents(numbered.values(), self._owner)
        return Identities(keys, inputs, repeats)


def hold_out_rows(x: Array, y: Array, share: float, seed: int) -> Mask:
    """Return which examples of a whole data set are held out: about the share, and of two or more neither none nor all."""
    draws = RowIdentifier().identify(x, y, len(x)).draw(x, seed)
    if not len(x) or draws.min() == draws.max():
        return np.asarray(np.arange(len(x)) == 1)
    return np.asarray(((draws < share) | (draws == draws.min())) & (draws < draws.max()))
