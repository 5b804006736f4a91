"""Compute the tight epsilon of DP-SGD's steps from the moments of their privacy loss, with only the standard library.

The privacy loss L of a composition is the sum of its steps' losses, so its moment-generating function
M(z) = E[exp(z L)] is the product of theirs. For any real part of z above 0, the hockey-stick divergence is an integral
of M along a vertical line (Alghamdi et al., "The Saddle-Point Accountant for Differential Privacy", ICML 2023):

    delta(epsilon) = 1 / (2 pi) * integral of M(z) exp(-z epsilon) / (z (z + 1)) over the imaginary part of z

The trapezoidal rule can only overestimate it: by Poisson's summation formula its error is a sum of further,
positive deltas. The integral is cut off where M has become negligible.
Adding an example and removing one have different losses, and the larger delta counts.

The library dp-accounting computes the same epsilon from privacy loss distributions, but functions and devices have
neither it nor SciPy. `tests/unit/federated/test_example_accounting.py` compares this module's results with that
library's.
"""

import cmath
from collections.abc import Mapping
from functools import lru_cache
from math import log, pi
from typing import Final

from edgetrain.federated.privacy.subsampled_gaussian import compute_log_moment

#: (noise multiplier, sampling rate) -> the number of such steps.
StepCounts = Mapping[tuple[float, float], int]
#: The points are so dense that the trapezoidal rule adds about exp(-this) times delta.
ALIASING: Final = 8
#: The integral ends where the rest is below this share of delta.
#: The result keeps `MARGIN` of delta in reserve for that.
NEGLIGIBLE = 1e-5
MARGIN = 1e-3
#: The most points on a line of integration. A few steps at a small rate have a nearly discrete loss, whose integral
#: needs more. They keep the looser bound.
MAX_POINTS: Final = 64
#: The result is sought between `MIN_SHARE` times the known bound and that bound, in `BISECTIONS` steps.
MIN_SHARE = 0.6
BISECTIONS = 24


def tighten_epsilon(steps: StepCounts, delta: float, bound: float, order: float) -> float:
    """Return an epsilon of at most `bound` for which these steps have at most this `delta`.

    `bound` is the epsilon of the Renyi accountant, which is valid but looser, and `order` is the order at which it was
    found. The line of integration has the real part `order` - 1, the *tilt*. If the integral does not converge within
    `MAX_POINTS`, `bound` is returned unchanged.
    """
    tilt = order - 1
    # The rule's error is about exp(-2 pi tilt / spacing). This spacing makes it delta exp(-ALIASING).
    spacing = 2 * pi * tilt / (ALIASING - log(delta))
    low = MIN_SHARE * bound
    high = bound
    # The integrand has the factor exp(-tilt epsilon), which is largest at `low`. The limit is set for that epsilon, so
    # the same points serve the whole search.
    lines = [
        _sample_line(steps, tilt, spacing, log(NEGLIGIBLE * delta) + tilt * low, is_removal)
        for is_removal in (True, False)
    ]
    if not all(lines):
        return bound

    def compute_delta(epsilon: float) -> float:
        # The integrand is symmetric, so only the upper half is summed, and its point on the real axis counts half.
        sums = (
            sum((1 if z.imag else 0.5) * (cmath.exp(moment - z * epsilon) / (z * (z + 1))).real for z, moment in line)
            for line in lines
        )
        return max(sums) * spacing / pi

    for _ in range(BISECTIONS):
        middle = (low + high) / 2
        if compute_delta(middle) <= delta * (1 - MARGIN):
            high = middle
        else:
            low = middle
    return high


def _sample_line(
    steps: StepCounts, tilt: float, spacing: float, log_limit: float, is_removal: bool
) -> list[tuple[complex, complex]]:
    """Return pairs of z and log M(z) for z = tilt + i k spacing, until the rest of the integral is below the limit.

    `log_limit` is the logarithm of that limit, for the integrand without its factor exp(-z epsilon). The list is empty
    if reaching it takes more than `MAX_POINTS`.
    """
    line = []
    for k in range(MAX_POINTS):
        z = complex(tilt, k * spacing)
        # With the moment A of `subsampled_gaussian.py`, a step's M(z) is A(z + 1) for a removed example, and A(-z) for
        # an added one.
        moment = sum(
            count * _cached_moment(noise, rate, z + 1 if is_removal else -z) for (noise, rate), count in steps.items()
        )
        line.append((z, complex(moment)))
        if k and moment.real - log(pi * z.imag) < log_limit:  # the integral of 1 / t^2 from here on is 1 / t
            return line
    return []


_cached_moment = lru_cache(maxsize=4096)(compute_log_moment)
