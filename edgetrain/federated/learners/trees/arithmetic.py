"""Functions that give the same bits on every processor, which those of libm and NumPy's generators do not promise.

A learner's next model must be the same wherever it is computed, so that retries agree and `edgetrain verify` can check
it. IEEE 754 guarantees that for +, -, *, / and square roots, so `exp` and `log` are built from these.

A *learner*, here boosted trees, computes the next model from sums over the clients' examples.
"""

import hashlib
import math
from fractions import Fraction
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.federated.learners.base import Step
from edgetrain.federated.learners.trees.forest import MAX_FLOAT

#: `frexp` gives float32 the exponents -148 to 128, and mantissas of 24 bits.
MIN_EXPONENT = -148
EXPONENTS = 277
MANTISSA = 24
#: The length of `sum_moments`.
MOMENTS: Final = 1 + 3 * EXPONENTS


def compute_exp(x: Float64) -> Float64:
    """Return e^x, with x limited to ±30. The relative error is about |x|³ / 400,000."""
    # e^x = (e^(x / 256))^256, with three terms of the Taylor series for the small power, which is squared eight times.
    small = np.clip(x, -30, 30) / 256
    power: Float64 = (small * 0.5 + 1) * small + 1
    for _ in range(8):
        power *= power
    return power


def compute_log(x: Float64) -> Float64:
    """Return the natural logarithm of positive numbers, to about six digits."""
    # log x = 2^26 log(x^(2^-26)), and that root is so close to 1 that its logarithm is the root minus 1.
    for _ in range(26):
        x = np.sqrt(x)
    return (x - 1) * 2.0**26


def sum_in_order(x: Array) -> Array:
    """Add along the last axis from first to last, whatever the array's layout."""
    total = x[..., 0].copy()
    for index in range(1, x.shape[-1]):
        total += x[..., index]
    return total


def subtract_previous(running: Array) -> Array:
    """Return what each of these running totals adds.

    For short arrays, this is much faster than `np.diff(running, prepend=0)`.
    """
    steps = running.copy()
    steps[1:] -= running[:-1]
    return steps


def to_float32(x: Array) -> Float32:
    """Return the nearest finite float32. NaN stays NaN."""
    return np.asarray(np.minimum(np.maximum(x, -MAX_FLOAT), MAX_FLOAT), np.float32)


def draw_uniform(step: Step, purpose: str, *shape: int) -> Float64:
    """Return pseudo-random numbers strictly between 0 and 1, which depend only on the arguments.

    `step` has the run's seed and the round's number. Each `purpose` gives independent numbers in the same round.
    """
    stream = hashlib.shake_128(f"{step.seed} {step.round} {purpose}".encode()).digest(4 * math.prod(shape))
    return np.asarray((np.frombuffer(stream, "<u4").reshape(shape) + 0.5) / 2.0**32)


def sum_moments(x: Float32) -> Int64:
    """Return the count and the exact sums of x and x², for numbers of any scale: each exponent has separate sums.

    `x` is [n], and has to be finite. The result is [`MOMENTS`]: the count, and then three rows of `EXPONENTS` sums. The
    results of several clients can be added element by element, and `read_moments` reads their total.
    """
    fractions, exponents = np.frexp(x.astype(np.float64))
    # Each number is `whole` · 2^(exponent - 24). The three rows sum `whole`, and the high and the low 24 bits of its
    # square, which is split so that the sums do not overflow.
    whole = (fractions * 2**MANTISSA).astype(np.int64)
    sums = np.zeros((3, EXPONENTS), np.int64)
    for row, terms in zip(sums, (whole, *np.divmod(whole * whole, 2**MANTISSA)), strict=True):
        np.add.at(row, exponents - MIN_EXPONENT, terms)
    return np.append(len(x), sums)


def read_moments(total: Int64) -> tuple[float, float]:
    """Return the mean and the standard deviation from a total of `sum_moments`. Both are 0 if the count is."""
    count = max(int(total[0]), 1)
    unit = 2 ** (MANTISSA - MIN_EXPONENT)
    # Python's integers have no limit, so the sums of all exponents are shifted to one unit and added exactly. Here
    # `exponent` counts from `MIN_EXPONENT`, so an integer stands for a multiple of 1 / `unit`.
    rows = [*enumerate(total[1:].reshape(3, EXPONENTS).T.tolist())]
    mean = Fraction(sum(plain << exponent for exponent, (plain, _, _) in rows), count * unit)
    square = Fraction(
        sum(((high << MANTISSA) + low) << 2 * exponent for exponent, (_, high, low) in rows), count * unit**2
    )
    return float(mean), math.sqrt(max(square - mean**2, Fraction(0)))
