"""Follow WAV while it is being recorded, and write a window as a clip.

To *follow* a recording is to answer it while its file still grows. A device feeds the new bytes to a *cutter*, which
returns the *windows* that they complete: examples of `window` samples, one every `hop` samples, at `RATE` samples a
second. `inputs/following.py` defines the interface. `origin.where` names the recording in errors.
"""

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
    #: The extension of the files from `write_example`.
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
        # The header is parsed only to see whether it is refused. Such a file is left to the reader of whole files,
        # which decodes it or reports the reason.
        try:
            WavStream(origin.where).feed(head)
        except InputInvalid:
            return False
        return True

    def write_example(self, x: Array, label: tuple[str, str]) -> bytes:  # noqa: ARG002 (its folder is its label)
        """Return a window's samples as WAV with 16 bits, which every player opens.

        `label` is not used, because training takes a clip's label from the name of its folder.
        """
        file = io.BytesIO()
        # A window that exceeds full scale is scaled down, because 16 bits cannot hold it.
        soundfile.write(file, x / max(1, abs(x).max()), RATE, "PCM_16", format="WAV")
        return file.getvalue()


#: Devices load the module `follow` of a kind of input, and call this name in it.
make_follower = SoundFollower
