"""The batches and gradients of DP-SGD: Abadi et al., "Deep Learning with Differential Privacy" (CCS 2016), algorithm 1.

Each of a client's n examples is in a step's batch with probability q, independently.
With C the clip norm and s the noise multiplier,

    gradient = (sum of g_i / max(1, |g_i| / C) over the batch + N(0, s^2 C^2)) / (q n)

An example may bring a higher clip norm C_i of its own (`label_free.py`). Its term is then g_i C / max(|g_i|, C_i),
which is never longer.

The sum and its noise are whole numbers, because the last bits of floating-point noise can reveal what it was added to.
The batches and the keys of the noise come from the operating system, never from a run's seed, which others know.
"""

import secrets
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.contracts import ExamplePrivacy, TensorSpec
from edgetrain.models.runtime.aligned import aligned_zeros
from edgetrain.models.runtime.native.noise import SecretNoise

#: Computes the gradient of the batch's next example, writes each tensor into its view, and returns its clip norm.
ExampleGradient = Callable[[Sequence[Float64]], float]
#: The name under which a batch's labels may include each example's own clip norm.
CLIP_NORMS: Final = "//clip_norms"

#: The sum is counted in whole *units*, of which the clip norm has this many. The engine in C adds 64 examples in 32
#: bits, which is safe because their sum is at most 2^30.
UNITS: Final = 2.0**24
#: Gradients are clipped to this many units, which leaves room for the rounding of their norm,
#: and for three products in float32.
CLIPPED_UNITS: Final = UNITS - 4
#: Numbers of the gradients that are clipped together: enough to amortise the calls, while they stay in a core's cache.
CLIPPED_AT_ONCE: Final = 1 << 16
MAX_EXAMPLES_AT_ONCE: Final = 64


def secret_draws() -> np.random.Generator:
    """Return random numbers for layers such as Dropout.

    With known ones, the place of an example in its batch would show.
    """
    return np.random.default_rng(int.from_bytes(secrets.token_bytes(32)))


def poisson_batches(examples: int, sampling_rate: float, steps: int) -> Iterator[Int64]:
    """Yield the row numbers of each batch. A batch may be empty, and is a step all the same."""
    # Each example draws 64 secret bits. The 1 is subtracted, and `<=` used, so that a rate of 1 still fits uint64.
    threshold = np.uint64(int(sampling_rate * 2**64) - 1)
    for _ in range(steps):
        yield np.flatnonzero(np.frombuffer(secrets.token_bytes(8 * examples), np.uint64) <= threshold)


class NoisyGradients:
    """Computes the clipped and noisy gradients of one client's steps, for a model with these `weights`.

    `examples` is the n of the formula above. `gradient_unit` is the factor by which the training program's gradients
    exceed those for standardised labels, to which `privacy.clip_norm` refers. It is 1 unless labels are scaled. The
    result has this factor divided out.
    """

    def __init__(
        self, privacy: ExamplePrivacy, weights: Sequence[TensorSpec], examples: int, gradient_unit: float = 1.0
    ) -> None:
        #: The norm at which a gradient of the program is clipped.
        self.clip_norm = privacy.clip_norm * gradient_unit
        self._weights = weights
        #: The factor that converts the sum, in units, into the gradient. It includes the division by q n.
        self.unit = privacy.clip_norm / UNITS / (privacy.sampling_rate * examples)
        # All tensors are laid out in one vector. `_rows` has such a vector for each example that is clipped in one go,
        # and `_views` the same memory in the tensors' shapes.
        *self._ends, self._size = accumulate(tensor.size for tensor in weights)
        self._rows = np.empty((min(MAX_EXAMPLES_AT_ONCE, -(-CLIPPED_AT_ONCE // self._size)), self._size))
        self._views = [self._tensors(row) for row in self._rows]
        self._noise = SecretNoise(privacy.noise_multiplier * UNITS)
        self._total = aligned_zeros((self._size,), np.int64)

    def choose_clip_norms(self, count: int, y: Mapping[str, Array]) -> Float64:
        """Return the clip norms of `count` examples with the labels `y`: their own, where these are higher."""
        return np.asarray(np.fmax(y.get(CLIP_NORMS, 0.0), np.full(count, self.clip_norm)))

    def of(self, batch_size: int, compute: ExampleGradient, scale: float) -> list[Float32]:
        """Return `scale` times the gradient of a step, for each tensor. It is summed in NumPy.

        `scale` is the learning rate for plain SGD, and 1 for an optimiser that applies the rate itself.
        """
        total = self.noise()
        for begin in range(0, batch_size, len(self._rows)):
            count = min(len(self._rows), batch_size - begin)
            clip_norms = np.array([compute(views) for views in self._views[:count]])
            total += _clipped_sum(self._rows[:count], clip_norms)
        return [part.astype(np.float32) for part in self._tensors(total.astype(np.float64) * (scale * self.unit))]

    def noise(self, threads: int = 1) -> Int64:
        """Return the noise of a new step, to which its clipped gradients are added. The array is the same each time."""
        self._noise.fill(self._total, threads=threads)
        return self._total

    def _tensors(self, numbers: Float64) -> list[Float64]:
        parts = np.split(numbers, self._ends)
        return [part.reshape(tensor.shape) for part, tensor in zip(parts, self._weights, strict=True)]


def compute_noisy_mean(
    privacy: ExamplePrivacy,
    batches: Iterable[Int64],
    examples: int,
    compute_terms: Callable[[Int64], Float64],
    size: int,
    rows_at_once: int,
) -> Float32:
    """Return the private mean of a vector that each example has: its *terms*.

    Each batch reveals as much as a step of DP-SGD on it. An example's terms are clipped to the norm 1, whatever the
    clip norm of gradients is.

    Args:
        privacy: the sampling rate and the noise multiplier.
        batches: the row numbers of each Poisson batch.
        examples: the n by which, times the sampling rate, a sum is divided.
        compute_terms: returns the terms [rows, size] for row numbers.
        size: how many terms an example has.
        rows_at_once: for how many rows `compute_terms` is called at most.
    """
    noise = SecretNoise(privacy.noise_multiplier * UNITS)
    total = aligned_zeros((size,), np.int64)
    mean = np.zeros(size)
    steps = 0
    for rows in batches:
        noise.fill(total)
        for begin in range(0, len(rows), rows_at_once):
            total += _clipped_sum(compute_terms(rows[begin : begin + rows_at_once]), 1.0)
        mean += total / (UNITS * privacy.sampling_rate * examples)
        steps += 1
    return (mean / steps).astype(np.float32)


def _clipped_sum(gradients: Float64, clip_norm: float | Float64) -> Int64:
    """Return the sum of the clipped rows, which are overwritten. Rounding is towards zero, so it makes no row longer.

    A row that is not finite counts as zeros: an error would show that its example exists.
    """
    norms = np.sqrt(np.einsum("ij,ij->i", gradients, gradients))
    is_finite = np.isfinite(norms)
    gradients[~is_finite] = 0
    gradients *= (CLIPPED_UNITS / np.maximum(np.where(is_finite, norms, 0), clip_norm))[:, None]
    total: Int64 = gradients.astype(np.int64).sum(axis=0)
    return total
