"""The Gaussian mechanism for means over clients.

A private run uses it for a metric on the clients' test sets, and for the means and deviations of their tables' columns.

- Neighbouring relation: one client has data, or has none.
- Sensitivity: sqrt(groups (numbers + 1)) in L2, because a client adds a number from -1 to 1 to each sum and to each
  group's count.
- Sampling: none is counted.
- Accountant: `accounting`, as one round with the sampling probability 1.
- Test: `test_a_mean_with_noise_has_the_noise_of_its_multiplier`.

A *group* is some numbers that a client either has together or lacks, such as the moments of one column.
"""

import secrets
from math import sqrt
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float64
from edgetrain.federated.privacy.noise import discrete_gaussian

#: The integer that stands for 1 in a sum. Sums are integers because their noise is a discrete Gaussian.
STEPS: Final = 2**20


def compute_noisy_means(values: Float64, noise_multiplier: float) -> Float64:
    """Return noisy means over the clients, [groups, numbers], of `values`, [clients, groups, numbers].

    The values are clipped to the range from 0 to 1. A client whose numbers of a group are not all finite has no part in
    this group, so the number of clients in it gets noise, too. Each client adds a number from -1 to 1 to each sum and
    count. The noise is new with every call, and its seed is never stored.
    """
    _, groups, numbers = values.shape
    takes_part = np.isfinite(values).all(2, keepdims=True)
    # The values move to the range from -1 to 1, and a client without a part adds 0. `sums` is [groups, numbers + 1],
    # with the number of clients in the last column.
    centred = 2 * np.where(takes_part, values, 0.5).clip(0, 1) - 1
    sums = np.rint(np.concatenate([centred, takes_part], 2) * STEPS).astype(np.int64).sum(0)
    sigma = compute_mean_noise(noise_multiplier, groups, numbers) * STEPS
    # The 0 is the first position in the stream of noise that the seed gives.
    noisy = (sums + discrete_gaussian(secrets.token_bytes(32), 0, sums.size, sigma).reshape(sums.shape)) / STEPS
    # Each sum is divided by its noisy count, which is raised to at least 1, and moved back to the range from 0 to 1.
    return np.asarray((0.5 + noisy[:, :-1] / np.maximum(noisy[:, -1:], 1) / 2).clip(0, 1), np.float64)


def compute_mean_noise(noise_multiplier: float, groups: int, numbers: int) -> float:
    """Return the standard deviation of each sum's noise, in clients: the multiplier times the sensitivity."""
    return noise_multiplier * sqrt(groups * (numbers + 1))
