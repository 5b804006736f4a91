"""Compare epsilon with published values."""

import itertools
import secrets

import dp_accounting
import numpy as np
import pytest
from scipy.stats import binom, norm

from edgetrain.contracts import PrivacySettings, RoundPrivacy, RunShare, Uses
from edgetrain.contracts.records import COUNT_SENSITIVITY
from edgetrain.federated.privacy.accounting import calibrate_noise, compute_epsilon, compute_privacy_loss, plan_share
from edgetrain.federated.privacy.clipping import adapt_clip_norm, compute_sum_noise
from edgetrain.federated.privacy.gaussian import calibrate_gaussian_noise, compute_gaussian_epsilon
from edgetrain.federated.privacy.noisy_means import compute_noisy_means
from edgetrain.server.validation.inputs import parse_input


def share(noise, probability, rounds):
    return RunShare(
        run_id="r", rounds=rounds, noise_multiplier=noise, sampling_probability=probability, clients="unknown"
    )


@pytest.mark.parametrize(
    ("noise", "probability", "rounds", "delta", "published"),
    [
        # Abadi et al. 2016, "Deep Learning with Differential Privacy", section 3.2
        (4.0, 0.01, 10_000, 1e-5, 1.26),
        # TensorFlow Privacy's tutorial on MNIST: 60,000 examples in batches of 256, for 60 epochs
        (1.12, 256 / 60_000, 14_062, 1e-5, 2.92),
    ],
)
def test_published_bounds_are_met_by_closer_ones(noise, probability, rounds, delta, published):
    """The published values used only Renyi's orders, with earlier conversions."""
    assert 0.7 * published < compute_epsilon(Uses(runs=[share(noise, probability, rounds)]), delta) <= published


def test_published_exact_values():
    """One is without sampling, for which there is a closed form,
    and one is with it (from the tests of Google's library).
    """
    assert compute_epsilon(Uses(runs=[share(3**0.5, 1.0, 3)]), 0.126936) == pytest.approx(1, abs=2e-3)
    assert compute_epsilon(Uses(runs=[share(0.5, 0.2, 3)]), 0.15594) == pytest.approx(1, abs=2e-3)


def test_runs_add_up_and_nothing_is_nothing():
    one = share(2.0, 0.1, 5)
    both = share(2.0, 0.1, 10)
    assert (
        compute_epsilon(Uses(runs=[one, one]), 1e-5)
        == compute_epsilon(Uses(runs=[both]), 1e-5)
        > compute_epsilon(Uses(runs=[one]), 1e-5)
    )
    assert compute_epsilon(Uses(runs=[]), 1e-5) == 0


def test_the_noise_for_an_epsilon_is_the_least_that_does():
    noise = calibrate_noise(4.0, 1e-5, 0.1, 10)
    assert 3.95 < compute_epsilon(Uses(runs=[share(noise, 0.1, 10)]), 1e-5) <= 4.0


def test_an_epsilon_that_cannot_be_had():
    with pytest.raises(ValueError, match="1000 rounds cannot reach it, even with noise of 1000"):
        calibrate_noise(1e-4, 1e-5, 1.0, 1000)


def planned(clients, measured=0, **given):
    return plan_share("run", parse_input({"task": "any", **given}), clients, measured)


@pytest.mark.parametrize(("noise", "probability", "rounds"), [(1.1467, 0.1, 50), (1.557, 0.5, 20), (0.6, 0.02, 400)])
def test_the_second_epsilon_is_that_of_a_binomial_number_of_gaussian_rounds(noise, probability, rounds):
    """SciPy computes its delta directly (Balle and Wang 2018, theorem 8)."""
    loss = compute_privacy_loss(Uses(runs=[share(noise, probability, rounds)]), 1e-5)
    drawn = np.arange(1, rounds + 1)
    shift = np.sqrt(drawn) / noise
    epsilon = loss.cohort_epsilon
    deltas = norm.cdf(shift / 2 - epsilon / shift) - np.exp(epsilon + norm.logcdf(-shift / 2 - epsilon / shift))
    assert 0.9e-5 < binom.pmf(drawn, rounds, probability) @ deltas <= 1e-5
    assert loss.cohort_epsilon > 1.4 * loss.epsilon


