"""The moments of one step of DP-SGD, from which both of its accountants start.

The Renyi accountant in `examples.py` uses real orders, and `fourier_accountant.py` complex ones. This module needs only
the standard library.

The step is the sampled Gaussian mechanism of Mironov, Talwar and Zhang, "Renyi Differential Privacy of the Sampled
Gaussian Mechanism" (2019). With the sampling rate q and the noise multiplier s, the worst pair of outputs is
Q = N(0, s^2) without the example, and P = (1 - q) N(0, s^2) + q N(1, s^2) with it. The moment of order a is

    A(a) = E[(P / Q)^a] = E[(1 - q + q exp((2 z - 1) / (2 s^2)))^a]        for z from Q
"""

import cmath
from functools import lru_cache
from math import ceil, exp, log, log1p, pi, sqrt
from typing import Final

#: In standard deviations: the integrand is negligible this far outside the range from 0 to the order.
TAIL: Final = 10


def compute_log_moment(noise: float, rate: float, order: complex) -> complex:
    """Return log A(order) for the noise multiplier s = `noise` and the sampling rate q = `rate`.

    It is integrated by the trapezoidal rule.
    The integrand is analytic, so at this spacing the rule's error is below that of rounding.
    An imaginary part makes it oscillate, by at most that part / s^2, and the spacing shrinks accordingly.
    """
    # Without sampling this is the plain Gaussian mechanism, whose moments have a closed form.
    if rate == 1:
        return order * (order - 1) / (2 * noise**2)
    # Q's density changes over a distance of s, and P / Q over one of s^2. The grid resolves the shorter of them.
    spacing = min(noise, noise**2) / 2
    spacing /= 1 + ceil(spacing * abs(order.imag) / (2 * pi * noise**2))
    # The grid has the points z = place * spacing. The integrand's weight is between z = 0 and z = order.
    first = -ceil(TAIL * noise / spacing)
    last = ceil((max(order.real, 0) + TAIL * noise) / spacing)
    # A negative order moves the weight to the left, but only as far as the term with q in P / Q still matters. That
    # term shrinks as exp(z / s^2), so 3 TAIL s^2 further to the left it has shrunk by exp(-3 TAIL).
    if order.real < 0:
        first -= ceil(min(-order.real, 3 * TAIL * noise**2 + TAIL * noise) / spacing)
    points = (_compute_logs(noise, rate, spacing, place) for place in range(first, last + 1))
    terms = [log_weight + order * log_ratio for log_weight, log_ratio in points]
    largest = max(term.real for term in terms)  # log-sum-exp, so that no term overflows
    # Complex terms may cancel. 1e-300 then replaces a sum of exactly 0, which has no logarithm.
    return largest + cmath.log(sum(cmath.exp(term - largest) for term in terms) or 1e-300)


@lru_cache(maxsize=65_536)
def _compute_logs(noise: float, rate: float, spacing: float, place: int) -> tuple[float, float]:
    """Return the logarithms of Q's weight (its density times `spacing`) and of P / Q at a point of the grid.

    Neither depends on the order, so the cache serves all orders with the same spacing.
    """
    z = place * spacing
    # P / Q has two terms, for a step without the example and with it. Their logarithms are added without overflow.
    without = log1p(-rate)
    sampled = log(rate) + (2 * z - 1) / (2 * noise**2)
    log_ratio = max(without, sampled) + log1p(exp(-abs(without - sampled)))
    return log(spacing / (noise * sqrt(2 * pi))) - z * z / (2 * noise**2), log_ratio
