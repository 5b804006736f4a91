"""Make copies of clips as a microphone would hear them: not in the middle of the window, and with noise."""

import zlib
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.inputs.audio.spec import RATE

#: The largest shift, as a fraction of the window. If windows overlap by half, every word is within a quarter of a
#: window from the middle of one.
MAX_SHIFT: Final = 0.25
#: The range of the noise's standard deviation, in decibels relative to the example's largest amplitude.
NOISE_DB: Final = (-45, -25)
#: The noise is between white and pink above this frequency, and white below it.
CORNER_HZ: Final = 100


def add_copies(x: Float32, copies: int) -> Float32:
    """Return examples [n, samples], each followed by this number of shifted, noisy `copies`.

    The random numbers are seeded by the example itself, so it gets the same copies in every import.
    """
    # [n, 1 + copies, samples]. The loop below writes into views of this array.
    examples = np.repeat(x[:, None], 1 + copies, 1)
    length = x.shape[1]
    frequencies = np.maximum(np.fft.rfftfreq(length, 1 / RATE), CORNER_HZ)
    for original, *others in examples:
        rng = np.random.default_rng(zlib.crc32(original.tobytes()))
        for copy in others:
            # White noise, whose amplitudes are divided by f^a: a = 0 leaves it white, and a = 0.5 makes it pink.
            noise = np.fft.irfft(np.fft.rfft(rng.normal(size=length)) / frequencies ** rng.uniform(0, 0.5), length)
            # The mean is subtracted, because a constant offset of the recording is not loudness.
            level = np.abs(original - original.mean()).max() * 10 ** (rng.uniform(*NOISE_DB) / 20)
            shift = round(length * rng.uniform(-MAX_SHIFT, MAX_SHIFT))
            # Samples that are shifted out at one end come back at the other.
            copy[:] = np.roll(original, shift) + noise * level / noise.std()
    return examples.reshape(-1, length)