@pytest.mark.parametrize("noise", [0.3, 1.0, 7.0, 300.0])
def test_gaussian_noise_without_sampling_has_same_classes_dp_accounting(noise):
    epsilon = compute_gaussian_epsilon(noise**-2, 1e-5)
    assert epsilon == pytest.approx(dp_accounting.get_epsilon_gaussian(noise, 1e-5), rel=1e-6)
    assert calibrate_gaussian_noise(epsilon, 1e-5) == pytest.approx(noise, rel=1e-6)


def test_a_device_is_charged_for_its_most_rounds_and_not_for_all():
    given = {"rounds": 50, "cohort": {"device": 100}}
    capped = planned(10, **given, privacy={"noise_multiplier": 2, "device_rounds": 4})
    assert compute_epsilon(Uses(runs=[capped]), 1e-5) == pytest.approx(dp_accounting.get_epsilon_gaussian(1, 1e-5))
    few, every = (planned(10, **given, privacy={"epsilon": 8, **cap}) for cap in ({"device_rounds": 2}, {}))
    assert every.noise_multiplier / few.noise_multiplier == pytest.approx(5, rel=0.01)


def test_imported_clients_and_devices_both_stay_within_epsilon():
    given = {"rounds": 50, "cohort": {"lambda": 50, "device": 5}, "privacy": {"epsilon": 8, "device_rounds": 1}}
    assert planned(100, **given).noise_multiplier == pytest.approx(calibrate_noise(8, 1e-5, 0.5, 50), rel=0.01)


def test_a_metric_with_noise_is_part_of_the_given_epsilon():
    given = {"rounds": 20, "clients_per_round": 50, "privacy": {"epsilon": 8}}
    without = planned(100, **given)
    measured = planned(100, 100, **given)
    assert without.noise_multiplier < measured.noise_multiplier < 1.1 * without.noise_multiplier
    events = [
        dp_accounting.GaussianDpEvent(measured.metric_noise),
        *[dp_accounting.PoissonSampledDpEvent(0.5, dp_accounting.GaussianDpEvent(measured.noise_multiplier))] * 20,
    ]
    accountant = dp_accounting.pld.PLDAccountant(value_discretization_interval=0.005)
    assert 7.9 < accountant.compose(dp_accounting.ComposedDpEvent(events)).get_epsilon(1e-5) <= 8.01
    assert planned(100, 5, **given) == without, "with five clients the noise would be all that it shows"


@pytest.mark.parametrize("clients", [10, 50, 1000])
def test_the_noise_of_sum_and_count_together_hides_an_update_against_zeros(clients):
    """Zeros are below the clip norm, so they change the count by a whole client."""
    settings = PrivacySettings(noise_multiplier=1.5)
    privacy = RoundPrivacy(
        clip_norm=1,
        noise_multiplier=1.5,
        where="server",
        sampling_probability=1,
        expected_clients=clients,
        epsilon=1,
        delta=1e-5,
        seed_sha256="0" * 64,
    )

    def log_norm(unclipped, seed):
        return np.log(adapt_clip_norm(settings, privacy, unclipped, clients, seed.to_bytes(32), COUNT_SENSITIVITY))

    of_count = np.std([log_norm(5, seed) for seed in range(300)]) / abs(log_norm(6, 0) - log_norm(5, 0))
    assert (compute_sum_noise(settings, privacy, COUNT_SENSITIVITY) ** -2 + of_count**-2) ** -0.5 == pytest.approx(
        1.5, rel=0.04
    )


def test_a_mean_with_noise_has_the_noise_of_its_multiplier(monkeypatch):
    seeds = itertools.count()
    monkeypatch.setattr(secrets, "token_bytes", lambda size: next(seeds).to_bytes(size))
    values = np.array([0.0, 1e9] * 200 + [np.nan] * 100).reshape(-1, 1, 1)  # 1e9 counts as 1, NaN not at all
    means = [compute_noisy_means(values, 4.0)[0, 0] for _ in range(300)]
    assert np.mean(means) == pytest.approx(0.5, abs=0.002)
    assert np.std(means) == pytest.approx(4 * 2**0.5 / 400 / 2, rel=0.12)
