"""The coordinate-wise trimmed mean.

Yin, Chen, Kannan, Bartlett: "Byzantine-Robust Distributed Learning:
Towards Optimal Statistical Rates" (ICML 2018), definition 2.
With the deltas sorted, d_(1) <= ... <= d_(n), separately for each number of the model, and c = floor(trim n):

    D = 1 / (n - 2 c) sum_(i = c + 1 .. n - c) d_(i)
"""

from dataclasses import dataclass

from edgetrain.federated.strategies.rule import Float32, Float64, Int64, Rule, mean_of_middle
from edgetrain.federated.tolerance import convert_share_to_count


@dataclass(frozen=True)
class TrimmedMean(Rule):
    """The mean without the fraction `trim` of the values at each end, which tolerates that share of false updates."""

    trim: float

    def combine(self, deltas: Float32, weights: Int64, fraction_bits: int) -> Float64:  # noqa: ARG002 (all weigh the same)
        """Return the mean of each column of `deltas`, without its smallest and largest values."""
        return mean_of_middle(deltas, convert_share_to_count(self.trim, len(deltas)), fraction_bits)
