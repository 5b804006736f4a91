"""Compute how much rounds reveal about one client, as epsilon at a delta, with Google's dp-accounting, which is loaded on first use.

Neighbouring data sets differ by all examples of one client. Each round adds Gaussian noise to a sum over clients that were drawn
independently with the same probability. Two methods bound epsilon from above, and the lower bound counts: Renyi differential privacy
(Mironov 2017) and privacy loss distributions (Doroshenko et al. 2022).
"""

from collections import Counter
from collections.abc import Callable, Iterable
from functools import lru_cache
from math import ceil, sqrt
from typing import Any, Final

from edgetrain.contracts import PrivacySettings, RunShare
from edgetrain.errors import ExtraMissing
from edgetrain.support.installation import extra_command

#: Integer orders. Fractional orders cost more time than they gain, because the other method is tighter there anyway.
ORDERS: Final = (*range(2, 64), 80, 96, 128, 192, 256, 512, 1024)
#: Discretisation of the privacy loss. A finer one changes epsilon in the third decimal at most, and takes ten times as long.
LOSS_STEP: Final = 1e-3
#: A larger epsilon protects nobody, so it is not computed more precisely.
MEANINGLESS: Final = 100.0
#: Bounds of the search for a noise multiplier, and its relative precision.
LEAST_NOISE, MOST_NOISE = 0.3, 1000.0
PRECISION: Final = 1.005
#: If the tighter method could need this factor less noise, the search continues below.
CLOSER: Final = 1.25

#: Rounds of one kind: noise multiplier, sampling probability, number of rounds.
Counted = tuple[float, float, int]


def epsilon_of(shares: Iterable[RunShare], delta: float) -> float:
    """Return the epsilon of all these rounds together.

    Raises:
        ExtraMissing: dp-accounting is not installed.
    """
    rounds: Counter[tuple[float, float]] = Counter()
    for share in shares:
        rounds[share.noise_multiplier, share.sampling_probability] += share.rounds
    return _lower_bound(tuple((*kind, count) for kind, count in sorted(rounds.items())), delta)


def noise_of(settings: PrivacySettings, sampling_probability: float, rounds: int) -> float:
    """Return the noise multiplier of a run: the given one, or the one that reaches the given epsilon after this many rounds.

    Raises:
        ExtraMissing: dp-accounting is not installed.
        ValueError: no noise multiplier reaches it.
    """
    if settings.epsilon is None:
        return settings.noise_multiplier or MOST_NOISE
    if settings.where == "client":
        return 2 * noise_for(settings.epsilon, settings.delta, 1.0, rounds)
    return noise_for(settings.epsilon, settings.delta, sampling_probability, rounds)


def share_of(
    run_id: str, settings: PrivacySettings, noise: float, sampling_probability: float, rounds: int
) -> RunShare:
    """Return the mechanism that a number of rounds of a run is accounted as.

    If clients add the noise, an observer of their updates knows who was drawn, and can distinguish two opposite updates, at a distance
    of twice the clip norm.
    """
    if settings.where == "client":
        return RunShare(run_id=run_id, rounds=rounds, noise_multiplier=noise / 2, sampling_probability=1.0)
    return RunShare(run_id=run_id, rounds=rounds, noise_multiplier=noise, sampling_probability=sampling_probability)


def noise_for(epsilon: float, delta: float, sampling_probability: float, rounds: int) -> float:
    """Return the smallest noise multiplier with which this many rounds stay within `epsilon`.

    Raises:
        ExtraMissing: dp-accounting is not installed.
        ValueError: even the largest noise does not suffice.
    """

    def by_orders(noise: float) -> bool:
        return _by_orders(((noise, sampling_probability, rounds),), delta) <= epsilon

    def by_both(noise: float) -> bool:
        return _lower_bound(((noise, sampling_probability, rounds),), delta) <= epsilon

    if not by_orders(MOST_NOISE):
        raise ValueError(
            f"epsilon is {epsilon:g}: {rounds} rounds cannot reach it, even with noise of {MOST_NOISE:g} times the clip norm"
        )
    high = _least(by_orders, LEAST_NOISE, MOST_NOISE)
    low = max(LEAST_NOISE, high / CLOSER)
    while low > LEAST_NOISE and by_both(low):
        low, high = max(LEAST_NOISE, low / CLOSER), low
    return ceil(_least(by_both, low, high) * 1e4) / 1e4


def _least(is_enough: Callable[[float], bool], low: float, high: float) -> float:
    """Return a noise multiplier that suffices, as `high` does, and is close to the smallest one."""
    while high / low > PRECISION:
        middle = sqrt(low * high)
        low, high = (low, middle) if is_enough(middle) else (middle, high)
    return high


@lru_cache(maxsize=256)
def _lower_bound(rounds: tuple[Counted, ...], delta: float) -> float:
    if not rounds:
        return 0.0
    by_orders = _by_orders(rounds, delta)
    if by_orders > MEANINGLESS:
        return by_orders
    by_losses = _library().pld.PLDAccountant(value_discretization_interval=LOSS_STEP)
    return min(by_orders, _epsilon(by_losses, rounds, delta))


@lru_cache(maxsize=256)
def _by_orders(rounds: tuple[Counted, ...], delta: float) -> float:
    return _epsilon(_library().rdp.RdpAccountant(ORDERS), rounds, delta)


def _epsilon(accountant: Any, rounds: Iterable[Counted], delta: float) -> float:
    library = _library()
    for noise, probability, count in rounds:
        accountant.compose(library.PoissonSampledDpEvent(probability, library.GaussianDpEvent(noise)), count)
    return float(accountant.get_epsilon(delta))


def _library() -> Any:
    try:
        import dp_accounting
    except ImportError as error:
        raise ExtraMissing(
            f"computing the privacy loss needs {error.name}, which is not installed: {extra_command('privacy')}"
        ) from error
    return dp_accounting
