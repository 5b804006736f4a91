"""Change the sample rate with a polyphase filter: a sinc under a Kaiser window.

The web app has a port that gives the same numbers.
"""

from functools import lru_cache
from math import ceil, gcd
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from edgetrain import limits
from edgetrain.common.array_types import Float32, Float64

#: The filter halves amplitudes at this share of the lower Nyquist frequency,
#: and takes 80 dB from all above that frequency.
CUTOFF: Final = 0.92
ZERO_CROSSINGS: Final = 32
KAISER_BETA: Final = 8.0
#: Usual rates need at most 640 phases. Others get the nearest earlier one of so many.
MAX_PHASES: Final = 2048


def _compute_cutoff(up: int, down: int) -> float:
    return CUTOFF * min(1, up / down)


def _compute_reach(up: int, down: int) -> int:
    """Return how many input samples on each side contribute to an output sample."""
    return ceil(ZERO_CROSSINGS / _compute_cutoff(up, down))


@lru_cache(maxsize=limits.MAX_STREAM_RATES)
def design_filter(up: int, down: int) -> Float64:
    """Return the filter's weights [phases, taps] for a rate that changes by the factor `up / down`.

    An output sample lies at some fraction between two input samples, its *phase*. Each phase has a row with the weights
    of the input samples around it, the *taps*.
    """
    cutoff = _compute_cutoff(up, down)
    phases = min(up, MAX_PHASES)
    reach = _compute_reach(up, down)
    distances = np.arange(1 - reach, reach + 1) - np.arange(phases)[:, None] / phases
    taper = np.i0(KAISER_BETA * np.sqrt(1 - np.square(distances / reach))) / np.i0(KAISER_BETA)
    return np.asarray(cutoff * np.sinc(cutoff * distances) * taper)


class Resampler:
    """Resamples a sound that arrives in pieces, without shifting it. The result does not depend on their sizes."""

    def __init__(self, source_rate: int, target_rate: int) -> None:
        common = gcd(source_rate, target_rate)
        self._up = target_rate // common
        self._down = source_rate // common
        self._reach = _compute_reach(self._up, self._down)
        #: The input from the first tap of the next output sample on.
        self._held: Float64 = np.zeros(self._reach - 1)
        self._read = self._written = 0

    def feed(self, samples: Float32) -> Float32:
        """Return the output that these further samples complete."""
        up = self._up
        down = self._down
        if up == down:
            return samples
        self._held = np.concatenate([self._held, samples])
        self._read = self._read + len(samples)
        # Only the output samples whose last tap has arrived. The two minus signs round the division up.
        count = -((self._reach - self._read) * up // down) - self._written
        if count <= 0:
            return samples[:0]
        weights = design_filter(up, down)
        # Output sample k lies at the input position k * down / up. `first` is that position, rounded down, for the next
        # one, and row i of `taps` has the input samples around the position `first` + i.
        first = self._written * down // up
        taps = sliding_window_view(self._held, 2 * self._reach)
        output = np.empty(count, np.float32)
        for offset in range(min(up, count)):  # output samples that are `up` apart have the same phase
            whole, part = divmod((self._written + offset) * down, up)
            output[offset::up] = np.einsum("ij,j", taps[whole - first :: down], weights[part * len(weights) // up])
        self._written += count
        self._held = self._held[self._written * down // up - first :]
        return output

    def finish(self) -> Float32:
        """Return the rest of the output, as if silence followed."""
        return self.feed(np.zeros(0 if self._up == self._down else self._reach, np.float32))
