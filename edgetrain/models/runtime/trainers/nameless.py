"""Guess which weights are BatchNorm's moving means and variances, if the weights have no names.

A Flower client passes its weights as a plain list. Statistics are treated differently from learned weights, so they are
recognised here by their order and values. Consecutive vectors of one length form a *row*. Each vector becomes a letter,
and regular expressions then find the layers in the row. For example, a new BatchNorm is `1001`: a scale of ones, an
offset of zeros, a mean of zeros and a variance of ones.

*Statistics* are weights that a model updates without gradients. A round averages them, whatever its strategy. The build
(`tasks/compiler/trainers.py`) calls `likely_statistics` unless the trainer's file lists them itself.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import Final

from edgetrain.common.array_types import Array

#: Patterns for the last layer in a row. The letters are: `0` for all zeros, `1` for all ones, `p` for any other vector
#: without negative numbers, such as a variance, and `x` for the rest. `\w` is any of them.
#: `[` means that a matrix or a kernel precedes the row. `]` means that a single integer follows it, as PyTorch's
#: BatchNorm stores its count of batches.
#: The first pattern that matches is taken. Its group has the mean and the variance, or is empty if the layer has none.
LAYERS: Final = tuple(
    re.compile(pattern)
    for pattern in (
        r"(?:10)?(01)\]?$",  # a new BatchNorm: scale, offset, mean, variance
        r"\w{0,2}(\w[1p])\]$",  # a trained BatchNorm of PyTorch, with its counter
        r"\w{1,2}(\wp)$",  # a trained BatchNorm of Keras
        r"(?:\[0|^\[?|(?<=[1px]))(?:10)+()$",  # new LayerNorms, whose scale may follow a bias of zeros
        r"px()$",  # a trained LayerNorm: scale, offset
        r".()$",  # anything else, such as a bias
    )
)


def numbered(arrays: Sequence[Array]) -> dict[str, Array]:
    """Return the arrays of a list by their positions, as the names "0", "1" and so on."""
    return {str(number): array for number, array in enumerate(arrays)}


def likely_statistics(weights: Mapping[str, Array]) -> tuple[str, ...]:
    """Return the names of the weights that look like moving means and variances.

    The result is empty if the weights have real names, and not just those of `numbered`.
    """
    arrays = list(weights.values())
    if list(weights) != list(numbered(arrays)):
        return ()
    positions = []
    for first, end in _rows(arrays):
        before = "[" if first and arrays[first - 1].ndim > 1 else ""
        after = "]" if end < len(arrays) and arrays[end].dtype.kind in "iu" and arrays[end].size == 1 else ""
        row = before + "".join(map(_letter, arrays[first:end])) + after
        # Take layers off the row's end. The last pattern matches any letter, so the loop always ends.
        while row:
            layer = next(match for pattern in LAYERS if (match := pattern.search(row)))
            # The group's places in the row become positions among all weights. A leading `[` is not one of the row's
            # vectors.
            positions += [first - len(before) + place for place in range(*layer.span(1))]
            row = row[: layer.start()]
    return tuple(map(str, sorted(positions)))


def _rows(arrays: Sequence[Array]) -> Iterator[tuple[int, int]]:
    """Yield the start and the end of each row of float vectors with the same length."""
    end = 0
    # Any array that is not a float vector gets the length 0, so it ends a row and is in none.
    for length, row in groupby(array.size if array.ndim == 1 and array.dtype.kind == "f" else 0 for array in arrays):
        first = end
        end = end + len(list(row))
        if length:
            yield first, end


def _letter(vector: Array) -> str:
    """Return 0 or 1 for a vector of only this number, p for another without negative numbers, and else x."""
    if not vector.any():
        return "0"
    if (vector == 1).all():
        return "1"
    return "p" if (vector >= 0).all() else "x"
