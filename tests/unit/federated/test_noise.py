"""Discrete Gaussian noise: its distribution, and the same numbers for the same seed and position."""

import hashlib
import math

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from edgetrain.federated.privacy.noise import BLOCK, discrete_gaussian

SEED = b"of a test"
COUNT = 4 * BLOCK
#: As in a run's sums: half a unit of clipping, 27 fraction bits.
WIDE = 0.5 * 2.0**27


def probabilities(sigma, furthest):
    """Return the probabilities by the definition."""
    weights = [math.exp(-(x**2) / (2 * sigma**2)) for x in range(-furthest, furthest + 1)]
    return np.array(weights) / math.fsum(weights)


@pytest.mark.parametrize("sigma", [0.4, 1.0, 3.3, 40.0])
def test_each_number_comes_as_often_as_the_definition_says(sigma):
    furthest = math.ceil(3 * sigma)
    noise = discrete_gaussian(SEED, 0, COUNT, sigma)
    expected = COUNT * probabilities(sigma, math.ceil(12 * sigma))
    middle = len(expected) // 2
    expected = expected[middle - furthest : middle + furthest + 1]
    counted = np.array([(noise == x).sum() for x in range(-furthest, furthest + 1)])
    # Pearson's statistic has a mean of about the number of values,
    # and the standard deviation is the square root of twice that.
    statistic = float(((counted - expected) ** 2 / expected).sum())
    assert statistic < len(expected) + 5 * math.sqrt(2 * len(expected))


def test_wide_noise_has_the_moments_and_the_shares_of_a_gaussian():
    noise = discrete_gaussian(SEED, 0, COUNT, WIDE) / WIDE
    error = 5 / math.sqrt(COUNT)
    assert abs(noise.mean()) < error
    assert abs((noise**2).mean() - 1) < error * math.sqrt(2)
    assert abs((noise**4).mean() - 3) < error * math.sqrt(96)
    for bound in (0.1, 0.5, 1, 2, 3):
        share = math.erf(bound / math.sqrt(2))
        assert abs((np.abs(noise) < bound).mean() - share) < error * math.sqrt(share * (1 - share))


@settings(max_examples=20, deadline=None)
@given(first=st.integers(0, 2 * BLOCK), count=st.integers(0, BLOCK + 10))
def test_a_range_has_the_same_numbers_whatever_else_is_drawn(first, count):
    whole = discrete_gaussian(SEED, 0, 4 * BLOCK, WIDE)
    assert np.array_equal(discrete_gaussian(SEED, first, count, WIDE), whole[first : first + count])


def test_seeds_and_blocks_have_noise_of_their_own():
    noise = discrete_gaussian(SEED, 0, 2 * BLOCK, WIDE)
    assert not np.array_equal(noise[:BLOCK], noise[BLOCK:])
    assert not np.array_equal(noise[:BLOCK], discrete_gaussian(b"another", 0, BLOCK, WIDE))
    assert abs(np.corrcoef(noise[:BLOCK], noise[BLOCK:])[0, 1]) < 5 / math.sqrt(BLOCK)


def test_the_bits_are_those_of_every_version_and_machine():
    """Verifying earlier runs requires the same noise."""
    noise = discrete_gaussian(b"", 5, 100_000, WIDE).astype("<i8")
    assert (
        hashlib.sha256(noise.tobytes()).hexdigest()
        == "a7ec6b809973ceb3950aba56e8c3e3a3073a80ccac4e2b73ebaf0d7c06fe661a"
    )


@pytest.mark.parametrize("sigma", [0.0, -1.0, math.nan, math.inf, 2.0**53])
def test_an_invalid_sigma_is_refused(sigma):
    with pytest.raises(ValueError, match="sigma is"):
        discrete_gaussian(SEED, 0, 1, sigma)


def test_an_invalid_range_is_refused():
    with pytest.raises(ValueError, match="expected numbers of 0 or more"):
        discrete_gaussian(SEED, -1, 1, 1.0)
