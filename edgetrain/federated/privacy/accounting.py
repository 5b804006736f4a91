"""Account for client-level differential privacy with Google's dp-accounting, which is loaded on first use.

A round is the Poisson-subsampled Gaussian mechanism (`private_sums`).
Renyi differential privacy (RDP; Mironov 2017) and the privacy loss distribution (PLD; Doroshenko et al.
2022) each give an upper bound on epsilon, and the smaller one is reported.

An observer who knows the cohorts gains nothing from the sampling:
a round is then the Gaussian mechanism with the sampling probability, and otherwise reveals nothing.
That is the *cohort epsilon*. Devices are not sampled, and are accounted exactly (`gaussian`).
A federation's epsilon is the larger of that of its imported clients and that of its devices.

The *uses* of a task's data are what is charged to its privacy budget: each run's *share* (its rounds and noisy
metrics), and each noisy release of the task's column statistics (means and deviations).

*Imported clients* are those whose data are in the deployment, and from which each round draws its *cohort*. The *noise
multiplier* is the noise's standard deviation divided by the clip norm. Gaussian mechanisms without sampling compose
exactly, by adding 1 / multiplier^2 for each; `compute_gaussian_epsilon` takes that sum.
"""

from collections import Counter
from collections.abc import Iterable
from functools import lru_cache
from math import ceil
from typing import Any, Final, Literal

from edgetrain.common.installation import install_command
from edgetrain.contracts import PrivacyLoss, RunInput, RunShare, Uses
from edgetrain.errors import ExtraMissing
from edgetrain.federated.privacy.gaussian import (
    MAX_USEFUL_EPSILON,
    bisect_noise,
    calibrate_gaussian_noise,
    compute_gaussian_epsilon,
)

#: Integer orders. Fractional orders cost more time than they gain, because the PLD is tighter there anyway.
RDP_ORDERS: Final = (*range(2, 64), 80, 96, 128, 192, 256, 512, 1024)
#: Discretisation of the privacy loss. A finer one changes epsilon in the third decimal at most,
#: and takes ten times as long.
PLD_STEP: Final = 1e-3
#: Bounds of the search for a noise multiplier, and its relative precision.
MIN_NOISE = 0.3
MAX_NOISE = 1000.0
PRECISION: Final = 1.005
#: The PLD's search starts at RDP's noise multiplier, and widens downwards by this factor.
SEARCH_FACTOR: Final = 1.25
#: A metric gets at least the noise that would, as the only release, cost this fraction of the run's epsilon. That
#: leaves nearly all of the budget to the rounds.
METRIC_SHARE: Final = 0.25
#: Bounds of the standard deviation of a metric's noise, as a fraction of its range.
#: A metric that needs more is left out.
MIN_METRIC_DEVIATION = 0.005
MAX_METRIC_DEVIATION = 0.15

#: Rounds of one kind: noise multiplier, sampling probability, number of rounds.
GaussianRounds = tuple[float, float, int]


def compute_epsilon(uses: Uses, delta: float) -> float:
    """Return the epsilon of all `uses` together, against an observer who does not know the cohorts.

    Raises:
        ExtraMissing: dp-accounting is not installed.
    """
    return max(_compute_sampled_epsilon(_count_sampled_rounds(uses), delta), _compute_device_epsilon(uses, delta))


def compute_privacy_loss(uses: Uses, delta: float) -> PrivacyLoss:
    """Return the epsilon of all `uses`, and the larger one against an observer who knows the cohorts.

    Raises:
        ExtraMissing: dp-accounting is not installed.
    """
    epsilon = compute_epsilon(uses, delta)
    return PrivacyLoss(
        epsilon=epsilon,
        cohort_epsilon=max(epsilon, _compute_cohort_epsilon(_count_sampled_rounds(uses), delta)),
        delta=delta,
    )


