"""Sum products of fixed-point numbers exactly, with more bits than int64 has.

The linear learner has only one round, so it cannot first find the scale of its features, and needs numbers with a wide
range. They are multiplied as in long multiplication. A factor is a list of *digits* of 18 bits, with the point in their
middle, so that float64 holds their products exactly. A sum is a list of *limbs*, one int64 for every two digits of its
factors. Digits and limbs are signed, and begin with the lowest.

In `learner.py`, a client splits its features and labels with `split_digits`, and adds their products with
`add_products`. Its limbs are its update. The limbs of all clients are added like any other integers, and the server
converts their total with `read_sums`.

Each digit is an array with the shape of the numbers that were split. `limbs` is [limbs, sums]: each column is one sum.
"""

from collections.abc import Callable, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float64, Int64

DIGIT_BITS: Final = 18
LIMB_BITS: Final = 2 * DIGIT_BITS
#: The largest magnitude of a limb after `carry`. The highest limb has nowhere to carry to, and may grow by this much
#: with each example.
MAX_LIMB: Final = 1 << (LIMB_BITS - 1)


def compute_range(digits: int) -> tuple[float, float]:
    """Return the smallest step and the largest magnitude of numbers with this many digits.

    For two digits, these are 2^-18 and 2^17.
    """
    # Half of the digits are behind the point, so 1 is the integer `unit`. A sign takes one of the other bits.
    unit = 1 << (DIGIT_BITS * digits // 2)
    return 1 / unit, unit / 2


def split_digits(x: Float64, count: int) -> list[Float64]:
    """Round numbers to fixed point, and return their `count` digits. The caller has checked `compute_range`.

    Each digit is a whole number from -2^17 to 2^17, stored as a float for fast matrix products.
    """
    rest = np.rint(x / compute_range(count)[0])
    digits = []
    for _ in range(count - 1):
        higher = np.rint(rest / (1 << DIGIT_BITS))
        digits.append(rest - higher * (1 << DIGIT_BITS))
        rest = higher
    return [*digits, rest]


def add_products(
    limbs: Int64, left: Sequence[Float64], right: Sequence[Float64], contract: Callable[[Float64, Float64], Float64]
) -> None:
    """Add sums of products of two factors to `limbs`, in place.

    `left` and `right` are the factors' digits, with one row for each example. `contract` gets one digit of each, and
    returns the wanted sums over the rows, such as `one.T @ other`. With up to 2^19 rows, float64 has these sums
    exactly, in whichever order they are added.
    """
    # A digit's magnitude is at most 2^17, so 2^19 products add up to at most 2^53. The product of the digits i and j
    # has the place i + j, and two places make a limb.
    for first, one in enumerate(left):
        for place, other in enumerate(right, first):
            # A digit that is 0 everywhere adds nothing, so its matrix product is skipped.
            if not (one.any() and other.any()):
                continue
            sums = contract(one, other).astype(np.int64).ravel()
            # An odd place is in the middle of a limb. The low 18 bits go into its upper half, and the rest into the
            # next limb.
            if place % 2:
                limbs[place // 2 + 1] += sums >> DIGIT_BITS
                sums &= (1 << DIGIT_BITS) - 1
                sums <<= DIGIT_BITS
            limbs[place // 2] += sums
    carry(limbs)


def carry(limbs: Int64) -> None:
    """Move each limb's excess over `MAX_LIMB` into the next higher one, in place.

    The values stay the same. Each has only one such form, which does not depend on the order in which it was added.
    """
    for index in range(len(limbs) - 1):
        # Adding half of a limb's range rounds to the nearest multiple, so the rest is between -MAX_LIMB and MAX_LIMB.
        excess = (limbs[index] + MAX_LIMB) >> LIMB_BITS
        limbs[index] -= excess << LIMB_BITS
        limbs[index + 1] += excess


def split_sums(values: Float64, count: int) -> Int64:
    """Return [`count`, sums]: the limbs that `read_sums` converts into these values, which have to fit."""
    limbs = np.empty((count, len(values)), np.int64)
    rest = np.ldexp(values, DIGIT_BITS * count)
    for index in reversed(range(count)):
        limb = np.rint(np.ldexp(rest, -LIMB_BITS * index))
        rest -= np.ldexp(limb, LIMB_BITS * index)
        limbs[index] = limb
    return limbs


def read_sums(total: Int64) -> Float64:
    """Convert limbs [limbs, sums], which may be the total of many clients, into one float for each sum."""
    limbs = total.copy()
    values = np.zeros(total.shape[1])
    carry(limbs)
    for limb in limbs[::-1]:
        values = values * float(1 << LIMB_BITS) + limb
    # Both factors had half of their digits behind the point. Together, that is one digit for each limb.
    return values / float(1 << (DIGIT_BITS * len(limbs)))
