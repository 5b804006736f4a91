"""The interface of robust rules, which replace the mean so that a few false updates cannot move the result far.

A rule gets the updates themselves, for a range of the model's numbers, and counts each client once.
A *delta* d is a client's change of one of these numbers in the round, and f is the round's number of fraction bits.
Deltas are converted to integers q = rint(d 2^f) as in every sum of a round (docs/adr/0003),
so that neither the order of the clients nor the ranges affect the result.
"""

from typing import ClassVar

import numpy as np
import numpy.typing as npt

from edgetrain.federated.strategies.base import Sums

Float32 = npt.NDArray[np.float32]
Float64 = npt.NDArray[np.float64]
Int64 = npt.NDArray[np.int64]


class Rule:
    """The base class of robust rules. By default, it takes the mean of the updates, weighted by `weigh`.

    The aggregator first weighs the whole updates. It then calls `for_tensor(name).combine` for each range of a tensor.
    """

    #: Whether `weigh` is called, with the distances between the updates. Otherwise every update has the weight 1.
    compares_updates: ClassVar[bool] = False

    def for_tensor(self, tensor: str) -> "Rule":  # noqa: ARG002 (users' rules may need it)
        """Return the rule for the numbers of this tensor."""
        return self

    def weigh(self, distances: Float64) -> Float64:
        """Return the weight of each update; 0 excludes it.

        `distances`: squared Euclidean distances, [updates, updates].
        """
        return np.ones(len(distances))

    def combine(self, deltas: Float32, weights: Int64, fraction_bits: int) -> Float64:
        """Return the combined change for some of the model's parameters, which is used in place of the mean.

        Args:
            deltas: [updates, numbers], the updates whose weight is above 0.
            weights: the weight of every update, including those that are 0. These are the results of `weigh`, scaled
                and rounded to integers.
            fraction_bits: f of the round's fixed-point format.
        """
        return mean_of(deltas, weights[weights > 0], fraction_bits)


def steps(deltas: Float32, fraction_bits: int) -> Int64:
    """Convert deltas to fixed point: the integers rint(d 2^f), where f is `fraction_bits`."""
    scaled = deltas.astype(np.float64)
    scaled *= 2.0**fraction_bits
    return np.rint(scaled, out=scaled).astype(np.int64)


def mean_of(deltas: Float32, weights: Int64, fraction_bits: int) -> Float64:
    """Return the weighted mean of the rows of `deltas`, from their exact sum in fixed point, rounded once."""
    total = np.zeros(deltas.shape[1], np.int64)
    for row, weight in zip(deltas, weights.tolist(), strict=True):
        total += weight * steps(row, fraction_bits)
    return Sums(total, int(weights.sum()), fraction_bits).mean()


def mean_of_middle(deltas: Float32, cut: int, fraction_bits: int) -> Float64:
    """Return the mean of each number's values without the `cut` smallest and the `cut` largest.

    `deltas` is [updates, numbers], and the result is [numbers].
    """
    last = len(deltas) - cut
    middle = np.partition(deltas, (cut, last - 1), axis=0)[cut:last]
    return mean_of(middle, np.ones(len(middle), np.int64), fraction_bits)


def in_order(values: Float64) -> Float64:
    """Sum each row from its first value to its last. The order of NumPy's own sum may depend on the processor."""
    # A cumulative sum has to add in order, and its last column is the total.
    total: Float64 = np.cumsum(values, axis=1)[:, -1]
    return total
