"""What a client sends in each round of a regression, and what the server reads from the total of all clients.

`likelihoods.py` explains the derivatives. The *used* rows are those without a gap, unless gaps have terms. A *source*
is a person or thing with several rows, and a row without one is its own. *People* are what the rule for small groups
counts: the sources, or else the rows.
"""

import math
from dataclasses import dataclass, fields
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.federated.learners.linear.products import read_sums, split_sums

#: The integers for one sum. They hold numbers up to 10^32, in steps of 10^-32, so no round has to find their scale.
LIMBS: Final = 6
#: The largest magnitude of a client's sum.
MAX_SUM: Final = 1e31
#: The bits of a float32, and those of each byte's value.
BITS: Final = 32
BITS_OF_BYTES: Final = np.unpackbits(np.arange(256, dtype=np.uint8)[:, None], 1, bitorder="little")


@dataclass
class Totals:
    """Sums over rows.

    Attributes:
        rows: all rows.
        used: the used rows, over which all further sums except `gaps` run.
        sources: the number of sources.
        weight: the sum of the sample weights.
        weighted: the rows whose sample weight is not 1.
        label: the weighted sum of the labels.
        loss: see `Derivatives`, as for `pearson`, `gradient` and `information`.
        overflows: the clients whose derivatives were too large to send.
        classes: the rows of each class. For other labels: those without and with an event, or with 0 and other numbers.
        gaps: [features], the gaps of each.
        values: [terms], the sum of each term. `squares` is that of its squares.
        class_people: the people with a row of each of the `classes`.
        term_people: [2 * terms], those with a row in which a term is not 0, and then those with one in which it is.
        bits: [features * 2 * `BITS`], see `count_bits`.
        influences: see `sum_influences`. It is 0 unless the errors are robust.
    """

    rows: float
    used: float
    sources: float
    weight: float
    weighted: float
    label: float
    loss: float
    pearson: float
    overflows: float
    classes: Float64
    gaps: Float64
    values: Float64
    squares: Float64
    class_people: Float64
    term_people: Float64
    bits: Float64
    gradient: Float64
    information: Float64
    influences: Float64

    @classmethod
    def make_zeros(cls, classes: int, features: int, terms: int, scores: int) -> Self:
        """Return the totals of no rows."""
        size = terms * scores
        counts = [classes, features, terms, terms, classes, 2 * terms, features * 2 * BITS]
        shapes = [*counts, size, (size, size), (size, size)]
        return cls(*[0.0] * 9, *map(np.zeros, shapes))  # type: ignore[arg-type]

    def to_sums(self) -> Int64:
        """Return the totals as integers that can be masked and added. None may exceed `MAX_SUM`."""
        parts = [np.asarray(getattr(self, field.name), np.float64) for field in fields(self)]
        # The matrices are symmetric.
        flat = [part[np.triu_indices(len(part))] if part.ndim == 2 else part.ravel() for part in parts]
        return split_sums(np.concatenate(flat), LIMBS).ravel()

    def read(self, total: Int64) -> Self:
        """Set the totals to the sum of some clients' `to_sums`, and return them."""
        values = read_sums(total.reshape(LIMBS, -1))
        for field in fields(self):
            shape = np.shape(getattr(self, field.name))
            size = math.comb(shape[0] + 1, 2) if len(shape) == 2 else math.prod(shape)
            part, values = np.split(values, [size])
            if len(shape) == 2:
                matrix = getattr(self, field.name)
                upper = np.triu_indices(shape[0])
                matrix[upper] = matrix.T[upper] = part
            else:
                setattr(self, field.name, part if shape else float(part[0]))
        return self


def count_people(has_it: Array, starts: Array) -> Array:
    """Count the people with a row in each of the masks `has_it` [masks, rows]. `starts` has their first rows."""
    if len(starts) < has_it.shape[1]:
        has_it = np.logical_or.reduceat(has_it, starts, 1)
    return np.asarray(np.count_nonzero(has_it, 1))


def count_bits(values: Float32, starts: Array) -> Float64:
    """Count for each feature of `values` [rows, features] the people who have each bit set, and who have it clear."""
    counts = np.zeros((values.shape[1], 2, BITS))
    for row, column in zip(counts, values.T, strict=True):
        # Adding 0 turns -0 into 0.
        bits = (column + np.float32(0)).view(np.uint32)
        for counted, own in zip(row, (bits, ~bits), strict=True):
            shown = np.where(np.isnan(column), 0, own)
            shown = np.bitwise_or.reduceat(shown, starts) if len(starts) < len(shown) else shown
            by_byte = [np.bincount(one, minlength=256) for one in shown.astype("<u4").view(np.uint8).reshape(-1, 4).T]
            counted[:] = (np.array(by_byte) @ BITS_OF_BYTES).ravel()
    return counts.ravel()


def count_unusual(bits: Float64) -> Float64:
    """Return for each feature a lower bound of the people with another than its usual value, from `count_bits`.

    They include all who have the rarer value of any one bit. For a column with two values, the bound is exact.
    """
    return np.asarray(bits.reshape(-1, 2, BITS).min(1).max(1))
