"""Compute how much steps of DP-SGD reveal about one example, with the standard library alone.

A step is the sampled Gaussian mechanism of Mironov, Talwar and Zhang, "Renyi Differential Privacy of the Sampled Gaussian Mechanism"
(2019). With the sampling rate q and the noise multiplier s, its Renyi divergence of order a is log(A) / (a - 1), where

    A = E[(1 - q + q exp((2 z - 1) / (2 s^2)))^a]        for z from N(0, s^2)

Divergences of steps add up. Each order gives a bound on epsilon (Canonne, Kamath, Steinke: "The Discrete Gaussian for Differential
Privacy", 2020, proposition 12), and the lowest counts.
"""

from collections import Counter
from collections.abc import Iterable
from functools import lru_cache
from math import ceil, exp, fsum, log, log1p, pi, sqrt
from typing import Final

from edgetrain.contracts import LEAST_EXAMPLE_NOISE, MOST_EXAMPLE_NOISE, ExamplePrivacy

ORDERS: Final = (*(1 + n / 8 for n in range(1, 40)), *range(6, 64), 80, 96, 128, 192, 256, 512, 1024)
#: In standard deviations: the integrand of A is negligible this far below 0, and this far above the order.
REACH: Final = 10
#: Relative precision of the search for a noise multiplier.
PRECISION: Final = 1.001
#: Divergences that differ by this fraction count as equal, as those of a rate and of the same rate in float32 do.
ROUNDING: Final = 1e-6
#: Far below any delta in use.
LEAST_DELTA: Final = 1e-30


def example_epsilon(releases: Iterable[tuple[ExamplePrivacy, int]], delta: float) -> float:
    """Return the epsilon of one example after all these releases, each with its number of steps.

    Raises:
        ValueError: `delta` is not between 0 and 1, or a number of steps is negative.
    """
    return _epsilon(_by_kind(releases), delta)


def example_noise(
    epsilon: float, delta: float, sampling_rate: float, steps: int, earlier: Iterable[tuple[ExamplePrivacy, int]] = ()
) -> float:
    """Return the smallest noise multiplier with which this many steps stay within `epsilon`, and at least `LEAST_EXAMPLE_NOISE`.

    The `earlier` releases count, too.

    Raises:
        ValueError: even the largest noise does not suffice, or `delta` is not between 0 and 1.
    """
    before = _by_kind(earlier)

    def is_enough(noise: float) -> bool:
        return _epsilon(before + Counter({(noise, sampling_rate): steps}), delta) <= epsilon

    low, high = LEAST_EXAMPLE_NOISE, MOST_EXAMPLE_NOISE
    if not is_enough(high):
        raise ValueError(
            f"epsilon is {epsilon:g}: {steps:,} steps cannot reach it, even with noise of {high:g} times the clip norm"
        )
    while high / low > PRECISION:
        middle = sqrt(low * high)
        low, high = (low, middle) if is_enough(middle) else (middle, high)
    return ceil(high * 1e4) / 1e4


def is_within(releases: Iterable[tuple[ExamplePrivacy, int]], allowed: Iterable[tuple[ExamplePrivacy, int]]) -> bool:
    """Return whether every epsilon that includes the `allowed` releases also holds for these releases in their place.

    Further releases and a larger delta only lower the best order, so those above the best one for `LEAST_DELTA` never count.
    """
    steps, most = _by_kind(releases), _by_kind(allowed)
    if steps <= most:
        return True
    bounds = _bounds(most, LEAST_DELTA)
    counted = list(zip(_total(steps), _total(most), strict=True))[: bounds.index(min(bounds)) + 1]
    return all(one <= other * (1 + ROUNDING) for one, other in counted)


def _by_kind(releases: Iterable[tuple[ExamplePrivacy, int]]) -> Counter[tuple[float, float]]:
    steps = Counter[tuple[float, float]]()
    for privacy, count in releases:
        if count < 0:
            raise ValueError(f"a release has {count} steps: expected 0 or more")
        steps[privacy.noise_multiplier, privacy.sampling_rate] += count
    return +steps


def _epsilon(steps: dict[tuple[float, float], int], delta: float) -> float:
    """Return the epsilon of these numbers of steps, by their noise multiplier and sampling rate."""
    if not 0 < delta < 1:
        raise ValueError(f"delta is {delta!r}: expected a number between 0 and 1")
    return max(0.0, float(min(_bounds(steps, delta)))) if steps else 0.0


def _bounds(steps: dict[tuple[float, float], int], delta: float) -> list[float]:
    """Return the bound on epsilon for each order."""
    return [
        divergence + log1p(-1 / order) - log(delta * order) / (order - 1)
        for order, divergence in zip(ORDERS, _total(steps), strict=True)
    ]


def _total(steps: dict[tuple[float, float], int]) -> list[float]:
    """Return the divergence of all these steps for each order."""
    by_kind = [[count * divergence for divergence in _divergences(*kind)] for kind, count in steps.items()]
    return [fsum(divergences) for _, *divergences in zip(ORDERS, *by_kind, strict=True)]


@lru_cache(maxsize=256)
def _divergences(noise: float, rate: float) -> tuple[float, ...]:
    """Return one step's divergence for each order.

    A is integrated by the trapezoidal rule. The integrand is analytic, so at this width the rule's error is below that of rounding.
    """
    if rate == 1:
        return tuple(order / (2 * noise**2) for order in ORDERS)
    width = min(noise, noise**2) / 2
    first = -ceil(REACH * noise / width)

    def end(order: float) -> int:
        return ceil((order + REACH * noise) / width) + 1

    points = [place * width for place in range(first, end(ORDERS[-1]))]
    densities = [log(width / (noise * sqrt(2 * pi))) - z * z / (2 * noise**2) for z in points]
    ratios = [_log_sum([log1p(-rate), log(rate) + (2 * z - 1) / (2 * noise**2)]) for z in points]
    return tuple(
        max(0.0, _log_sum([densities[i] + order * ratios[i] for i in range(end(order) - first)])) / (order - 1)
        for order in ORDERS
    )


def _log_sum(logs: list[float]) -> float:
    """Return the logarithm of a sum, from the logarithms of its terms."""
    most = max(logs)
    return most + log(fsum(exp(term - most) for term in logs))
