"""Two-sided p-values and 95 % intervals, by Student's t with `freedom` degrees, or with 0 by the normal distribution.

People compare these with statistical packages, so they have about nine correct digits, also far in the tail. The
quantile in `models/scoring/intervals.py` has only three.
"""

from itertools import count
from math import erfc, exp, lgamma, log, log1p, pi, sqrt
from typing import Final

#: The share of the distribution outside an interval, and the normal quantile for it.
LEVEL: Final = 0.05
NORMAL_QUANTILE: Final = 1.959963984540054
#: Iterations end at a relative change below this.
MIN_CHANGE: Final = 1e-14
#: From this argument on, a series is more exact than the difference of two large `lgamma`.
MIN_SERIES: Final = 500
#: The tail beyond this statistic is taken for 0, so that its square does not overflow.
MAX_STATISTIC: Final = 1e150
#: Newton's method needs ten steps for one degree of freedom, and fewer for more.
MAX_STEPS: Final = 12


def compute_p_value(statistic: float, freedom: float) -> float:
    """Return the probability of a statistic at least this far from 0."""
    if not freedom or abs(statistic) > MAX_STATISTIC:
        return erfc(abs(statistic) / sqrt(2))
    odds = statistic**2 / freedom
    if not odds:
        return 1.0
    # The result is the incomplete beta function I_x(freedom / 2, 1 / 2) at x = 1 / (1 + odds).
    half = freedom / 2
    factor = exp(log(odds) / 2 - (half + 0.5) * log1p(odds) - _compute_log_beta(half))
    # The fraction converges quickly only on one side of the mean. On the other, I_x(a, b) = 1 - I_(1-x)(b, a).
    if odds * (half + 1) > 1.5:
        return factor / half / _expand_fraction(half, 0.5, 1 / (1 + odds))
    return 1 - 2 * factor / _expand_fraction(0.5, half, odds / (1 + odds))


def compute_quantile(freedom: float) -> float:
    """Return the half width of a 95 % interval, in standard errors."""
    quantile = NORMAL_QUANTILE
    # The tail is convex, so Newton's method approaches the quantile from below.
    for _ in range(MAX_STEPS if freedom else 0):
        log_density = -(freedom + 1) / 2 * log1p(quantile**2 / freedom) - _compute_log_beta(freedom / 2)
        quantile += (compute_p_value(quantile, freedom) - LEVEL) * sqrt(freedom) / (2 * exp(log_density))
    return quantile


def _compute_log_beta(a: float) -> float:
    """Return the logarithm of the beta function B(a, 1 / 2)."""
    if a < MIN_SERIES:
        return log(pi) / 2 + lgamma(a) - lgamma(a + 0.5)
    return log(pi / a) / 2 + 1 / (8 * a) - 1 / (192 * a**3)


def _expand_fraction(a: float, b: float, x: float) -> float:
    """Return the continued fraction 1 + d1 / (1 + d2 / ...) of the incomplete beta function (DLMF 8.17.22).

    Lentz's method multiplies the ratios of consecutive numerators and denominators.
    """
    value = numerators = 1.0
    denominators = 0.0
    for m in count():
        odd = -(a + m) * (a + b + m) * x / ((a + 2 * m) * (a + 2 * m + 1))
        even = (m + 1) * (b - m - 1) * x / ((a + 2 * m + 1) * (a + 2 * m + 2))
        before = value
        for part in (odd, even):
            numerators = 1 + part / numerators
            denominators = 1 / (1 + part * denominators)
            value *= numerators * denominators
        if not abs(value - before) > MIN_CHANGE * abs(value):
            break
    return value
