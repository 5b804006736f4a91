"""Bulyan.

El Mhamdi, Guerraoui, Rouault: "The Hidden Vulnerability of Distributed Learning in Byzantium" (ICML 2018), section 4.
Of n deltas with f false ones, Krum (`krum.py`) chooses one, then one of the others,
and so on until there are t = n - 2 f.
Then, separately for each number of the model, with B the b = t - 2 f of the chosen values that are closest
to their median:

    D = 1 / b sum_(i in B) d_i

It needs n >= 4 f + 3. A false update that is close to the others as a whole, but far off in one number,
has no influence on that number.
"""

import numpy as np

from edgetrain.federated.strategies.base import Sums
from edgetrain.federated.strategies.krum import Krum, compute_krum_scores
from edgetrain.federated.strategies.rule import Float32, Float64, Int64, steps
from edgetrain.federated.tolerance import convert_share_to_count


class Bulyan(Krum):
    """Repeated Krum, followed by a mean of the values around the median."""

    def weigh(self, distances: Float64) -> Float64:
        """Choose n - 2 f updates, one after the other, with equal weights."""
        liars = convert_share_to_count(self.liars, len(distances))
        left = np.arange(len(distances))
        for _ in range(len(distances) - 2 * liars):
            left = np.delete(left, compute_krum_scores(distances[np.ix_(left, left)], liars).argmin())
        weights = np.ones(len(distances))
        weights[left] = 0
        return weights

    def combine(self, deltas: Float32, weights: Int64, fraction_bits: int) -> Float64:
        """Remove, 2 f times, the smallest or the largest value: whichever is further from the median."""
        values = np.sort(deltas, axis=0)
        # `weights` has an entry for each of the n updates, and `deltas` has only the chosen ones. One value always
        # remains.
        drops = min(2 * convert_share_to_count(self.liars, len(weights)), len(values) - 1)
        integers = steps(values, fraction_bits)
        twice_median = integers[(len(integers) - 1) // 2] + integers[len(integers) // 2]
        low = np.zeros(deltas.shape[1], np.int64)
        column = np.arange(deltas.shape[1])
        # The kept values of a column are the sorted rows `low` to `high`. If the lowest is further from the median than
        # the highest, their sum is below twice the median, and `low` moves up. Otherwise `high` moves down.
        for dropped in range(drops):
            high = low + (len(integers) - 1 - dropped)
            low += integers[low, column] + integers[high, column] < twice_median
        kept = len(integers) - drops
        total = np.zeros(deltas.shape[1], np.int64)
        for place in range(kept):
            total += integers[low + place, column]
        return Sums(total, kept, fraction_bits).mean()
