"""The Gaussian mechanism of a private round (DP-FedAvg; McMahan et al. 2018), with discrete noise on fixed-point sums.

Each client clips its update with `privatize_update`, which `edgetrain.models.runtime.updates` calls. One of three
parties then adds the noise:

- The aggregator gets a `Noise` from `edgetrain.server.rounds.private_round`. That is one more *partial sum*, like the
  sum of a tile's updates, and `edgetrain.federated.next_model` adds it to the others.
- With secure aggregation, the mask keeper adds the same noise (`edgetrain.federated.masking.keeper`).
- With `where="client"` in the run's privacy settings, each client adds its own in `privatize_update`.

In the guarantee below, f is the number of fraction bits of the fixed-point format, and d the number of parameters.

- Neighbouring relation: one client's update is replaced by zeros.
  If clients add the noise, it is replaced by any other update.
- Sensitivity: clip_norm 2^f + sqrt(d) / 2 in L2, because sums are integers in units of 2^-f (docs/adr/0003),
  and rounding adds at most half a unit to each of d elements. Twice that if clients add the noise.
- Sampling: Poisson and secret for imported clients. None is counted for sites and devices, or if clients add the noise.
- Accountant: `accounting`; in an owner's own ledger, `gaussian`.
- Test: `test_a_round_is_the_clipped_sum_with_noise_by_the_expected_number`,
  `test_published_bounds_are_met_by_closer_ones`.
"""

import hmac
from collections.abc import Collection, Mapping, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.contracts import ClientPrivacy, NumberFormat, TensorSpec
from edgetrain.federated.privacy.clipping import clip
from edgetrain.federated.privacy.noise import discrete_gaussian
from edgetrain.federated.privacy.norm_limits import compute_noise_deviation
from edgetrain.federated.sums.large_numbers import locate_wanted_tensors

#: Numbers that get their noise at once.
NOISE_CHUNK: Final = 1 << 20


def derive_seed(secret: bytes, purpose: str, round_number: int) -> bytes:
    """Derive from a run's secret the seed for one purpose, such as "sum" or "clients", in one round.

    A step that is retried gets the same seed, and so the same noise. One seed reveals nothing about the others.
    """
    return hmac.digest(secret, f"{purpose}/{round_number}".encode(), "sha256")


class Noise:
    """A partial sum of noise, drawn while it is read, or of zeros if `sigma` is 0.

    It reads like a file of `size` bytes with one little-endian int64 for each parameter, in the order of the tensors in
    `specs`. A number depends only on the seed and its position, so the pieces in which it is read do not matter.

    `sigma` is the standard deviation in fixed-point steps. The tensors in `kept`, normalisation statistics that clients
    keep to themselves, get no noise.
    """

    def __init__(self, seed: bytes, sigma: float, specs: Sequence[TensorSpec], kept: Collection[str]) -> None:
        self._seed = seed
        self._sigma = sigma
        self._specs = specs
        self._kept = kept
        self.size = 8 * sum(spec.size for spec in specs)

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer` with the bytes from `offset` on. The offset and the buffer's length are multiples of 8."""
        first = offset // 8
        count = len(buffer) // 8
        noise = discrete_gaussian(self._seed, first, count, self._sigma) if self._sigma else np.zeros(count, np.int64)
        # `part` is the slice of `noise` that belongs to one of the kept tensors.
        for part, _ in locate_wanted_tensors(self._specs, self._kept, first, first + count):
            noise[part] = 0
        buffer[:] = noise.astype("<i8", copy=False).data.cast("B")


def privatize_update(
    delta: Mapping[str, Float32],
    specs: Sequence[TensorSpec],
    kept: Collection[str],
    privacy: ClientPrivacy,
    number_format: NumberFormat,
    seed: bytes,
) -> dict[str, Float32]:
    """Return the update as it leaves its client: clipped, and with noise if clients add the noise.

    Args:
        delta: the change of each weight. It is not modified.
        specs: the model's tensors, in order.
        kept: the normalisation statistics that the client keeps to itself, which get no noise.
        privacy: the clip norm, and the client's noise multiplier, if any.
        number_format: the round's fixed-point format, in whose steps the discrete noise is drawn.
        seed: the secret from which the noise is drawn.
    """
    clipped = clip(delta, [spec.name for spec in specs], privacy.clip_norm)
    if privacy.noise_multiplier is None:
        return clipped
    step = 2.0**-number_format.fraction_bits
    bound = np.float32(number_format.max_abs_delta)
    sigma = compute_noise_deviation(
        privacy.clip_norm, privacy.noise_multiplier, number_format, sum(spec.size for spec in specs)
    )
    # `first` is the position of a tensor's first number among all parameters, so no two tensors get the same noise.
    first = 0
    for spec in specs:
        if spec.name not in kept:
            values = clipped[spec.name].reshape(-1)
            # An update that needed no clipping still shares the caller's arrays.
            noisy = values.copy() if clipped[spec.name] is delta[spec.name] else values
            for start in range(0, spec.size, NOISE_CHUNK):
                stop = min(start + NOISE_CHUNK, spec.size)
                noise = discrete_gaussian(seed, first + start, stop - start, sigma)
                # The values are rounded to whole steps, because the noise is whole steps too.
                sums = np.rint(values[start:stop].astype(np.float64) / step) + noise
                # The aggregator refuses values beyond `max_abs_delta`. Clipping after the noise costs no privacy.
                noisy[start:stop] = (sums * step).astype(np.float32).clip(-bound, bound)
            clipped[spec.name] = noisy.reshape(spec.shape)
        first += spec.size
    return clipped
