"""Compute the distances between updates exactly, for robust rules such as Krum.

Every tile must choose the same updates, on whichever processor it runs, so no order of addition may change a bit. A
delta therefore counts as the integer q = rint(d 2^f), which is split into digits of 20 bits. Matrix products of digits
are integers below 2^53, which float64 holds without rounding, in whatever order a BLAS adds. The sums over all ranges
are Python integers.

A *delta* d is one number of an update, f is `fraction_bits`, and a *step* is 2^-f. A *range* is a run of consecutive
positions in the model, taken from all updates.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.federated.strategies.rule import Float32, Float64
from edgetrain.federated.weights import split_into_chunks

#: A digit's magnitude is at most 2^19, so a product over this many numbers is at most 2^50.
DIGIT_BASE: Final = 2.0**20
COLUMNS: Final = 1 << 12
#: Size of a range: the sum of its products is less than 2^63.
MAX_NUMBERS: Final = COLUMNS << 10
#: Digits of a delta of 2^50 steps, the largest in any number format.
MAX_DIGITS: Final = 3


def compute_squared_distances(ranges: Iterable[Float32], updates: int, fraction_bits: int) -> Float64:
    """Return |d_i - d_j|^2, [updates, updates], each rounded once.

    `ranges` yields all updates, [updates, numbers], range by range.
    """
    products = np.zeros((updates, updates), object)
    for deltas in ranges:
        products += compute_inner_products(deltas, fraction_bits)
    # |a - b|^2 = a·a + b·b - 2 a·b. In Python's integers, the subtraction loses nothing.
    squares = products.diagonal()
    distances: Float64 = (squares[:, None] + squares[None, :] - 2 * products).astype(np.float64)
    distances *= 2.0 ** (-2 * fraction_bits)
    return distances


def compute_inner_products(deltas: Float32, fraction_bits: int) -> npt.NDArray[Any]:
    """Return the exact inner products of updates in fixed point, as Python integers.

    `deltas`: [updates, at most `MAX_NUMBERS`].
    """
    sums = np.zeros((2 * MAX_DIGITS - 1, len(deltas), len(deltas)), np.int64)
    for start, stop in split_into_chunks(deltas.shape[1], COLUMNS):
        digits = list(_split_into_digits(np.rint(deltas[:, start:stop].astype(np.float64) * 2.0**fraction_bits)))
        # Long multiplication: the product of the digits at two places belongs to the sum of these places.
        for place, digit in enumerate(digits):
            sums[2 * place] += (digit @ digit.T).astype(np.int64)
            for higher in range(place + 1, len(digits)):
                product = (digit @ digits[higher].T).astype(np.int64)
                sums[place + higher] += product + product.T
    places = (total.astype(object) * int(DIGIT_BASE) ** place for place, total in enumerate(sums) if total.any())
    return sum(places, np.zeros(sums.shape[1:], object))


def _split_into_digits(numbers: Float64) -> Iterator[Float64]:
    """Yield the digits of integers, the lowest first. Digits may be negative."""
    while numbers.any():
        higher = np.rint(numbers / DIGIT_BASE)
        yield numbers - higher * DIGIT_BASE
        numbers = higher
