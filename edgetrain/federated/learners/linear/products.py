"""Sum products of fixed-point numbers exactly, with more bits than int64 has.

The linear learner has only one round, so it cannot first find the scale of its features, and needs numbers with a wide
range. They are multiplied as in long multiplication. A factor is a list of *digits* of 18 bits, with the point in their
middle, so that float64 holds their products exactly. A sum is a list of *limbs*, one int64 for every two digits of its
factors. Digits and limbs are signed, and begin with the lowest.
"""

from collections.abc import Callable, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float64, Int64

DIGIT_BITS: Final = 18
LIMB_BITS: Final = 2 * DIGIT_BITS
#: The largest magnitude of a limb after `carry`; of the highest one, for each example.
MAX_LIMB: Final = 1 << (LIMB_BITS - 1)


def compute_range(digits: int) -> tuple[float, float]:
    """Return the step and the largest magnitude of numbers with this many digits."""
    # Half of the digits are behind the point, so 1 is the integer `unit`. A sign takes one of the other bits.
    unit = 1 << (DIGIT_BITS * digits // 2)
    return 1 / unit, unit / 2


def split_digits(x: Float64, count: int) -> list[Float64]:
    """Round numbers within the range of `count` digits, and return their digits."""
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
    """Add the sums of products that `contract` forms over the rows. Up to 2^19 rows, float64 is exact in any order."""
    # A digit's magnitude is at most 2^17, so 2^19 products add up to at most 2^53. The product of the digits i and j
    # has the place i + j, and two places make a limb.
    for first, one in enumerate(left):
        for place, other in enumerate(right, first):
            if not (one.any() and other.any()):
                continue
            sums = contract(one, other).astype(np.int64).ravel()
            if place % 2:  # this product straddles two limbs
                limbs[place // 2 + 1] += sums >> DIGIT_BITS
                sums &= (1 << DIGIT_BITS) - 1
                sums <<= DIGIT_BITS
            limbs[place // 2] += sums
    carry(limbs)


def carry(limbs: Int64) -> None:
    """Bring sums into their only form with small limbs, which does not depend on how they were added."""
    for index in range(len(limbs) - 1):
        # Adding half of a limb's range rounds to the nearest multiple, so the rest is between -MAX_LIMB and MAX_LIMB.
        excess = (limbs[index] + MAX_LIMB) >> LIMB_BITS
        limbs[index] -= excess << LIMB_BITS
        limbs[index + 1] += excess


def read_sums(total: Int64) -> Float64:
    """Return the values of added limbs."""
    limbs = total.copy()
    values = np.zeros(total.shape[1])
    carry(limbs)
    for limb in limbs[::-1]:
        values = values * float(1 << LIMB_BITS) + limb
    # Both factors had half of their digits behind the point. Together, that is one digit for each limb.
    return values / float(1 << (DIGIT_BITS * len(limbs)))
