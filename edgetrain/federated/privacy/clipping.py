"""Clipping of updates in private rounds: an update is scaled down to a norm, which may adapt to the clients.

Adaptive: Andrew, Thakkar, McMahan, Ramaswamy: "Differentially Private Learning with Adaptive Clipping" (NeurIPS 2021), algorithm 1 with its
settings. The norm C moves towards the median of the updates' norms. With b of n clients below C, and m expected clients:

    C <- C exp(-0.2 (s - 0.5)),   s = 0.5 + (b - n / 2 + N(0, t^2)) / m

The count needs noise, too, and uses a part of the round's budget: with z for both, the sum gets (z^-2 - t^-2)^(-1/2). Theorem 1 has 2 t
in place of t, for a client that is absent. Here its update is zeros, which is below the norm, so that b changes by 1. Runs that an
`earlier` version began keep the paper's noise.
"""

from collections.abc import Collection, Iterable, Mapping
from decimal import Context, Decimal
from math import isfinite, sqrt
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import ADAPTIVE, Cohort, PrivacySettings, RoundPrivacy, RunInput
from edgetrain.federated.bounds import norm_of
from edgetrain.federated.privacy.noise import discrete_gaussian

Float32 = npt.NDArray[np.float32]
#: The share of updates that should be below the norm, and the norm's learning rate.
TARGET_SHARE, RATE = 0.5, 0.2
#: Bounds of the norm, whatever the noise.
LEAST_NORM, MOST_NORM = 1e-4, 1e4
#: An update that is too long is scaled to slightly less than the norm, so that rounding does not exceed it. One below both was not scaled.
SCALED: Final = 1 - 2.0**-20
SHORT: Final = 1 - 2.0**-16
#: Counts are integers in this fraction of a client, so that their noise is fine enough.
COUNT_STEPS: Final = 2**20
EXACT: Final = Context(prec=50)


def clip(delta: Mapping[str, Float32], order: Iterable[str], norm: float) -> dict[str, Float32]:
    """Return an update whose Euclidean norm, over its tensors in this order, is at most `norm`. A shorter update is returned unchanged."""
    length = norm_of(delta[name] for name in order)
    if length <= norm or not isfinite(length):  # non-finite updates are refused, not repaired
        return dict(delta)
    scale = SCALED * norm / length
    return {
        name: np.multiply(part, scale, dtype=np.float64, out=np.empty(part.shape, np.float32))
        for name, part in delta.items()
    }


def count_unclipped(run_input: RunInput, cohort: Cohort, norms: Collection[float]) -> int | None:
    """Return how many updates were below the clip norm, or None if the run does not need the number."""
    if cohort.privacy is None or run_input.privacy is None or run_input.privacy.clip_norm != ADAPTIVE:
        return None
    return sum(norm < SHORT * cohort.privacy.clip_norm for norm in norms)


def noise_of_sum(settings: PrivacySettings, privacy: RoundPrivacy, *, earlier: bool = False) -> float:
    """Return the noise multiplier that remains for the sum of the updates."""
    noise = privacy.noise_multiplier
    if settings.clip_norm != ADAPTIVE:
        return noise
    of_count = _noise_of_count(privacy, earlier=earlier) * (2 if earlier else 1)
    return 1 / sqrt(1 / (noise * noise) - 1 / (of_count * of_count))


def next_clip_norm(
    settings: PrivacySettings,
    privacy: RoundPrivacy,
    unclipped: int,
    clients: int,
    seed: bytes,
    *,
    earlier: bool = False,
) -> float:
    """Return the clip norm of the next round, from the number of this round's updates that were below its norm."""
    if settings.clip_norm != ADAPTIVE:
        return privacy.clip_norm
    steps = (2 * unclipped - clients) * COUNT_STEPS  # twice the count, in which a client has 1 or -1
    steps += int(discrete_gaussian(seed, 0, 1, 2 * _noise_of_count(privacy, earlier=earlier) * COUNT_STEPS)[0])
    share = TARGET_SHARE + steps / (2 * COUNT_STEPS * privacy.expected_clients)
    # Decimals are rounded identically on every machine; math.exp is not.
    norm = privacy.clip_norm * float(EXACT.exp(Decimal(-RATE * (share - TARGET_SHARE))))
    return min(max(norm, LEAST_NORM), MOST_NORM)


def _noise_of_count(privacy: RoundPrivacy, *, earlier: bool) -> float:
    """Return t: a twentieth of the expected clients, as in the paper, or with few clients a value that leaves three quarters to sums."""
    return max(privacy.expected_clients / 20, privacy.noise_multiplier * (1 if earlier else 2))
