"""Wide fixed-point numbers, stored as several int64 digits, so that their sums over sites are exact in any order.

A tally is a vector of int64, but it also has to carry sums of real numbers of unknown size, such as a column's squares.
So a client computes such a sum as a fraction, and `encode_digits` cuts it into digits. Tallies are added digit by
digit, without carrying, and `decode_digits` does the carrying at the end.

The descriptions of tables (`clients/site/tallying.py`) and the metrics of predicted numbers
(`models/runtime/metrics/tally_parts.py`) use this.
"""

from collections.abc import Iterable
from fractions import Fraction
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.array_types import Float64

#: A number is WIDTH digits of BITS bits, the lowest first, in units of 2^-FRACTION. The last digit has the sign.
#: A digit leaves 11 bits of an int64 free, so the digits of 2,047 clients can be added without overflow.
WIDTH: Final = limits.SUM_DIGITS
BITS: Final = 52
FRACTION: Final = 156
#: The magnitude that one client's number must stay below.
MAX_SUM: Final = 2 ** (WIDTH * BITS - FRACTION)


def encode_digits(numbers: Iterable[Fraction]) -> npt.NDArray[np.int64]:
    """Convert numbers to wide fixed point: a flat array with `WIDTH` digits for each, the lowest first.

    Raises:
        OverflowError: one is MAX_SUM or more, with either sign.
    """
    digits = []
    for number in numbers:
        if abs(number) >= MAX_SUM:
            raise OverflowError(f"a sum is too large: expected less than {MAX_SUM:.0e}")
        rest = round(number * 2**FRACTION)
        for _ in range(WIDTH - 1):
            # `divmod` rounds down, so these digits are never negative, and the sign stays in `rest`.
            rest, digit = divmod(rest, 2**BITS)
            digits.append(digit)
        digits.append(rest)
    return np.array(digits, np.int64)


def decode_digits(digits: npt.NDArray[np.int64]) -> list[Fraction]:
    """Convert digits from `encode_digits` back to numbers. A sum of such arrays gives the sums of their numbers."""
    return [
        Fraction(sum(digit << BITS * place for place, digit in enumerate(row)), 2**FRACTION)
        for row in digits.reshape(-1, WIDTH).tolist()
    ]


def compute_sum(values: Float64, weights: Float64 | None = None) -> Fraction:
    """Return the sum of at least one finite number, from the same mean that `compute_sum_of_products` uses."""
    return _count(values, weights) * _compute_mean(values, weights)


def compute_sum_of_products(one: Float64, other: Float64, weights: Float64 | None = None) -> Fraction:
    """Return the dot product of two arrays of finite numbers, with a weight for each product if there are `weights`.

    The means are taken out first and multiplied as fractions, so that a small variance around a large mean can still be
    derived from the result.
    """
    # sum(a b) = n mean(a) mean(b) + sum((a - mean(a)) (b - mean(b)))
    means = _compute_mean(one, weights), _compute_mean(other, weights)
    centred = (one - float(means[0])) * (1 if weights is None else weights)
    return _count(one, weights) * means[0] * means[1] + Fraction(float(centred @ (other - float(means[1]))))


def _count(values: Float64, weights: Float64 | None) -> Fraction:
    return Fraction(len(values) if weights is None else float(weights.sum()))


def _compute_mean(values: Float64, weights: Float64 | None) -> Fraction:
    """Return the mean, which is exact if all values are equal."""
    return Fraction(float(values[0] + np.average(values - values[0], weights=weights)))
