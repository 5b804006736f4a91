"""Clipping of updates in private rounds: an update is scaled down to a norm, which may adapt to the clients.

Clipping bounds what one client adds to the sum, so that noise can hide it. Clients call `clip` through
`private_sums.py`, and AggregateTile calls `count_unclipped`. `server/rounds/private_round.py` calls `compute_sum_noise`
and `adapt_clip_norm`. `settings` are the run's, and `privacy` has the values that were fixed for one round. A *noise
multiplier* is the noise's standard deviation divided by the sensitivity, which is the most that one client can change.

The adaptive norm follows Andrew, Thakkar, McMahan, Ramaswamy: "Differentially Private Learning with Adaptive Clipping"
(NeurIPS 2021), algorithm 1 with its settings. The norm C moves towards the median of the updates' norms.
With b of n clients below C, m expected clients, and the standard deviation t of the count's noise:

    C <- C exp(-0.2 (s - 0.5)),   s = 0.5 + (b - n / 2 + N(0, t^2)) / m

The count is a Gaussian mechanism, which shares the round's noise multiplier z: the sum gets (z^-2 - t^-2)^(-1/2).

- Neighbouring relation: one client's update is replaced by zeros, as in `private_sums`.
- Sensitivity: 1, because zeros are below any norm. Theorem 1 has 1/2, for an absent client.
  A run's record has the value that it uses.
- Sampling: that of the round.
- Accountant: `accounting`, for which count and sum together are one mechanism with the noise multiplier z.
- Test: `test_the_noise_of_sum_and_count_together_hides_an_update_against_zeros`.
"""

from collections.abc import Collection, Iterable, Mapping
from decimal import Context, Decimal
from math import isfinite, sqrt
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.contracts import ADAPTIVE, Cohort, PrivacySettings, RoundPrivacy, RunInput
from edgetrain.federated.bounds import compute_norm
from edgetrain.federated.privacy.noise import discrete_gaussian

#: The share of updates that should be below the norm, and the norm's learning rate.
TARGET_QUANTILE = 0.5
LEARNING_RATE = 0.2
#: Bounds of the norm, whatever the noise.
MIN_CLIP_NORM = 1e-4
MAX_CLIP_NORM = 1e4
#: An update that is too long is scaled to this fraction of the norm, so that rounding does not take it above the norm.
CLIPPED_FRACTION: Final = 1 - 2.0**-20
#: An update below this smaller fraction cannot have been scaled. So the server counts unclipped updates by their norms.
UNCLIPPED_FRACTION: Final = 1 - 2.0**-16
#: The count's noise is an integer, so the count is kept in units of 1 / COUNT_STEPS clients to make that fine enough.
COUNT_STEPS: Final = 2**20
#: Decimal arithmetic with 50 digits, for an exponential function that is the same on every machine.
EXACT: Final = Context(prec=50)


def clip(delta: Mapping[str, Float32], order: Iterable[str], norm: float) -> dict[str, Float32]:
    """Return the update `delta`, scaled down so that its Euclidean norm is at most `norm`.

    `order` names the tensors in the model's order, in which the aggregator also adds up the norm. An update within the
    norm is returned unchanged. So is one with NaN or infinity, which is refused later.
    """
    length = compute_norm(delta[name] for name in order)
    if length <= norm or not isfinite(length):  # non-finite updates are refused, not repaired
        return dict(delta)
    scale = CLIPPED_FRACTION * norm / length
    return {
        name: np.multiply(part, scale, dtype=np.float64, out=np.empty(part.shape, np.float32))
        for name, part in delta.items()
    }


def count_unclipped(run_input: RunInput, cohort: Cohort, norms: Collection[float]) -> int | None:
    """Return how many of the updates' `norms` are below the round's clip norm; None unless that is adaptive."""
    if cohort.privacy is None or run_input.privacy is None or run_input.privacy.clip_norm != ADAPTIVE:
        return None
    return sum(norm < UNCLIPPED_FRACTION * cohort.privacy.clip_norm for norm in norms)


def compute_sum_noise(settings: PrivacySettings, privacy: RoundPrivacy, sensitivity: float) -> float:
    """Return the noise multiplier for the sum of the updates.

    With an adaptive clip norm it is larger than the round's, because the count uses a part of the privacy budget.
    `sensitivity` is that of the count.
    """
    noise = privacy.noise_multiplier
    if settings.clip_norm != ADAPTIVE:
        return noise
    count_noise = _choose_count_noise(privacy, sensitivity) / sensitivity
    return 1 / sqrt(1 / (noise * noise) - 1 / (count_noise * count_noise))


def adapt_clip_norm(
    settings: PrivacySettings,
    privacy: RoundPrivacy,
    unclipped: int,
    clients: int,
    seed: bytes,
    sensitivity: float,
) -> float:
    """Return the clip norm of the next round. One that is not adaptive is returned unchanged.

    `unclipped` and `clients` are the b and n of the formula above: of the round's accepted updates, those below its
    norm, and all. The count has this `sensitivity`, and its noise is drawn from the secret `seed`.
    """
    if settings.clip_norm != ADAPTIVE:
        return privacy.clip_norm
    # This is 2 (b - n / 2), which is whole: each client adds 1 or -1. So the noise is doubled, too, and `share` halves
    # both again.
    steps = (2 * unclipped - clients) * COUNT_STEPS
    steps += int(discrete_gaussian(seed, 0, 1, 2 * _choose_count_noise(privacy, sensitivity) * COUNT_STEPS)[0])
    share = TARGET_QUANTILE + steps / (2 * COUNT_STEPS * privacy.expected_clients)
    # Decimals are rounded identically on every machine; math.exp is not.
    norm = privacy.clip_norm * float(EXACT.exp(Decimal(-LEARNING_RATE * (share - TARGET_QUANTILE))))
    return min(max(norm, MIN_CLIP_NORM), MAX_CLIP_NORM)


def _choose_count_noise(privacy: RoundPrivacy, sensitivity: float) -> float:
    """Return t, the deviation of the count's noise: the paper's twentieth of the expected clients, or more.

    The count's noise multiplier, t / `sensitivity`, is at least twice the round's z. The sum needs it above z.
    """
    return max(privacy.expected_clients / 20, privacy.noise_multiplier * 2 * sensitivity)
