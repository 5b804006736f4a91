"""Cut a sound into examples: one for a clip, and one for each window of a longer recording.

A *clip* is a sound of at most `CLIP_WINDOWS` windows, such as one spoken word. It gets one answer, so it is padded to a
window, or cut to its loudest one. A stream cannot know in advance that it is longer than a clip, so its first windows
wait until it is.

Samples are arrays with one axis. A batch has the examples [windows, length], and each one's *span*: its start and its
end in seconds. The *hop* is the distance between the starts of two windows.
"""

from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.inputs.audio.spec import CLIP_WINDOWS, RATE
from edgetrain.inputs.examples import ExampleBatch

#: The loudest window of a clip is searched for in steps of this many samples, which are 10 ms.
STEP: Final = 160


def fit_clip(samples: Float32, length: int) -> Float32:
    """Return a short clip between zeros, or the loudest `length` samples of a longer one.

    The middle of a window counts most.
    """
    if (lack := length - len(samples)) >= 0:
        return np.pad(samples, (lack // 2, lack - lack // 2))
    # One energy for each step. The variance ignores a constant offset of the signal.
    energies = samples[: len(samples) // STEP * STEP].reshape(-1, STEP).var(1, dtype=np.float64)
    # Triangular weights make the window with the sound in its middle the loudest.
    rising = np.arange(1, length // STEP + 1)
    loudest = int(np.correlate(energies, np.minimum(rising, rising[::-1])).argmax())
    # `-lack` is the last start at which a whole window fits.
    return samples[min(loudest * STEP, -lack) :][:length]


class SoundCutter:
    """Cuts samples at `RATE` that arrive in pieces. It gives no window until the sound is too long for a clip.

    `length` and `hop` are in samples, and may be changed between two pieces.
    """

    def __init__(self, length: int, hop: int) -> None:
        self.length = length
        self.hop = hop
        self._held: Float32 = np.zeros(0, np.float32)
        #: Samples so far, the start of the next window, and the end of the last one.
        self._count = 0
        self._next = 0
        self._covered = 0

    def feed(self, samples: Float32) -> ExampleBatch:
        """Return the windows that these further samples complete."""
        # Enough earlier samples are kept for a whole clip, or for a last window.
        self._held = np.concatenate([self._held[-CLIP_WINDOWS * self.length :], samples])
        self._count += len(samples)
        if not self._covered and self._count <= CLIP_WINDOWS * self.length:
            return self._take([])
        # The next window cannot begin before the oldest sample that is still held.
        first = max(self._next, self._count - len(self._held))
        return self._take(range(first, self._count - self.length + 1, self.hop))

    def finish(self) -> ExampleBatch:
        """Return a clip's example; or a last window that ends with the recording, if its end is in no window yet."""
        if self._covered == self._count:
            return self._take([])
        if self._covered and len(self._held) >= self.length:
            return self._take([self._count - self.length])
        # Either the sound is a clip, or `length` has grown beyond the samples that are held.
        span = (self._count - len(self._held)) / RATE, self._count / RATE
        return ExampleBatch(fit_clip(self._held, self.length)[None], (span,))

    def _take(self, starts: Sequence[int]) -> ExampleBatch:
        """Return the windows that begin at these samples, and advance past them."""
        x = np.empty((len(starts), self.length), np.float32)
        for row, start in zip(x, starts, strict=True):
            # `start` counts from the sound's beginning. The index is negative, and so counts back from the newest
            # sample.
            row[:] = self._held[start - self._count :][: self.length]
            self._next = start + self.hop
            self._covered = start + self.length
        return ExampleBatch(x, tuple((start / RATE, (start + self.length) / RATE) for start in starts))