def plan_share(run_id: str, run_input: RunInput, clients: int, measured: int = 0) -> RunShare:
    """Return what all rounds of a run will charge to the budget, with its own noise or one calibrated to its epsilon.

    If clients add the noise, its multiplier counts half: the sensitivity is then twice the clip norm, because any
    update may be replaced by its opposite, and sampling does not help.

    Args:
        run_id: the run's id.
        run_input: its input, which must have `privacy`.
        clients: the number of imported clients that it draws from.
        measured: the number of clients from whose test sets a metric with noise is wanted.

    Raises:
        ExtraMissing: dp-accounting is not installed.
        ValueError: no noise multiplier reaches the epsilon.
    """
    settings = run_input.privacy
    # The number of imported clients in a round, which Lambda functions train.
    functions = run_input.functions
    assert settings is not None, "the run is private"  # noqa: S101
    by_clients = settings.where == "client"
    charged: Literal["imported", "devices", "both"]
    if run_input.sites or not run_input.devices:
        charged = "imported"  # like imported clients that are always drawn, sites are charged for every round
    elif functions:
        charged = "both"
    else:
        charged = "devices"
    share = RunShare(
        run_id=run_id,
        rounds=run_input.rounds,
        # If the run gives an epsilon instead of a multiplier, `MAX_NOISE` is a placeholder until the calibration below.
        noise_multiplier=(settings.noise_multiplier or MAX_NOISE) / (2 if by_clients else 1),
        sampling_probability=1.0 if by_clients or not functions else functions / clients,
        clients=charged,
        device_rounds=settings.device_rounds,
    )
    if measured:
        epsilon = settings.epsilon or compute_epsilon(Uses(runs=(share,)), settings.delta)
        # The noise is on a sum over `measured` clients, so the mean's deviation is the noise divided by that number.
        noise = max(calibrate_gaussian_noise(METRIC_SHARE * epsilon, settings.delta), MIN_METRIC_DEVIATION * measured)
        if noise <= MAX_METRIC_DEVIATION * measured:
            share = share.model_copy(update={"metric_noise": ceil(noise * 1e4) / 1e4, "measurements": 1})
    return share if settings.epsilon is None else _calibrate_share(share, settings.epsilon, settings.delta)


def get_noise_multiplier(run_input: RunInput, share: RunShare) -> float:
    """Return the noise multiplier that a run really applies. Its `share` has half of it if clients add the noise."""
    by_clients = run_input.privacy is not None and run_input.privacy.where == "client"
    return share.noise_multiplier * (2 if by_clients else 1)


def calibrate_noise(epsilon: float, delta: float, sampling_probability: float, rounds: int) -> float:
    """Return the smallest noise multiplier with which this many rounds stay within `epsilon`.

    Raises:
        ExtraMissing: dp-accounting is not installed.
        ValueError: even the largest noise does not suffice.
    """
    share = RunShare(
        run_id="any", rounds=rounds, noise_multiplier=1, sampling_probability=sampling_probability, clients="imported"
    )
    return _calibrate_share(share, epsilon, delta).noise_multiplier


def _calibrate_share(share: RunShare, epsilon: float, delta: float) -> RunShare:
    """Return a run's `share` with the smallest noise multiplier that keeps it within `epsilon`.

    RDP is quick but loose, so it finds an upper end, below which the slower PLD searches.

    Raises:
        ValueError: even the largest noise does not suffice.
    """

    def with_noise(noise: float) -> Uses:
        return Uses(runs=(share.model_copy(update={"noise_multiplier": noise}),))

    def suffices_by_rdp(noise: float) -> bool:
        uses = with_noise(noise)
        return (
            max(_compute_rdp_epsilon(_count_sampled_rounds(uses), delta), _compute_device_epsilon(uses, delta))
            <= epsilon
        )

    def suffices(noise: float) -> bool:
        return compute_epsilon(with_noise(noise), delta) <= epsilon

    if not suffices_by_rdp(MAX_NOISE):
        raise ValueError(
            f"epsilon is {epsilon:g}: {share.rounds} rounds cannot reach it, "
            f"even with noise of {MAX_NOISE:g} times the clip norm"
        )
    high = bisect_noise(suffices_by_rdp, MIN_NOISE, MAX_NOISE, PRECISION)
    low = max(MIN_NOISE, high / SEARCH_FACTOR)
    while low > MIN_NOISE and suffices(low):
        high = low
        low = max(MIN_NOISE, low / SEARCH_FACTOR)
    # The multiplier is rounded up to four decimals, which can only lower the epsilon.
    return with_noise(ceil(bisect_noise(suffices, low, high, PRECISION) * 1e4) / 1e4).runs[0]


