"""Account exactly for the Gaussian mechanism without sampling. This module needs only the standard library.

Releases with the noise multipliers z_i are together one release with z^-2 = sum(z_i^-2), its *cost*.
That is mu^2 in mu-GDP (Dong, Roth, Su: "Gaussian Differential Privacy", 2022).
It also holds if each release is chosen after the earlier ones, within a limit that was fixed before (Smith, Thakurta:
"Fully Adaptive Composition for Gaussian Differential Privacy", 2022).
Delta is that of Balle and Wang, "Improving the Gaussian Mechanism for Differential Privacy" (ICML 2018), theorem 8.
"""

from collections.abc import Callable
from math import erfc, exp, log, sqrt
from typing import Final

#: Halvings of an interval, after which its ends are neighbouring floats.
BISECTION_STEPS: Final = 64
#: A larger epsilon protects nobody, so the accountants do not tighten it.
MAX_USEFUL_EPSILON: Final = 100.0


def compute_gaussian_epsilon(cost: float, delta: float) -> float:
    """Return the epsilon of composed Gaussian mechanisms. `cost` is the sum of their 1 / noise_multiplier^2."""
    if not cost or _compute_delta(cost, 0.0) <= delta:
        return 0.0
    return _find_minimum(lambda epsilon: _compute_delta(cost, epsilon) <= delta)


def calibrate_gaussian_noise(epsilon: float, delta: float) -> float:
    """Return the smallest noise multiplier with which one release stays within `epsilon`."""
    return _find_minimum(lambda noise: _compute_delta(noise**-2, epsilon) <= delta)


def bisect_noise(is_enough: Callable[[float], bool], low: float, high: float, precision: float) -> float:
    """Return a noise multiplier that is enough, within the factor `precision` of the smallest one from `low` on.

    `high` must be enough.
    """
    while high / low > precision:
        middle = sqrt(low * high)
        if is_enough(middle):
            high = middle
        else:
            low = middle
    return high


def _compute_delta(cost: float, epsilon: float) -> float:
    """Return the exact delta at `epsilon` of composed Gaussian mechanisms.

    `cost` is the sum of their 1 / noise_multiplier^2.
    """
    mu = sqrt(cost)
    # Theorem 8: Phi(mu / 2 - epsilon / mu) - exp(epsilon) Phi(-mu / 2 - epsilon / mu).
    # The product is computed in logarithms, because exp(epsilon) alone may overflow.
    below, above = (erfc((epsilon / mu + side * mu / 2) / sqrt(2)) / 2 for side in (-1, 1))
    return below - exp(epsilon + log(above)) if above else below


def _find_minimum(is_enough: Callable[[float], bool]) -> float:
    """Return the smallest positive number that is enough, by doubling and bisection."""
    low = 0.0
    high = 1.0
    while not is_enough(high):
        low = high
        high = 2 * high
    for _ in range(BISECTION_STEPS):
        middle = (low + high) / 2
        if is_enough(middle):
            high = middle
        else:
            low = middle
    return high
