"""Follow WAV while it is being recorded, and write a window as a clip."""

import io
from pathlib import Path

import soundfile

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.errors import InputInvalid
from edgetrain.inputs.audio.encode import SoundStream
from edgetrain.inputs.audio.spec import RATE, Sound
from edgetrain.inputs.audio.wav_stream import WavStream
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.following import Follower


class SoundFollower(Follower):
    """The `Follower` of sound."""

    settings: Sound
    ending = ".wav"

    def __init__(self, settings: Sound) -> None:
        self.settings = settings
        self.window_seconds = settings.window / RATE
        self.hop_seconds = settings.hop / RATE

    def open_cutter(self, origin: InputOrigin) -> SoundStream:
        """Return the cutter of a WAV stream."""
        return SoundStream(self.settings, origin.where)

    def can_follow(self, path: Path, origin: InputOrigin) -> bool:
        """Return whether a file is uncompressed WAV, or still too short to tell."""
        with path.open("rb") as file:
            head = file.read(limits.WAV_HEADER_BYTES)
        try:
            WavStream(origin.where).feed(head)
        except InputInvalid:  # the reader of whole files decodes it, or says why not
            return False
        return True

    def write_example(self, x: Array, label: tuple[str, str]) -> bytes:  # noqa: ARG002 (its folder is its label)
        """Return a window as WAV with 16 bits, which every player opens."""
        file = io.BytesIO()
        # A window that exceeds full scale is scaled down, because 16 bits cannot hold it.
        soundfile.write(file, x / max(1, abs(x).max()), RATE, "PCM_16", format="WAV")
        return file.getvalue()


make_follower = SoundFollower
