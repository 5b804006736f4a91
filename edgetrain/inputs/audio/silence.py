"""Decide which windows of sound are silence: those that are inaudible, or steady and below a level.

A level alone is not enough. A microphone never gives zeros, and its noise may be louder than another microphone's
speech. But noise is steady, and speech is not (ADR 81).

A model for sound has a layer that calls `detect_silence`, and sets the features of silent windows to zero
(`tasks/sound.py`). When a task is generated, a *survey* of the user's clips chooses the level
(`datasets/audio/survey.py`). The functions take `numpy` or `keras.ops` as `ops`, so that both decide alike.

Sound has 16,000 samples a second. Levels are in dB relative to full scale: a mean square of 1 is 0 dB.
"""

from collections.abc import Sequence
from math import log
from typing import Any, Final

from edgetrain.common.text.names import plain

#: The samples of a *frame*, the 50 ms for which a level is measured.
FRAME: Final = 800
#: Each of these block sizes defines a frequency *band*: the differences between the means of neighbouring blocks of
#: samples respond most to about 8,000, 1,500 and 600 Hz. They hardly respond to hum and rumble.
BLOCKS: Final = (1, 4, 10)
#: A sound is steady if, in every band, its loudest frame is less than this many dB above the average frame.
STEADY_DB = 4.0
#: A short sound gets a smaller margin, of this many dB for each of its frames, because a trimmed vowel is nearly
#: steady.
STEADY_DB_PER_FRAME = 0.3
#: Below this level, relative to full scale, any sound is silence.
INAUDIBLE_DB = -85.0
#: Below this level, a frame counts as the zeros with which a short clip was padded to a whole window.
PADDING_DB = -130.0
#: Steady sound below this level is silence, unless the survey of clips chooses another level.
DEFAULT_SILENCE_DB: Final = -40
#: The names of a class that silence belongs to; the first that a task has counts.
BACKGROUNDS: Final = ("silence", "background", "background noise")


def find_background(labels: Sequence[str]) -> str | None:
    """Return the class that silence belongs to by its name, such as `background` or `_silence_`, if there is one."""
    named = {plain(label.replace("_", " ").replace("-", " ")).strip(): label for label in labels}
    return next((named[name] for name in BACKGROUNDS if name in named), None)


def measure_level(x: Any, ops: Any) -> Any:
    """Return the level in dB of the samples along the last axis, after subtracting their mean (the DC offset)."""
    centred = x - ops.mean(x, axis=-1, keepdims=True)
    # The small addend keeps the logarithm finite: zeros have -140 dB, which is below `PADDING_DB`.
    return ops.log(ops.mean(centred * centred, axis=-1) + 1e-14) * (10 / log(10))


def detect_silence(x: Any, below_db: float, ops: Any) -> Any:
    """Return for each of the examples `x` [n, samples] whether it is inaudible, or steady and below `below_db`."""
    count = x.shape[1] // FRAME
    frames = ops.reshape(x[:, : count * FRAME], (-1, count, FRAME))
    levels = measure_level(frames, ops)
    # A frame next to padding may be partly padding. `around` repeats the first and the last level, so that each frame
    # has two neighbours.
    around = ops.concatenate([levels[:, :1], levels, levels[:, -1:]], axis=1)
    # `levels` and `recorded` are [n, frames]. `recorded` is 1 for a frame of real sound, and 0 for padding and its
    # neighbours, so `total` counts the real frames.
    recorded = ops.clip(ops.minimum(levels, ops.minimum(around[:, :-2], around[:, 2:])) - PADDING_DB, 0.0, 1.0)
    total = ops.sum(recorded, axis=1)
    # `room` [n] is the margin in dB within which a sound is steady. An example without a real frame can only be
    # inaudible.
    room = ops.minimum(total * STEADY_DB_PER_FRAME, STEADY_DB)
    is_silent = ops.logical_and(total >= 1, measure_level(x, ops) < below_db)
    for block in BLOCKS:
        # `band` [n, frames] has the level of each frame in this band, and `average` [n] its mean over the real frames.
        means = ops.mean(ops.reshape(frames, (-1, count, FRAME // block, block)), axis=3)
        band = measure_level(means[:, :, 1:] - means[:, :, :-1], ops)
        average = ops.sum(band * recorded, axis=1) / ops.maximum(total, 1.0)
        is_silent = ops.logical_and(is_silent, ops.max(band, axis=1) - average < room)
    return ops.logical_or(is_silent, ops.max(levels, axis=1) < INAUDIBLE_DB)
