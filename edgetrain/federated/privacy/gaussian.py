"""Account exactly for the Gaussian mechanism without sampling. This module needs only the standard library.

Releases with the noise multipliers z_i are together one release with z^-2 = sum(z_i^-2), its *cost*.
That is mu^2 in mu-GDP (Dong, Roth, Su: "Gaussian Differential Privacy", 2022).
It also holds if each release is chosen after the earlier ones, within a limit that was fixed before (Smith, Thakurta:
"Fully Adaptive Composition for Gaussian Differential Privacy", 2022).
Delta is that of Balle and Wang, "Improving the Gaussian Mechanism for Differential Privacy" (ICML 2018), theorem 8.

A *release* is one value that is published with Gaussian noise. Its *noise multiplier* is the standard deviation of that
noise divided by the value's sensitivity. Sites and devices keep the sum of their releases' costs, and convert it into
an epsilon here. `accounting.py` and `examples.py`, the accountants that also handle sampling, use this module too.
"""

from collections.abc import Callable
from math import erfc, exp, log, sqrt
from typing import Final

#: How often `_find_minimum` halves its interval. That is more than the 53 bits of precision of a float.
BISECTION_STEPS: Final = 64
#: A larger epsilon protects nobody, so the accountants do not tighten it.
MAX_USEFUL_EPSILON: Final = 100.0


def compute_gaussian_epsilon(cost: float, delta: float) -> float:
    """Return the epsilon of composed Gaussian mechanisms. `cost` is the sum of their 1 / noise_multiplier^2."""
    # Nothing was released, or the noise is so large that even an epsilon of 0 holds with this delta.
    if not cost or _compute_delta(cost, 0.0) <= delta:
        return 0.0
    return _find_minimum(lambda epsilon: _compute_delta(cost, epsilon) <= delta)


def calibrate_gaussian_noise(epsilon: float, delta: float) -> float:
    """Return the smallest noise multiplier with which one release stays within `epsilon` and `delta`."""
    return _find_minimum(lambda noise: _compute_delta(noise**-2, epsilon) <= delta)


def bisect_noise(is_enough: Callable[[float], bool], low: float, high: float, precision: float) -> float:
    """Search between `low` and `high` for the smallest noise multiplier that `is_enough`.

    `high` must be enough, and more noise must never be worse. The result is enough, and at most `precision` times the
    smallest such multiplier in this range. `precision` is a factor just above 1, so the search takes geometric means.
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
    # Phi is the normal distribution function, Phi(t) = erfc(-t / sqrt(2)) / 2. `below` is the first Phi, and `above`
    # the second. The product is computed in logarithms, because exp(epsilon) itself may overflow. If `above` underflows
    # to 0, the product is left out, which can only overstate delta.
    below, above = (erfc((epsilon / mu + side * mu / 2) / sqrt(2)) / 2 for side in (-1, 1))
    return below - exp(epsilon + log(above)) if above else below


def _find_minimum(is_enough: Callable[[float], bool]) -> float:
    """Return the smallest positive number that `is_enough`, by doubling and bisection.

    All larger numbers must be enough too. The result is the interval's upper end, so it errs on the safe side.
    """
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
