"""Secret discrete Gaussian noise for DP-SGD, drawn by `noise.c` from ChaCha20. Drawing uses only whole numbers.

Method: rectangles, wedges and tail (Marsaglia, MacLaren, Bray, CACM 1964).
The *curve* is exp(-x^2 / (2 sigma^2)). The whole numbers x are divided into *strips* of the width w.
Strip k holds the numbers k w + j and -(k w + j + 1), for 0 <= j < w.
The width w is a power of two, and sigma is 128 to 256 widths. The distribution is split into two parts:

- Under the curve, each strip has a *rectangle*, whose probability is a multiple of 2^-21.
  An alias table (Walker, ACM TOMS 1977) picks one exactly, and the number is uniform in it.
  This takes 48 random bits, or 64 if sigma is 2^34 or more.
- The *rest*, about 0.3 %, is between the rectangles and the curve.
  A strip's *cap* reaches from its rectangle to the top of its curve.
  Points are drawn in the caps, which share 2^64 units of height, until one is under the curve.

Bound: with uniform bits, a number's total variation distance from the discrete Gaussian is below 2^-56.

1. The strips end after 9 sigma. The probability beyond that is below 2^-61.
2. The curve is divided by its sum at the multiples of w, times w.
   By Poisson's summation formula, this is its sum over all whole numbers, up to that tail and exp(-2 pi^2 128^2).
   The arithmetic here, with 160 bits, adds less than 2^-100. With 1: below 2^-60.
3. The rectangles are exact. In the rest, a number's accepted height is off by less than 7 units: 1 from
   its cap and 6 from `fall` in `noise.c`. There are at most 2,304 strips, and the caps have a probability below 0.007.
   Rejection normalises the heights, which at most doubles their summed error, and the distance is half of that sum:
   7 * 2,304 * 2^-64 * 0.007 < 2^-57.

As in `discrete_gaussian`, the running time and the memory accesses depend on the numbers.
"""

import ctypes
import math
import secrets
from decimal import Context, Decimal
from fractions import Fraction
from functools import lru_cache
from itertools import accumulate
from typing import Final

import numpy as np

from edgetrain.common.array_types import Int64
from edgetrain.federated.privacy.noise import BLOCK, MAX_SIGMA, discrete_gaussian
from edgetrain.models.runtime.native.library import load_library

#: The size of a key of ChaCha20.
KEY_BYTES: Final = 32
#: Sigma is at least this many widths of a strip, and less than twice as many.
STRIPS_IN_SIGMA: Final = 128
#: From this sigma on, a place in a strip has more bits than `noise.c` draws.
TOO_WIDE: Final = 2.0**50
#: The strips end after this many sigma.
MAX_SIGMAS: Final = 9
#: The length of the arrays for strips. It has to equal `MOST_STRIPS` in `noise.c`, whose binary search needs a power of
#: two. `COLUMNS` and `HEIGHT` have to match that file, too.
MAX_STRIPS: Final = 4096
#: The alias table has this many columns, each of HEIGHT equally likely cells.
COLUMNS: Final = 1 << 10
HEIGHT: Final = 1 << 11
#: The bits of a fraction while the tables are computed.
PRECISION: Final = 160


class SecretNoise:
    """Draws whole numbers x with probability proportional to exp(-x^2 / (2 sigma^2)). Not thread-safe."""

    def __init__(self, sigma: float) -> None:
        """Prepare the noise.

        NumPy draws it in place of C if this machine has no library, or if `sigma` is below 128, or 2^50 or more.

        Raises:
            ValueError: `sigma` is not above 0 and at most 2^52.
        """
        if not 0 < sigma <= MAX_SIGMA:
            raise ValueError(f"sigma is {sigma!r}: expected a number above 0 and at most 2^52")
        library = load_library() if STRIPS_IN_SIGMA <= sigma < TOO_WIDE else None
        self._in_c = None if library is None else (library.noise_fill, tables_of(sigma))
        self._sigma = sigma
        # Noise that NumPy has drawn, and that no call has used yet.
        self._unused = np.empty(0, np.int64)

    def fill(self, out: Int64, key: bytes | None = None, threads: int = 1) -> None:
        """Overwrite `out` with new noise.

        Keys come from the operating system: in C one for each call, and in NumPy one for each refill of the unused
        noise. `key` replaces that in tests.

        The noise of a key does not depend on the number of `threads`.

        Raises:
            ValueError: `out` is not a writable, contiguous array of int64, or the key does not have 32 bytes.
        """
        if out.dtype != np.int64 or not out.flags.carray:
            raise ValueError("the noise needs a writable, contiguous array of int64")
        if key is not None and len(key) != KEY_BYTES:
            raise ValueError(f"the key has {len(key)} bytes: expected {KEY_BYTES}")
        if self._in_c is not None:
            noise_fill, tables = self._in_c
            noise_fill(ctypes.byref(tables), key or secrets.token_bytes(KEY_BYTES), out.ctypes.data, out.size, threads)
            return
        # NumPy draws at least `BLOCK` numbers at once, so the rest is kept, and lasts a small model for many steps. The
        # rest of a test's key is never kept, because it is not secret.
        if key is not None or len(self._unused) < out.size:
            self._unused = discrete_gaussian(
                key or secrets.token_bytes(KEY_BYTES), 0, max(out.size, BLOCK), self._sigma
            )
        out[...] = self._unused[: out.size].reshape(out.shape)
        self._unused = self._unused[out.size :] if key is None else self._unused[:0]


