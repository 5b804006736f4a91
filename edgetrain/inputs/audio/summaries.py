"""The numbers by which sound is monitored."""

from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts.drift import LOUDNESS
from edgetrain.inputs.audio.spec import Sound

#: Anything quieter counts as this loud, 60 dB below full scale: pauses are usual in a stream,
#: but rare in training data.
MIN_LOUDNESS: Final = 1e-3


def summarize(_settings: Sound, x: Array) -> dict[str, Array]:
    """Return each window's loudness, and its rate of zero crossings, which rises with the pitch."""
    samples = x.reshape(len(x), -1)
    return {
        LOUDNESS: np.log(np.maximum(samples.std(1, dtype=float), MIN_LOUDNESS)),
        "zero-crossing rate": np.diff(samples < 0).mean(1),
    }
