"""Decode WAV while it arrives, as from a recorder on a pipe.

Such a recorder cannot go back to write the length, so its header has an invented one, at which libsndfile would stop.
`WavStream` therefore parses the headers itself, and passes only raw samples to libsndfile. Files that are sent one
after the other work too: a new header may come at any byte.
"""

import io
import re
import struct
from typing import Final, NamedTuple

import numpy as np
import soundfile

from edgetrain import limits
from edgetrain.common.array_types import Float32
from edgetrain.errors import InputInvalid

WAV_START: Final = re.compile(rb"(RIFF|RF64)....WAVE", re.DOTALL)
#: The last bytes of a piece, if the next one may complete them to `WAV_START`.
POSSIBLE_START: Final = re.compile(rb"(R|RI|RIF|RF|RF6|(RIFF|RF64).{0,7})\Z", re.DOTALL)
#: The file's header: "RIFF", the number of bytes after this length field, and "WAVE".
RIFF = struct.Struct("<4sI4s")
#: The beginning of a chunk: its name, and the number of bytes that follow.
CHUNK = struct.Struct("<4sI")
#: The chunk "fmt ": the format's tag, channels, rate, bytes a second, bytes of a frame (one sample of each channel),
#: and bits of a sample.
FORMAT = struct.Struct("<HHIIHH")
#: A format's tag and the bytes of a sample -> libsndfile's name.
ENCODINGS: Final = {
    (1, 1): "PCM_U8",
    (1, 2): "PCM_16",
    (1, 3): "PCM_24",
    (1, 4): "PCM_32",
    (3, 4): "FLOAT",
    (3, 8): "DOUBLE",
    (6, 1): "ALAW",
    (7, 1): "ULAW",
}
#: The most chunks of a header. Usual files have fewer than ten, but every eight zero bytes look like an empty one.
MAX_CHUNKS: Final = 1_000
#: This tag says that the real one is in bytes 24 and 25 of the chunk "fmt ".
EXTENSIBLE: Final = 0xFFFE
#: arecord, SoX, GStreamer and FFmpeg state at least this length if they know none.
UNKNOWN_LENGTH: Final = 0x7F000000
#: Floats may exceed 1, and some programs scale them as 32-bit integers.
MAX_SAMPLE: Final = 2.0**31
#: A header costs as much time as thousands of samples.
#: After the first `FREE_HEADERS`, each needs this many bytes on average.
MIN_BYTES_PER_HEADER: Final = 2_000
FREE_HEADERS: Final = 1_000
#: The end of error messages.
EXPECTED: Final = (
    "expected uncompressed WAV with its header, as from `arecord -f S16_LE -r 16000` or `ffmpeg -i SOURCE -f wav -`"
)


class Block(NamedTuple):
    """Consecutive samples [n], with all channels mixed into one, and their rate in Hz. There may be no samples."""

    rate: int
    samples: Float32


def check_format(rate: int, channels: int, where: str) -> None:
    """Raise `InputInvalid` if a sound's rate or its number of channels is outside the limits."""
    if not limits.MIN_SOUND_RATE <= rate <= limits.MAX_SOUND_RATE or not 1 <= channels <= limits.MAX_SOUND_CHANNELS:
        raise InputInvalid(
            f"{where} has a rate of {rate:,} Hz and a channel count of {channels:,}: "
            f"expected {limits.MIN_SOUND_RATE:,} to {limits.MAX_SOUND_RATE:,} Hz and at most "
            f"{limits.MAX_SOUND_CHANNELS} channels; convert it"
        )


def mix_channels(frames: Float32, where: str) -> Float32:
    """Return the mean of the channels of `frames` [n, channels]. Raise `InputInvalid` for an unusable sample."""
    # NaN fails the comparison, too.
    if not (np.abs(frames) <= MAX_SAMPLE).all():
        raise InputInvalid(f"{where} has samples that are huge or not numbers: expected -1 to 1; export it again")
    return np.asarray(frames.mean(1))


