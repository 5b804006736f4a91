"""Decide which windows of sound are silence: those that are inaudible, or steady and below a level.

A level alone is not enough. A microphone never gives zeros, and its noise may be louder than another microphone's
speech. But noise is steady, and speech is not (ADR 81).

The functions take `numpy` or `keras.ops` as `ops`, so that a survey of clips decides exactly as the model does.
"""

from collections.abc import Sequence
from math import log
from typing import Any, Final

from edgetrain.common.text.names import plain

#: Loudness is measured in frames of 50 ms.
FRAME: Final = 800
#: Differences between the means of so many samples give bands around 8,000, 1,500 and 600 Hz.
#: They hardly hear hum and rumble.
BLOCKS: Final = (1, 4, 10)
#: A sound is steady if in no band a frame is so much louder than the average one.
#: A trimmed vowel is nearly steady, so a short sound gets less room.
STEADY_DB = 4.0
STEADY_DB_PER_FRAME = 0.3
#: Below this level, relative to full scale, any sound is silence.
INAUDIBLE_DB = -85.0
#: Below this level, a frame is the padding of a short clip.
PADDING_DB = -130.0
#: Steady sound below this level is silence, if no clips suggest another.
DEFAULT_SILENCE_DB: Final = -40
#: The names of a class that silence belongs to; the first that a task has counts.
BACKGROUNDS: Final = ("silence", "background", "background noise")


def find_background(labels: Sequence[str]) -> str | None:
    """Return the class that silence belongs to by its name, such as `background` or `_silence_`, if there is one."""
    named = {plain(label.replace("_", " ").replace("-", " ")).strip(): label for label in labels}
    return next((named[name] for name in BACKGROUNDS if name in named), None)


def measure_level(x: Any, ops: Any) -> Any:
    """Return the level of the last axis in dB relative to full scale, without a constant offset."""
    centred = x - ops.mean(x, axis=-1, keepdims=True)
    # The small addend keeps the logarithm finite: zeros have -140 dB, which is below `PADDING_DB`.
    return ops.log(ops.mean(centred * centred, axis=-1) + 1e-14) * (10 / log(10))


def detect_silence(x: Any, below_db: float, ops: Any) -> Any:
    """Return for examples [n, samples] whether each is inaudible, or steady and below a level."""
    count = x.shape[1] // FRAME
    frames = ops.reshape(x[:, : count * FRAME], (-1, count, FRAME))
    levels = measure_level(frames, ops)
    # A frame next to padding may be partly padding.
    around = ops.concatenate([levels[:, :1], levels, levels[:, -1:]], axis=1)
    # `levels` and `recorded` are [n, frames]. `recorded` is 1 for a frame of real sound, and 0 for padding and its
    # neighbours, so `total` counts the real frames.
    recorded = ops.clip(ops.minimum(levels, ops.minimum(around[:, :-2], around[:, 2:])) - PADDING_DB, 0.0, 1.0)
    total = ops.sum(recorded, axis=1)
    room = ops.minimum(total * STEADY_DB_PER_FRAME, STEADY_DB)
    is_silent = ops.logical_and(total >= 1, measure_level(x, ops) < below_db)
    for block in BLOCKS:
        means = ops.mean(ops.reshape(frames, (-1, count, FRAME // block, block)), axis=3)
        band = measure_level(means[:, :, 1:] - means[:, :, :-1], ops)
        average = ops.sum(band * recorded, axis=1) / ops.maximum(total, 1.0)
        is_silent = ops.logical_and(is_silent, ops.max(band, axis=1) - average < room)
    return ops.logical_or(is_silent, ops.max(levels, axis=1) < INAUDIBLE_DB)
