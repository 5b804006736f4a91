"""Bulyan, a robust rule: Krum selects several updates, and each parameter becomes a trimmed mean of their values.

El Mhamdi, Guerraoui, Rouault: "The Hidden Vulnerability of Distributed Learning in Byzantium" (ICML 2018), section 4.
The delta d_i is client i's update. Of the n deltas, up to f may be false (Byzantine); f is the share `liars` of n.
Krum (`krum.py`) chooses one, then one of the others, and so on until there are t = n - 2 f (`weigh`).
The rest is done separately for each number of the model (`combine`). With B the b = t - 2 f of the chosen values that
are closest to their median, the round's result is:

    D = 1 / b sum_(i in B) d_i

It needs n >= 4 f + 3. A false update that is close to the others as a whole, but far off in one number,
has no influence on that number.

`edgetrain.federated.sums.combining` calls `weigh` with the distances between the updates, and then `combine` for each
range of the model's numbers.
"""

import numpy as np

from edgetrain.federated.strategies.base import Sums
from edgetrain.federated.strategies.krum import Krum, compute_krum_scores
from edgetrain.federated.strategies.rule import Float32, Float64, Int64, steps
from edgetrain.federated.tolerance import convert_share_to_count


class Bulyan(Krum):
    """Repeated Krum, followed by a mean of the values around the median."""

    def weigh(self, distances: Float64) -> Float64:
        """Return the weight 1 for each of n - 2 f chosen updates, and 0 for the rest, from squared distances [n, n]."""
        liars = convert_share_to_count(self.liars, len(distances))
        # The updates that are not chosen yet. Each pass removes the one with the best score among them.
        left = np.arange(len(distances))
        for _ in range(len(distances) - 2 * liars):
            left = np.delete(left, compute_krum_scores(distances[np.ix_(left, left)], liars).argmin())
        weights = np.ones(len(distances))
        weights[left] = 0
        return weights

    def combine(self, deltas: Float32, weights: Int64, fraction_bits: int) -> Float64:
        """Return the mean of each number's values around their median, [numbers].

        The smallest or the largest value is removed 2 f times: whichever is further from the median. `deltas` is
        [chosen updates, numbers]. They are converted to integers in units of 2^-`fraction_bits`, so the sum is exact.
        """
        values = np.sort(deltas, axis=0)
        # `weights` has an entry for each of the n updates, and `deltas` has only the chosen ones. One value always
        # remains.
        drops = min(2 * convert_share_to_count(self.liars, len(weights)), len(values) - 1)
        integers = steps(values, fraction_bits)
        # The sum of the two middle rows, which are the same row for an odd count. Doubling keeps the median whole.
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
