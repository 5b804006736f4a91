"""Change a sound's sample rate with a polyphase filter: a sinc under a Kaiser window.

`encode.py` uses it to bring files and streams to the rate of a task. The rate changes by the reduced fraction
`up / down`: from 44,100 to 16,000 Hz, that is 160 / 441. Each output sample is a weighted sum of the input samples
around it. The weights are those of a low-pass filter, which removes the frequencies that the lower of the two rates
cannot represent.

`web/src/recordings/sound_resampling.ts` gives the same numbers in a browser, so the two have to change together.
"""

from functools import lru_cache
from math import ceil, gcd
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from edgetrain import limits
from edgetrain.common.array_types import Float32, Float64

#: The filter halves amplitudes at this fraction of the Nyquist frequency, which is half of the lower rate. It
#: attenuates all above the Nyquist frequency by 80 dB.
CUTOFF: Final = 0.92
#: The sinc's zero crossings on each side that are kept. More make the filter steeper and slower.
ZERO_CROSSINGS: Final = 32
#: The window's shape. A larger value attenuates more, but makes the filter less steep.
KAISER_BETA: Final = 8.0
#: The most phases of a filter (see `design_filter`). Usual rates need at most 640. If a rate needs more than this, an
#: output sample uses the nearest earlier phase that exists.
MAX_PHASES: Final = 2048


def _compute_cutoff(up: int, down: int) -> float:
    """Return the filter's cutoff as a fraction of the input's Nyquist frequency."""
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
    # `distances` [phases, taps] is how far each tap is from the output sample, in input samples. `taper` is the Kaiser
    # window there.
    distances = np.arange(1 - reach, reach + 1) - np.arange(phases)[:, None] / phases
    taper = np.i0(KAISER_BETA * np.sqrt(1 - np.square(distances / reach))) / np.i0(KAISER_BETA)
    return np.asarray(cutoff * np.sinc(cutoff * distances) * taper)


class Resampler:
    """Resamples a sound of one channel that arrives in pieces, without shifting it in time.

    Call `feed` with each piece, and `finish` at the end. The result does not depend on the sizes of the pieces.
    """

    def __init__(self, source_rate: int, target_rate: int) -> None:
        common = gcd(source_rate, target_rate)
        self._up = target_rate // common
        self._down = source_rate // common
        self._reach = _compute_reach(self._up, self._down)
        #: The input from the first tap of the next output sample on. It begins with zeros, as if silence came first.
        self._held: Float64 = np.zeros(self._reach - 1)
        # The numbers of input and of output samples so far.
        self._read = self._written = 0

    def feed(self, samples: Float32) -> Float32:
        """Take further input samples, and return the output samples that can now be computed."""
        up = self._up
        down = self._down
        if up == down:
            return samples
        self._held = np.concatenate([self._held, samples])
        self._read = self._read + len(samples)
        # `count` is the number of new output samples whose last tap has arrived. The two minus signs round the division
        # up.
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
            # The position is `whole + part / up`. `part` selects the phase, and is scaled if the filter has fewer than
            # `up` of them.
            whole, part = divmod((self._written + offset) * down, up)
            output[offset::up] = np.einsum("ij,j", taps[whole - first :: down], weights[part * len(weights) // up])
        self._written += count
        # The input that no later output sample needs is dropped.
        self._held = self._held[self._written * down // up - first :]
        return output

    def finish(self) -> Float32:
        """Return the rest of the output, as if silence followed."""
        return self.feed(np.zeros(0 if self._up == self._down else self._reach, np.float32))
