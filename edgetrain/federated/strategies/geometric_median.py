"""The geometric median.

Pillutla, Kakade, Harchaoui: "Robust Aggregation for Federated Learning" (IEEE Transactions on Signal Processing 70,
2022), algorithm 2:
the point with the smallest sum of distances to all deltas, found by the smoothed Weiszfeld algorithm.
With v = 1e-6, starting at the mean:

    b_i = 1 / max(v, |z - d_i|),   z <- sum_i b_i d_i / sum_i b_i

z is always a mean of the deltas with some weights w (of sum 1),
so that it suffices to know the distances D_ij = |d_i - d_j|^2:

    |z - d_i|^2 = sum_j w_j D_ij - 1/2 sum_jk w_j w_k D_jk

A delta d_i is one client's update, as a vector. The iteration reads no update: the caller computes the distances before
it, and the mean with the final weights afterwards. A minority of the clients cannot move that mean arbitrarily far.
"""

from typing import ClassVar, Final

import numpy as np

from edgetrain.federated.strategies.rule import Float64, Rule, in_order

#: v in the formula. It prevents a division by zero if z coincides with a delta.
SMOOTHING: Final = 1e-6
#: The iteration ends when no weight changes by more than this fraction of the largest one,
#: or after the maximum number of steps.
PRECISION: Final = 1e-7
MAX_STEPS: Final = 1000


class GeometricMedian(Rule):
    """A mean in which distant updates have little weight."""

    compares_updates: ClassVar[bool] = True

    def weigh(self, distances: Float64) -> Float64:
        """Find the weights with which the mean is the geometric median."""
        weights = np.full(len(distances), 1 / len(distances))
        for _ in range(MAX_STEPS):
            # `to_all` [updates] and `spread` [1] are the two sums of the last formula above, and `closeness` is b.
            # `in_order` sums each row in a fixed order, so that all processors get the same bits. Rounding can make the
            # squared distance slightly negative.
            to_all = in_order(distances * weights)
            spread = in_order((to_all * weights)[None])
            closeness = 1 / np.maximum(SMOOTHING, np.sqrt(np.maximum(0, to_all - spread / 2)))
            before = weights
            weights = closeness / in_order(closeness[None])
            if np.abs(weights - before).max() <= PRECISION * weights.max():
                break
        return weights
