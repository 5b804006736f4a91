"""Identify examples by their content, and draw the number that decides whether each is held out (ADR 61).

The number is a hash of the example, so an example stays on its side, training or test, when the data grow or are
reordered, and its copies land on the same side. The exception is a *common* input, which many different examples share,
as in a table of a few categories. Such examples are numbered, and each draws separately.

An example's *key* is the 64-bit hash that identifies it. `Keys` is an array of these, and `Mask` an array of booleans,
each with one entry for each example. `hash_rows` is a quick hash of an example's numbers, while draws use SHA-256.
"""

import hashlib
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.inputs.equal_rows import (
    MIN_COMMON_COUNT,
    MIN_COMMON_SHARE,
    Keys,
    Mask,
    has_few_combinations,
    has_many_combinations,
    hash_rows,
    mix_keys,
)

# The list also has names of `equal_rows`, which other modules import from here.
__all__ = [
    "MIN_COMMON_COUNT",
    "Identities",
    "Keys",
    "Mask",
    "RowIdentifier",
    "draw_by_content",
    "has_few_combinations",
    "hash_contents",
    "hash_rows",
    "hold_out_rows",
]


def hash_contents(contents: Iterable[bytes], prefix: bytes = b"") -> Keys:
    """Return the first 64 bits of each content's SHA-256."""
    # The type `S8` keeps the first eight bytes of each digest, which are then read as a big-endian number.
    return np.fromiter((hashlib.sha256(prefix + one).digest() for one in contents), "S8").view(">u8").astype(np.uint64)


def draw_by_content(contents: Iterable[bytes], seed: int) -> Array:
    """Return a number from 0 to 1 for each content. An example is held out if its number is below the share."""
    return hash_contents(contents, seed.to_bytes(8)) / 2.0**64


@dataclass(frozen=True)
class Identities:
    """The `keys` of some examples, and the hashes of their `inputs`. The two differ only for common inputs.

    `repeats` is the number of earlier examples with the same common input and label.
    """

    keys: Keys
    inputs: Keys
    repeats: npt.NDArray[np.int64]

    def draw(self, x: Array, seed: int, *, is_quick: bool = False) -> Array:
        """Return each example's number from 0 to 1. `x` has the inputs from which these identities were made.

        An example with a common input draws by its key, and any other by its input's bytes. If the draw `is_quick`,
        all draw by their keys, and without SHA-256, which would take longer than all other steps of a large import.
        """
        if is_quick:
            return mix_keys(self.keys ^ hash_contents([seed.to_bytes(8)])[0]) / 2.0**64
        draws = draw_by_content((row.tobytes() for row in x), seed)
        is_common = self.keys != self.inputs
        draws[is_common] = draw_by_content((int(key).to_bytes(8) for key in self.keys[is_common]), seed)
        return draws


class RowIdentifier:
    """Identifies the examples of one data set, part by part.

    Examples with the same input are copies, unless that input is common.
    Then they are numbered, so that both sides get their share.

    If the data are those of one client, `owner` is its name, which goes into the keys of numbered examples. Each client
    numbers from 0, so without the name all small clients would hold out the same inputs.
    """

    def __init__(self, owner: str = "") -> None:
        self._owner = owner.encode()
        # How often each common input has occurred in all parts so far, and each pair of such an input and a label.
        self._inputs = Counter[int]()
        self._examples = Counter[bytes]()

    def identify(self, x: Array, y: Array, examples: int) -> Identities:
        """Identify the next part of a data set that has about this many `examples`."""
        inputs = hash_rows(x)
        repeats = np.zeros(len(x), np.int64)
        # An input is common if it is frequent, or if the columns allow only few different inputs at all.
        different, counts = np.unique(inputs, return_counts=True)
        is_common = np.isin(inputs, different[counts >= max(MIN_COMMON_COUNT, MIN_COMMON_SHARE * len(x))])
        if len(x) and not has_many_combinations(x, examples):
            firsts = np.unique(inputs, return_index=True)[1] if len(different) < len(x) else slice(None)
            is_common |= has_few_combinations(x[firsts], examples)
        if not is_common.any():
            return Identities(inputs, inputs, repeats)
        rows = np.flatnonzero(is_common)
        keys = inputs.copy()
        self._inputs.update(inputs[rows].tolist())
        numbered: dict[int, bytes] = {}
        for row, key, label in zip(rows.tolist(), inputs[rows].tolist(), hash_rows(y[rows]).tolist(), strict=True):
            example = key.to_bytes(8) + label.to_bytes(8)
            count = self._examples[example]
            self._examples[example] = count + 1
            # Without an owner, an input that has occurred only once so far keeps its plain hash.
            if self._owner or self._inputs[key] > 1:
                repeats[row] = count
                numbered[row] = example + count.to_bytes(8)
        keys[[*numbered]] = hash_contents(numbered.values(), self._owner)
        return Identities(keys, inputs, repeats)


def hold_out_rows(x: Array, y: Array, share: float, seed: int) -> Mask:
    """Return which examples of a whole data set are held out as its test set.

    These are about the fraction `share`. Of two or more examples, each side gets at least one.
    """
    draws = RowIdentifier().identify(x, y, len(x)).draw(x, seed)
    # The draws cannot separate examples that are all copies, so the second one is held out, if there is one.
    if not len(x) or draws.min() == draws.max():
        return np.asarray(np.arange(len(x)) == 1)
    # The lowest draw is always held out, and the highest never, so that neither side is empty.
    return np.asarray(((draws < share) | (draws == draws.min())) & (draws < draws.max()))