class Tables(ctypes.Structure):
    """The struct `Tables` of `noise.c`."""

    _fields_ = (
        ("shift", ctypes.c_uint64),  # w = 2^shift
        ("curvature", ctypes.c_uint64),  # w^2 / (2 sigma^2), in units of 2^-78
        ("starts", ctypes.c_uint64 * MAX_STRIPS),  # of the caps, when they are stacked
        ("tops", ctypes.c_uint64 * MAX_STRIPS),  # the curve at the start of each strip, in the caps' units
        ("columns", ctypes.c_uint32 * COLUMNS),  # a column's own cells * COLUMNS + the owner of its other cells
    )


@lru_cache(maxsize=16)
def tables_of(sigma: float) -> Tables:
    """Return the tables for a sigma of at least 128 and below 2^50."""
    # The width of a strip is 2^shift. `widths` is sigma in such widths, from 128 to below 256.
    shift = (int(sigma) // STRIPS_IN_SIGMA).bit_length() - 1
    widths = Fraction(sigma) / 2**shift
    curvature = 1 / (2 * widths**2)
    curve = _curve(curvature, math.ceil(MAX_SIGMAS * widths) + 1)
    # The height of one cell: a strip has two sides, and the curve's sum counts 0 once.
    cell = (2 * sum(curve) - curve[0]) // (2 * COLUMNS * HEIGHT)
    # The curve falls, so a strip's lowest point is the start of the next. The last of the `COLUMNS` outcomes is kept
    # for the rest, so strips from there on have no rectangle, and are all cap.
    rectangles = [lowest // cell for lowest in curve[1:COLUMNS]]
    caps = curve[:-1]
    for strip, cells in enumerate(rectangles):
        caps[strip] -= cells * cell
    *starts, total = accumulate(caps, initial=0)
    # The unit of height in which all stacked caps fit into 64 bits. Unused strips start at the highest number.
    unit = (total >> 64) + 1
    tables = Tables(shift, int(curvature * 2**78))
    np.frombuffer(tables.starts, np.uint64)[:] = 2**64 - 1
    tables.starts[: len(caps)] = [start // unit for start in starts]
    tables.tops[: len(caps)] = [top // unit for top in curve[:-1]]
    # Outcome k is the rectangle of strip k, and the last outcome is the rest, which gets all remaining cells.
    tables.columns[:] = _alias_table([*rectangles, COLUMNS * HEIGHT - sum(rectangles)])
    return tables


def _curve(curvature: Fraction, count: int) -> list[int]:
    """Return exp(-curvature k^2) for k below `count`, in units of 2^-PRECISION.

    Each ratio of neighbours follows from the last one.
    """
    digits = Context(prec=60)
    first = digits.exp(digits.divide(Decimal(-curvature.numerator), Decimal(curvature.denominator)))
    value = 1 << PRECISION
    ratio = int(Fraction(first) * 2**PRECISION)
    # With c the curvature, the ratio from k to k + 1 is exp(-c (2 k + 1)), so each is exp(-2 c) times the last.
    factor = ratio * ratio >> PRECISION
    values = []
    for _ in range(count):
        values.append(value)
        value = value * ratio >> PRECISION
        ratio = ratio * factor >> PRECISION
    return values


def _alias_table(cells: list[int]) -> list[int]:
    """Return columns in which each outcome has its number of cells (Vose, IEEE TSE 1991). The list is overwritten."""
    # An entry is the column's own cells * COLUMNS + the outcome that owns the others. At first each owns all.
    columns = [HEIGHT * COLUMNS] * COLUMNS
    short = [outcome for outcome, count in enumerate(cells) if count < HEIGHT]
    for donor in [outcome for outcome, count in enumerate(cells) if count > HEIGHT]:
        while cells[donor] > HEIGHT:
            column = short.pop()
            columns[column] = cells[column] * COLUMNS + donor
            cells[donor] -= HEIGHT - cells[column]
        if cells[donor] < HEIGHT:
            short.append(donor)
    return columns
