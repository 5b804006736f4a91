"""Turn a sound file or a WAV stream into examples: decode, resample and cut.

This is the `EncodeModule` of sound (`inputs/examples.py`), which imports, predictions and devices share. `encode_file`
reads a whole file, and `open_stream` is for WAV that arrives in pieces.

An example is one *window* of mono samples at `RATE`, and windows start a *hop* apart. A short sound is a *clip*, and
gives exactly one example (`cutting.py`). A *span* is an example's start and end. `where` is what error messages call
the input.
"""

from collections.abc import Iterable, Iterator
from typing import BinaryIO

import numpy as np

from edgetrain.inputs.audio.cutting import SoundCutter
from edgetrain.inputs.audio.decoding import decode_file
from edgetrain.inputs.audio.resampling import Resampler
from edgetrain.inputs.audio.spec import RATE, Sound
from edgetrain.inputs.audio.wav_stream import Block, WavStream
from edgetrain.inputs.examples import ExampleBatch, InputOrigin


class SoundStream:
    """Cuts a sound that arrives in pieces: the `Cutter` of sound (`inputs/following.py`).

    Spans are in seconds from the first sample. A device copies it with `deepcopy` to keep its state, so it must hold no
    open file.
    """

    wanted_rows = 0

    def __init__(self, settings: Sound, where: str) -> None:
        self._wav = WavStream(where)
        self._cutter = SoundCutter(settings.window, settings.hop)
        # The sample rate of the input. Until the first block gives it, no resampling is assumed.
        self._rate = RATE
        self._resampler = Resampler(RATE, RATE)

    def continue_with(self, settings: Sound) -> None:
        """Cut the rest of the stream for another model."""
        self._cutter.length = settings.window
        self._cutter.hop = settings.hop

    def feed(self, piece: bytes) -> ExampleBatch:
        """Return the examples that these further bytes of WAV complete. Raises as `WavStream.feed` does."""
        return self.cut_blocks(self._wav.feed(piece))

    def cut_blocks(self, blocks: Iterable[Block]) -> ExampleBatch:
        """Return the examples that these further blocks complete. A block is a sample rate and mono samples."""
        # The empty array lets `concatenate` work without any block.
        parts = [np.zeros(0, np.float32)]
        for rate, samples in blocks:
            # A resampler is for one rate, so the old one first gives up the samples that it still holds.
            if rate != self._rate:
                parts.append(self._resampler.finish())
                self._resampler = Resampler(rate, RATE)
                self._rate = rate
            parts.append(self._resampler.feed(samples))
        return self._cutter.feed(np.concatenate(parts))

    def finish(self) -> ExampleBatch:
        """Return the examples that the end of the sound completes."""
        # The decoder, the resampler and the cutter each hold back some input. They are flushed in this order.
        last = self.cut_blocks(self._wav.finish()), self._cutter.feed(self._resampler.finish()), self._cutter.finish()
        return ExampleBatch(np.concatenate([one.x for one in last]), tuple(span for one in last for span in one.spans))


def open_stream(settings: Sound, origin: InputOrigin) -> SoundStream:
    """Return the cutter of a WAV stream."""
    return SoundStream(settings, origin.where)


def encode_file(settings: Sound, file: BinaryIO, origin: InputOrigin) -> Iterator[ExampleBatch]:
    """Yield a clip's example, or the windows of a longer recording. Raises as `decode_file` does."""
    stream = open_stream(settings, origin)
    for block in decode_file(file, origin.where):
        if (batch := stream.cut_blocks([block])).spans:
            yield batch
    if (batch := stream.finish()).spans:
        yield batch
