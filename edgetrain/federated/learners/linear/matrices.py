"""Multiply a client's features with matrices exactly, so that no result depends on the other rows of a batch.

BLAS adds in an order that depends on the shapes, and so all factors are whole numbers whose sums float64 holds exactly.
The features are cut into *digits* (`products.py`). Columns that are mostly 0, such as hashed words, are kept as lists
of their entries.
"""

from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64, Int64
from edgetrain.federated.learners.linear.products import DIGIT_BITS, compute_range, split_digits

#: The other factor of a digit is at most 2 to this power, so that 2^15 products add up to at most 2^53.
FACTOR_BITS: Final = 21
ROWS_AT_ONCE: Final = 1 << 15
#: With at most this share of entries that are not 0, a column's list is faster than BLAS.
MAX_LISTED_SHARE: Final = 1 / 128


class DigitMatrix(NamedTuple):
    """One digit of all features, [rows, features]."""

    #: The numbers of the features whose digit is not always 0. `block` has the first of them in full.
    used: Array
    block: Array
    #: The entries of the others, in the order of their rows. A column is a position in `used`.
    rows: Array
    columns: Array
    values: Array
    #: The positions that sort these entries by their columns.
    order: Array

    def multiply(self, factor: Float64) -> Float64:
        """Return [rows, outputs], for whole numbers [used features, outputs]."""
        product: Float64 = self.block @ factor[: self.block.shape[1]]
        _add_entries(product, self.rows, self.values, factor[self.columns])
        return product

    def add_transposed(self, sums: Int64, factor: Float64) -> None:
        """Add the transpose's product with whole numbers [rows, outputs] to `sums`, [features, outputs]."""
        for first in range(0, len(factor), ROWS_AT_ONCE):
            rows = slice(first, first + ROWS_AT_ONCE)
            sums[self.used[: self.block.shape[1]]] += (self.block[rows].T @ factor[rows]).astype(np.int64)
        listed = factor.astype(np.int64)[self.rows[self.order]]
        _add_entries(sums, self.used[self.columns[self.order]], self.values[self.order].astype(np.int64), listed)


def _add_entries(total: Array, places: Array, values: Array, factors: Array) -> None:
    """Add each row of `factors`, times its value, to the row of `total` at its place. The places are sorted."""
    if len(places):
        starts = np.flatnonzero(np.diff(places, prepend=-1))
        factors *= values[:, None]
        total[places[starts]] += np.add.reduceat(factors, starts)


def split_features(x: Array, count: int) -> list[DigitMatrix]:
    """Return the `count` digits of features [rows, features]. The caller has checked their range."""
    active = np.flatnonzero(x.any(0))
    matrices = []
    for digit in split_digits(x[:, active].astype(np.float64), count):
        shares = (digit != 0).mean(0)
        full = np.flatnonzero(shares > MAX_LISTED_SHARE)
        rest = np.flatnonzero((shares > 0) & (shares <= MAX_LISTED_SHARE))
        rows, columns = np.nonzero(digit[:, rest])
        entries = rows, columns + len(full), digit[rows, rest[columns]], np.argsort(columns, kind="stable")
        # float32 holds a digit exactly, in half the memory.
        matrices.append(DigitMatrix(active[np.append(full, rest)], digit[:, full].astype(np.float32), *entries))
    return matrices


def multiply_features(digits: list[DigitMatrix], kernel: Float64, largest: Float64) -> Float64:
    """Return the product of the features and a kernel [features, outputs], whose columns have at most these magnitudes.

    The kernel is cut into parts of `FACTOR_BITS`, too. A higher digit of the features needs more of them.
    """
    product = np.zeros((len(digits[0].block), kernel.shape[1]))
    for place, digit in enumerate(digits):
        rest = kernel[digit.used]
        unit = np.ldexp(1.0, np.frexp(largest)[1])
        for part in range(place + 1 if len(rest) else 0):
            unit = unit / (1 << FACTOR_BITS)
            whole = np.rint(rest / unit)
            product += digit.multiply(whole) * (unit * compute_digit_unit(place, len(digits)))
            if part < place:
                rest -= whole * unit
    return product


def compute_digit_unit(place: int, count: int) -> float:
    """Return the place value of one of `count` digits."""
    return compute_range(count)[0] * (1 << DIGIT_BITS * place)


def join_digits(sums: Int64) -> Float64:
    """Return the numbers whose digits have these sums, with the digits along the first axis."""
    return np.asarray(sum(one * compute_digit_unit(place, len(sums)) for place, one in enumerate(sums)))
