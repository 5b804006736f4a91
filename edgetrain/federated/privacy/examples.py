"""Account for DP-SGD: the epsilon of one example, and the noise multiplier for an epsilon.

DP-SGD protects single examples: in each step, a client samples its examples, clips each one's gradient, and adds noise
to their sum. An `ExamplePrivacy` describes a kind of step by its sampling rate and its *noise multiplier*, which is the
noise's standard deviation divided by the clip norm. A *release* is such a kind with a number of steps. An *accountant*
turns releases and a delta into an epsilon. A *ledger* is the account that a site's or device's owner keeps of all runs.

The server uses this module to choose a run's noise and to state its epsilon, and sites and devices to enforce their
budgets. It needs only the standard library.

- Neighbouring relation: a client's training set with one example added or removed.
- Sensitivity: the clip norm, in L2, of a step's sum of gradients (`edgetrain.models.runtime.private_steps`).
- Sampling: Poisson, in secret, anew for each step.
- Accountant: a run's steps are fixed beforehand, so its models get the tight epsilon (`fourier_accountant`).
  A ledger also charges runs whose settings were chosen after seeing earlier results. So it adds up Renyi divergences
  (RDP), which is known to be valid in that case (Feldman, Zrnic: "Individual Privacy Accounting via a Renyi Filter",
  2021). It converts them to epsilon as in Canonne, Kamath, Steinke (2020), proposition 12.
- Test: `tests/unit/federated/test_example_accounting.py`, against both accountants of dp-accounting.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from functools import lru_cache, partial
from math import ceil, fsum, log, log1p
from typing import Final

from edgetrain.contracts import MAX_EXAMPLE_NOISE, MIN_EXAMPLE_NOISE, ExamplePrivacy
from edgetrain.federated.privacy.fourier_accountant import StepCounts, tighten_epsilon
from edgetrain.federated.privacy.gaussian import MAX_USEFUL_EPSILON, bisect_noise, compute_gaussian_epsilon
from edgetrain.federated.privacy.subsampled_gaussian import compute_log_moment

#: Kinds of steps, each with their number.
Releases = Iterable[tuple[ExamplePrivacy, int]]
#: Gets releases and delta, and returns epsilon.
Accountant = Callable[[Releases, float], float]
#: The orders at which the Renyi divergence is computed. Each gives a valid epsilon, and the lowest epsilon is taken.
RDP_ORDERS: Final = (*(1 + n / 8 for n in range(1, 40)), *range(6, 64), 80, 96, 128, 192, 256, 512, 1024)
#: Relative precision of the search for a noise multiplier.
PRECISION: Final = 1.001
#: Divergences that differ by this fraction count as equal, as those of a rate and of the same rate in float32 do.
ROUNDING: Final = 1e-6
#: A delta far below any in use, for `is_dominated`.
MIN_DELTA: Final = 1e-30
#: The search with the tight accountant goes down only to the Renyi accountant's noise divided by this factor.
MAX_GAIN: Final = 1.5


def compute_rdp_epsilon(releases: Releases, delta: float) -> float:
    """Return the Renyi accountant's epsilon of one example after these releases, which is what ledgers charge.

    `releases` are kinds of DP-SGD steps, each with its number of steps.

    Raises:
        ValueError: `delta` is not between 0 and 1, or a number of steps is negative.
    """
    if not 0 < delta < 1:
        raise ValueError(f"delta is {delta!r}: expected a number between 0 and 1")
    steps = _count_steps(releases)
    return max(0.0, float(min(_convert_to_epsilons(steps, delta)))) if steps else 0.0


def compute_tight_epsilon(releases: Releases, delta: float) -> float:
    """Return the epsilon of one example after these releases.

    It is never above `compute_rdp_epsilon`, and raises as that does.

    It is tight except at small rates or with few steps (docs/reference/privacy.md#where-the-accountants-are-loose).
    """
    releases = [*releases]
    bound = compute_rdp_epsilon(releases, delta)
    steps = _count_steps(releases)
    # An epsilon of 0 cannot be lowered, and a huge one is not worth the time.
    if not 0 < bound <= MAX_USEFUL_EPSILON:
        return bound
    # Without sampling, the steps add up to one Gaussian mechanism, whose epsilon is known exactly.
    if all(rate == 1 for _, rate in steps):
        return min(bound, compute_gaussian_epsilon(sum(count / noise**2 for (noise, _), count in steps.items()), delta))
    # The Fourier accountant gets the order that has given the Renyi bound, and integrates there.
    return tighten_epsilon(steps, delta, bound, RDP_ORDERS[_convert_to_epsilons(steps, delta).index(bound)])


def calibrate_example_noise(
    epsilon: float, delta: float, sampling_rate: float, steps: int, earlier: Releases = (), *, is_tight: bool = False
) -> float:
    """Return the smallest noise multiplier, from `MIN_EXAMPLE_NOISE` on, that keeps DP-SGD within `epsilon`.

    Args:
        epsilon: the limit for these steps and the earlier ones together.
        delta: the delta at which it holds.
        sampling_rate: the probability that a step draws an example.
        steps: the number of steps.
        earlier: the steps that were already charged.
        is_tight: whether to use the tight accountant, in place of the Renyi accountant that ledgers use.

    Raises:
        ValueError: even the largest noise does not suffice, or `delta` is not between 0 and 1.
    """
    earlier = [*earlier]

    def is_enough(accountant: Accountant, noise: float) -> bool:
        # `model_construct` skips validation. Epsilon does not depend on the clip norm.
        step = ExamplePrivacy.model_construct(clip_norm=1, noise_multiplier=noise, sampling_rate=sampling_rate)
        return accountant([*earlier, (step, steps)], delta) <= epsilon

    def bisect(accountant: Accountant, low: float, high: float) -> float:
        # The multiplier is rounded up to four decimals, which can only lower the epsilon.
        return ceil(bisect_noise(partial(is_enough, accountant), low, high, PRECISION) * 1e4) / 1e4

    if not is_enough(compute_rdp_epsilon, MAX_EXAMPLE_NOISE):
        raise ValueError(
            f"epsilon is {epsilon:g}: {steps:,} steps cannot reach it, "
            f"even with noise of {MAX_EXAMPLE_NOISE:g} times the clip norm"
        )
    noise = bisect(compute_rdp_epsilon, MIN_EXAMPLE_NOISE, MAX_EXAMPLE_NOISE)
    if not is_tight:
        return noise
    smaller = bisect(compute_tight_epsilon, max(MIN_EXAMPLE_NOISE, noise / MAX_GAIN), noise)
    # The smaller noise is checked once more. If it fails, the Renyi accountant's noise is valid in any case.
    return smaller if smaller < noise and is_enough(compute_tight_epsilon, smaller) else noise


def is_dominated(releases: Releases, allowed: Releases) -> bool:
    """Return whether these releases cost no more privacy than the `allowed` ones, whatever is charged later.

    `models/runtime/trainers/dp_sgd.py` checks with this the steps that a task's own trainer declares.

    The Renyi divergences are compared at each order that can ever be the *best* one, which gives the lowest epsilon.
    Further releases and a larger delta only lower the best order, so orders above the best one for `MIN_DELTA` are
    left out.
    """
    steps = _count_steps(releases)
    allowed_steps = _count_steps(allowed)
    # For counters, `<=` means that no kind of step occurs more often.
    if steps <= allowed_steps:
        return True
    epsilons = _convert_to_epsilons(allowed_steps, MIN_DELTA)
    counted = list(zip(_compose_rdp(steps), _compose_rdp(allowed_steps), strict=True))[
        : epsilons.index(min(epsilons)) + 1
    ]
    return all(divergence <= allowed_divergence * (1 + ROUNDING) for divergence, allowed_divergence in counted)


def _count_steps(releases: Releases) -> Counter[tuple[float, float]]:
    """Return the numbers of steps by their noise multiplier and sampling rate."""
    steps = Counter[tuple[float, float]]()
    for privacy, count in releases:
        if count < 0:
            raise ValueError(f"a release has {count} steps: expected 0 or more")
        steps[privacy.noise_multiplier, privacy.sampling_rate] += count
    return +steps  # the unary plus drops the kinds with no steps


def _convert_to_epsilons(steps: StepCounts, delta: float) -> list[float]:
    """Return the upper bound on epsilon that each of `RDP_ORDERS` gives."""
    return [
        divergence + log1p(-1 / order) - log(delta * order) / (order - 1)
        for order, divergence in zip(RDP_ORDERS, _compose_rdp(steps), strict=True)
    ]


def _compose_rdp(steps: StepCounts) -> list[float]:
    """Return the Renyi divergence of all these steps for each of `RDP_ORDERS`."""
    by_kind = [[count * divergence for divergence in _compute_rdp(*kind)] for kind, count in steps.items()]
    # `RDP_ORDERS` is in the `zip` so that there is an entry for each order even without any steps.
    return [fsum(divergences) for _, *divergences in zip(RDP_ORDERS, *by_kind, strict=True)]


@lru_cache(maxsize=256)
def _compute_rdp(noise: float, rate: float) -> tuple[float, ...]:
    """Return one step's Renyi divergence for each of `RDP_ORDERS`."""
    # The closed form for a Gaussian mechanism without sampling.
    if rate == 1:
        return tuple(order / (2 * noise**2) for order in RDP_ORDERS)
    return tuple(max(0.0, compute_log_moment(noise, rate, order).real) / (order - 1) for order in RDP_ORDERS)