def _count_sampled_rounds(uses: Uses) -> tuple[GaussianRounds, ...]:
    """Return the Gaussian mechanisms that apply to an imported client: rounds, column statistics and metrics.

    Each entry is a noise multiplier, a sampling probability, and how often that mechanism is applied.
    """
    counts = Counter((share.noise_multiplier, 1.0) for share in uses.statistics)
    for share in uses.runs:
        if share.clients != "devices":
            counts[share.noise_multiplier, share.sampling_probability] += share.rounds
        if share.metric_noise is not None and share.measurements:
            counts[share.metric_noise, 1.0] += share.measurements
    return tuple((*kind, count) for kind, count in sorted(counts.items()))


def _compute_device_epsilon(uses: Uses, delta: float) -> float:
    """Return the epsilon of a device that takes part as often as the runs allow."""
    return compute_gaussian_epsilon(
        sum(share.rounds_of_a_device / share.noise_multiplier**2 for share in uses.runs), delta
    )


@lru_cache(maxsize=256)
def _compute_cohort_epsilon(rounds: tuple[GaussianRounds, ...], delta: float) -> float:
    """Return the epsilon of an imported client against an observer who knows in which rounds it was drawn."""
    # `unsampled` is an upper bound: the client is drawn in every round. `expected` counts the mean number of draws. If
    # they are equal, sampling gains nothing. Otherwise `expected` only sets the step.
    unsampled = compute_gaussian_epsilon(sum(count / noise**2 for noise, _, count in rounds), delta)
    expected = compute_gaussian_epsilon(
        sum(count * probability / noise**2 for noise, probability, count in rounds), delta
    )
    if expected == unsampled:
        return unsampled
    step = PLD_STEP * max(1.0, expected / MAX_USEFUL_EPSILON * 10)  # large losses in coarser steps, which round up
    losses = _import_dp_accounting().pld.privacy_loss_distribution
    # `nothing` is the loss of a round in which the client is not drawn. Each round is a mixture of it and `drawn`.
    total = nothing = losses.identity(step)
    for noise, probability, count in rounds:
        drawn = losses.from_gaussian_mechanism(noise, value_discretization_interval=step)
        total = total.compose(drawn.compute_mixture(nothing, probability).self_compose(count))
    return min(unsampled, float(total.get_epsilon_for_delta(delta)))


@lru_cache(maxsize=256)
def _compute_sampled_epsilon(rounds: tuple[GaussianRounds, ...], delta: float) -> float:
    """Return the smaller of the upper bounds on epsilon from RDP and from the PLD."""
    if not rounds:
        return 0.0
    rdp_epsilon = _compute_rdp_epsilon(rounds, delta)
    if rdp_epsilon > MAX_USEFUL_EPSILON:
        return rdp_epsilon
    pld_accountant = _import_dp_accounting().pld.PLDAccountant(value_discretization_interval=PLD_STEP)
    return min(rdp_epsilon, _compose(pld_accountant, rounds, delta))


@lru_cache(maxsize=256)
def _compute_rdp_epsilon(rounds: tuple[GaussianRounds, ...], delta: float) -> float:
    """Return the upper bound on epsilon from RDP, which is quick to compute."""
    return _compose(_import_dp_accounting().rdp.RdpAccountant(RDP_ORDERS), rounds, delta) if rounds else 0.0


def _compose(accountant: Any, rounds: Iterable[GaussianRounds], delta: float) -> float:
    """Compose the rounds in one of dp-accounting's accountants, and return its epsilon."""
    library = _import_dp_accounting()
    for noise, probability, count in rounds:
        accountant.compose(library.PoissonSampledDpEvent(probability, library.GaussianDpEvent(noise)), count)
    return float(accountant.get_epsilon(delta))


def _import_dp_accounting() -> Any:
    """Import and return the module `dp_accounting`, or raise `ExtraMissing` with the command that installs it."""
    try:
        import dp_accounting
    except ImportError as error:
        raise ExtraMissing(
            f"computing the privacy loss needs {error.name}, which is not installed: {install_command()}"
        ) from error
    return dp_accounting
