"""Discrete Gaussian noise: whole numbers x with probability proportional to exp(-x^2 / (2 sigma^2)), drawn from a seed.

Canonne, Kamath, Steinke: "The Discrete Gaussian for Differential Privacy" (NeurIPS 2020).
As in the paper, a number is proposed and then accepted with the exact probability, by algorithm 1.
Here the proposals are strips of a width w that is a power of two: strip k has a weight of exp(-(k w)^2 / (2 sigma^2)),
and a number in it is accepted with exp(-j (2 k w + j) / (2 sigma^2)), j being its position in the strip.

The numbers have positions, as a model's parameters have. They are drawn in blocks,
each from its own streams of SHAKE-128, so that a range has the same numbers however it is requested.
Only integers, decimals and operations that IEEE 754 rounds identically everywhere are used:
a seed gives the same bits on every machine. The distribution differs from the exact one by less than 2^-50.
"""

import hashlib
from collections.abc import Iterator
from decimal import Context, Decimal
from functools import lru_cache
from itertools import accumulate
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64, Int64, UInt64

#: Numbers that are drawn together.
BLOCK: Final = 1 << 14
#: The widest noise: its numbers, and sums of them, are far inside int64.
MAX_SIGMA: Final = 2.0**52
#: The probability beyond this many sigma is below the resolution of a 64-bit draw.
MAX_SIGMAS: Final = 10
#: A strip is at most this fraction of sigma wide, so that most proposals are accepted.
STRIPS_IN_SIGMA: Final = 8
#: The strips' weights are computed as decimals with this precision, because the last bits of a float's `exp` depend on
#: the machine.
DIGITS: Final = Context(prec=50)


def discrete_gaussian(seed: bytes, first: int, count: int, sigma: float) -> Int64:
    """Return `count` numbers of the noise, from position `first` on. `sigma` is in units of these numbers.

    Raises:
        ValueError: `sigma` is not above 0 and at most 2^52, or the range is invalid.
    """
    if not 0 < sigma <= MAX_SIGMA:
        raise ValueError(f"sigma is {sigma!r}: expected a number above 0 and at most 2^52")
    if first < 0 or count < 0:
        raise ValueError(f"{count} numbers from place {first} on: expected numbers of 0 or more")
    noise = np.empty(count, np.int64)
    # All blocks that overlap the range. `-(-a // b)` divides and rounds up.
    for index in range(first // BLOCK, -(-(first + count) // BLOCK)):
        start = index * BLOCK
        low = max(first, start)
        high = min(first + count, start + BLOCK)
        noise[low - first : high - first] = _block(seed, index, sigma)[low - start : high - start]
    return noise


def _block(seed: bytes, index: int, sigma: float) -> Int64:
    """Draw a block: make proposals until enough of them are accepted."""
    words = _Words(seed, index)
    accepted = []
    missing = BLOCK
    while missing > 0:
        # Some proposals are rejected, so a few more are made than are missing. The count is a part of how the stream is
        # read: another one would give other noise for the same seed.
        accepted.append(_accepted(words, missing + missing // 8 + 16, sigma))
        missing -= len(accepted[-1])
    return np.concatenate(accepted)[:BLOCK]


def _accepted(words: "_Words", proposals: int, sigma: float) -> Int64:
    """Make a number of proposals. Returns the accepted ones, in order."""
    width, thresholds = _strips(sigma)
    # A uniform word falls between two thresholds, which chooses each strip with a probability in proportion to its
    # weight.
    strips = np.searchsorted(thresholds, words.draw(proposals), side="right").astype(np.int64)
    # One word gives both the sign, by its highest bit, and the position in the strip, by its lowest bits.
    bits = words.draw(proposals)
    is_negative = (bits >> np.uint64(63)).astype(bool)
    places = (bits & np.uint64(width - 1)).astype(np.int64)
    starts = strips * width
    exponents = places.astype(np.float64)
    exponents *= (2 * starts + places).astype(np.float64)
    exponents /= 2 * sigma * sigma
    numbers = starts + places
    accepted = _happens(words, exponents)
    accepted &= ~(is_negative & (numbers == 0))  # otherwise 0 would be twice as likely
    return np.where(is_negative, -numbers, numbers)[accepted]


def _happens(words: "_Words", exponents: Float64) -> npt.NDArray[np.bool_]:
    """Draw, for each exponent x >= 0, an event of probability exp(-x): algorithm 1 of the paper, vectorised.

    Draws with probabilities x/1, x/2, x/3, ... continue until one fails; the event is that this draw has an odd number.
    For x >= 1 it is the conjunction of two events of probability exp(-x/2).
    """
    happened = np.ones(len(exponents), np.bool_)
    large = exponents >= 1
    if large.any():
        halves = exponents[large] / 2
        happened[large] = _happens(words, halves) & _happens(words, halves)
    left = np.flatnonzero(~large)
    number = 1
    while len(left):
        # A uniform word of 64 bits is below this bound with the probability x / number.
        below = (exponents[left] / number * 2.0**64).astype(np.uint64)
        left = left[words.draw(len(left)) < below]
        # Each draw that succeeds changes whether the failing one will have an odd number.
        happened[left] = ~happened[left]
        number += 1
    return happened


@lru_cache(maxsize=8)
def _strips(sigma: float) -> tuple[int, UInt64]:
    """Return the strips' width, and the thresholds of the draw at which the strips begin, except the first."""
    width = 1
    while width * 2 * STRIPS_IN_SIGMA <= sigma:
        width *= 2
    scale = DIGITS.multiply(Decimal(2), DIGITS.power(Decimal(sigma), Decimal(2)))
    # The strips cover the magnitudes from 0 to beyond `MAX_SIGMAS` times sigma. The sign is drawn separately.
    starts = range(0, int(MAX_SIGMAS * sigma) + width + 1, width)
    weights = [DIGITS.exp(DIGITS.divide(Decimal(-start * start), scale)) for start in starts]
    return width, np.array([*_thresholds(weights)], np.uint64)


def _thresholds(weights: list[Decimal]) -> Iterator[int]:
    """Yield the start of each strip but the first among 2^64 draws, until a strip would begin at their end."""
    *sums, total = accumulate(weights, DIGITS.add)
    for below in sums:
        threshold = int(DIGITS.divide(DIGITS.multiply(below, Decimal(2**64)), total))
        if threshold >= 2**64:
            return
        yield threshold


class _Words:
    """The random words of a block, read in order."""

    def __init__(self, seed: bytes, index: int) -> None:
        self._key = hashlib.sha256(b"edgetrain noise" + index.to_bytes(8, "big") + seed).digest()
        self._draws = 0

    def draw(self, count: int) -> UInt64:
        """Return the next words, each of 64 bits.

        Each call has its own stream, so the words depend on how they are divided among calls.
        """
        self._draws += 1
        stream = hashlib.shake_128(self._key + self._draws.to_bytes(4, "big"))
        return np.frombuffer(stream.digest(8 * count), "<u8").astype(np.uint64, copy=False)