class WavStream:
    """Decodes WAV that arrives in pieces.

    It continues past the stated length, and a further header may come at any byte. `where` names the stream in error
    messages.
    """

    def __init__(self, where: str) -> None:
        self._where = where
        # The bytes that have arrived, but are not yet decoded.
        self._held = b""
        self._is_at_header = True
        self._rate = 0
        self._channels = 1
        self._frame_bytes = 1
        self._encoding = ""
        #: The number of bytes that were consumed since the latest header, and the range of such positions that has the
        #: file's tags. These are metadata after the samples, such as a title.
        self._position = 0
        self._tags = range(0)
        self._partial_frame = b""
        #: The rates, headers and bytes of samples in the whole stream so far, for the limits in `_count_header`.
        self._rates: set[int] = set()
        self._headers = 0
        self._sample_bytes = 0

    def feed(self, piece: bytes) -> list[Block]:
        """Return the samples that these further bytes complete, or raise `InputInvalid` for any other format."""
        self._held = self._held + piece
        blocks = []
        # Each turn handles one file: its header if one is due, and then its samples up to the next header or the last
        # byte.
        while not self._is_at_header or self._read_header():
            header = WAV_START.search(self._held)
            # Bytes that may be the beginning of a header are held back until the next piece shows what they are.
            end = header or POSSIBLE_START.search(self._held, max(0, len(self._held) - RIFF.size))
            blocks.append(self._decode(end.start() if end else len(self._held)))
            self._is_at_header = header is not None
            if not self._is_at_header:
                break
        return blocks

    def finish(self) -> list[Block]:
        """Return the last samples, or raise `InputInvalid` if the stream has ended within its first header."""
        if not self._is_at_header:
            return [self._decode(len(self._held))]
        if self._held and not self._rate:
            raise InputInvalid(f"{self._where} ends before its first sample: {EXPECTED}")
        return []

    def _read_header(self) -> bool:
        """Read and drop the header that the held bytes start with. Return False if it is not complete yet."""
        held = self._held
        at = RIFF.size
        described = b""
        if len(held) >= RIFF.size and not WAV_START.match(held):
            raise InputInvalid(f"{self._where} is no WAV stream: {EXPECTED}", code="input_type")
        for _ in range(MAX_CHUNKS):
            if at + CHUNK.size > len(held):
                return False
            name, size = CHUNK.unpack_from(held, at)
            at += CHUNK.size
            if name == b"data":
                self._set_format(described)
                self._count_header()
                # The stated end of the file, counted from the first sample. Between the end of the samples and there, a
                # finished file has tags such as its title, which must not be decoded as sound. A recorder's invented
                # lengths give no such range.
                end = CHUNK.size + RIFF.unpack_from(held)[1] - at
                self._tags = range(size, end) if 0 < size < end < UNKNOWN_LENGTH else range(0)
                self._held = held[at:]
                self._position = 0
                self._partial_frame = b""
                return True
            if name == b"fmt ":
                described = held[at : at + size]
            # A chunk of odd size is followed by a byte of padding.
            at += size + size % 2
            if at > limits.WAV_HEADER_BYTES:
                raise InputInvalid(f"{self._where} has no samples in {limits.WAV_HEADER_BYTES:,} bytes: {EXPECTED}")
        raise InputInvalid(f"{self._where} has no samples in {MAX_CHUNKS:,} chunks: {EXPECTED}")

    def _set_format(self, chunk: bytes) -> None:
        """Adopt the format in the content of a chunk "fmt ". Raise `InputInvalid` if it is not supported."""
        # A missing chunk is padded with zeros, whose rate of 0 `check_format` refuses.
        tag, channels, rate, _, frame_bytes, bits = FORMAT.unpack_from(chunk.ljust(FORMAT.size, b"\0"))
        check_format(rate, channels, self._where)
        if tag == EXTENSIBLE:
            tag = int.from_bytes(chunk[24:26], "little")
        # The bytes of a sample, rounded up.
        width = -(-bits // 8)
        if (tag, width) not in ENCODINGS or frame_bytes != width * channels:
            raise InputInvalid(f"{self._where} has compressed or padded samples: {EXPECTED}", code="input_type")
        self._rate = rate
        self._channels = channels
        self._frame_bytes = frame_bytes
        self._encoding = ENCODINGS[tag, width]

    def _count_header(self) -> None:
        """Raise `InputInvalid` if the stream has too many different rates, or far more headers than samples."""
        self._rates.add(self._rate)
        self._headers += 1
        if len(self._rates) > limits.MAX_STREAM_RATES:
            raise InputInvalid(
                f"{self._where} has more than {limits.MAX_STREAM_RATES} different rates: convert its recordings to one"
            )
        if self._headers > FREE_HEADERS + self._sample_bytes // MIN_BYTES_PER_HEADER:
            raise InputInvalid(f"{self._where} has {self._headers:,} headers, but hardly any samples: {EXPECTED}")

    def _decode(self, count: int) -> Block:
        """Decode and drop the first `count` of the held bytes."""
        # The tags are cut out: `first` and `last` are their bounds within these `count` bytes.
        first, last = (min(max(at - self._position, 0), count) for at in (self._tags.start, self._tags.stop))
        data = self._partial_frame + self._held[:first] + self._held[last:count]
        self._held = self._held[count:]
        self._position = self._position + count
        self._sample_bytes += count
        # A piece may end within a frame, whose beginning then waits for the next piece.
        whole = len(data) - len(data) % self._frame_bytes
        self._partial_frame = data[whole:]
        raw = {"format": "RAW", "endian": "LITTLE", "samplerate": self._rate, "channels": self._channels}
        frames, _ = soundfile.read(
            io.BytesIO(data[:whole]), dtype="float32", always_2d=True, subtype=self._encoding, **raw
        )
        return Block(self._rate, mix_channels(frames, self._where))
