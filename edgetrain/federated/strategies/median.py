"""The coordinate-wise median.

Yin, Chen, Kannan, Bartlett: "Byzantine-Robust Distributed Learning:
Towards Optimal Statistical Rates" (ICML 2018), definition 1.
With the deltas d_1 .. d_n, separately for each number of the model:

    D = median(d_1, ..., d_n)

For an even number of deltas, the mean of the two in the middle.
A minority of the clients cannot move it out of the others' range.
"""

from edgetrain.federated.strategies.rule import Float32, Float64, Int64, Rule, mean_of_middle


class Median(Rule):
    """The middle value."""

    def combine(self, deltas: Float32, weights: Int64, fraction_bits: int) -> Float64:  # noqa: ARG002 (all weigh the same)
        """Remove all but the one or two values in the middle."""
        return mean_of_middle(deltas, (len(deltas) - 1) // 2, fraction_bits)
