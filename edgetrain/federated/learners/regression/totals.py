"""What a client sends in each round of a regression, and what the server reads from the total of all clients.

`likelihoods.py` explains the derivatives. The *used* rows are those without a gap, unless gaps have terms. A *source*
is a person or thing with several rows, and a row without one is its own.
"""

import math
from dataclasses import dataclass, fields
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Float64, Int64
from edgetrain.federated.learners.linear.products import read_sums, split_sums

#: The integers for one sum. They hold numbers up to 10^32, in steps of 10^-32, so no round has to find their scale.
LIMBS: Final = 6
#: The largest magnitude of a client's sum.
MAX_SUM: Final = 1e31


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
        above: [terms], the rows in which it is positive. `below` counts those in which it is negative.
        unusual: [terms], the rows in which it differs from its client's median.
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
    above: Float64
    below: Float64
    unusual: Float64
    gradient: Float64
    information: Float64
    influences: Float64

    @classmethod
    def make_zeros(cls, classes: int, features: int, terms: int, scores: int) -> Self:
        """Return the totals of no rows."""
        size = terms * scores
        shapes = [(classes,), (features,), *[(terms,)] * 5, (size,), (size, size), (size, size)]
        return cls(*[0.0] * 9, *map(np.zeros, shapes))  # type: ignore[arg-type]

    @staticmethod
    def count_sums(classes: int, features: int, terms: int, scores: int) -> int:
        """Return the length of `to_sums`."""
        size = terms * scores
        return LIMBS * (9 + classes + features + 5 * terms + size + size * (size + 1))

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
            part, values = values[:size], values[size:]
            if len(shape) == 2:
                matrix = getattr(self, field.name)
                upper = np.triu_indices(shape[0])
                matrix[upper] = matrix.T[upper] = part
            else:
                setattr(self, field.name, part if shape else float(part[0]))
        return self
