"""Decode sound files with libsndfile, by their content and not by their names.

libsndfile stops early in some files without an error. So this module also checks that a file was decoded to its end,
with `containers.py` for Ogg and WAV, and `mp3_frames.py` for MP3.

Imports (`datasets/audio/`) and predictions (`encode.py`) call `decode_file`. `soundfile` is the Python binding of
libsndfile. In its words, a *frame* has one sample of each channel; an MP3 frame is a compressed block of up to 1152 of
those. A `Block` has a rate and consecutive samples, with all channels mixed into one. In messages, `FORMATS` lists the
supported formats, and `CONVERT` says how to convert a file.
"""

import re
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from typing import BinaryIO, Final

import numpy as np
import soundfile

from edgetrain import limits
from edgetrain.errors import InputInvalid
from edgetrain.inputs.audio.containers import exceeds_wav_header, is_chained_ogg
from edgetrain.inputs.audio.mp3_frames import find_frames, restate_length
from edgetrain.inputs.audio.spec import CONVERT, FORMATS
from edgetrain.inputs.audio.wav_stream import WAV_START, Block, WavStream, check_format, mix_channels

#: The first bytes of a sound format that libsndfile cannot decode, as a pattern -> its name in the refusal.
OTHER_FORMATS: Final = {
    rb"....ftyp": "an MP4, M4A or 3GP file",
    rb"\xff[\xf0\xf1\xf8\xf9]": "an AAC file",
    rb"\x1a\x45\xdf\xa3": "a WebM or Matroska file",
    rb"\x30\x26\xb2\x75": "a WMA file",
    rb"#!AMR": "an AMR file",
    rb"wvpk": "a WavPack file",
}
#: libsndfile's error for a file in none of its formats.
UNRECOGNISED: Final = 1
#: The frames that are decoded at once. A WAV file without a length is read in pieces of as many bytes.
BLOCK_FRAMES: Final = 65_536
# Enough for `WAV_24`, the longest pattern of a file's start.
START_BYTES: Final = 36
#: libsndfile's length of a file that states none.
NO_LENGTH: Final = np.iinfo(np.int64).max
#: The most samples that a decoder drops because the encoder has added them: four MP3 frames.
MAX_PADDING: Final = 4 * 1152
#: The start of a plain WAV file of 24 bits. Group 1 is its number of channels, and group 2 the bytes of a frame.
WAV_24: Final = re.compile(rb"RIFF....WAVEfmt ....\x01\x00(.)\x00.{8}(.)\x00\x18\x00", re.DOTALL)


class _SequentialFile(soundfile.SoundFile):  # type: ignore[misc]
    def seekable(self) -> bool:
        """Keep soundfile from seeking after each block.

        Seeking makes an MP3 file click, and fails in a FLAC file that states no length.
        """
        return False


def decode_file(file: BinaryIO, where: str) -> Iterator[Block]:
    """Yield the sound of a seekable file in blocks of one channel. `where` names it in messages.

    Raises:
        InputInvalid: it has another format, cannot be decoded whole, has no samples, or exceeds a limit.
    """
    count = 0
    for block in _read_blocks(file, where):
        count += len(block.samples)
        if count > limits.MAX_SOUND_HOURS * 3600 * block.rate:
            raise _refuse_length(where)
        yield block
    if not count:
        raise InputInvalid(f"{where} has no samples: record it again")


def _read_blocks(file: BinaryIO, where: str) -> Iterator[Block]:
    # The phases: refuse files that libsndfile would misread, decode, check that nothing is missing, and read a WAV file
    # that states no length as a stream.
    start = file.read(START_BYTES)
    file.seek(0)
    for pattern, name in OTHER_FORMATS.items():
        if re.match(pattern, start, re.DOTALL):
            raise InputInvalid(f"{where} is {name}: expected {FORMATS}; {CONVERT}", code="input_type")
    # With four bytes for each sample, libsndfile would guess which of them is the padding, and often wrongly.
    if (found := WAV_24.match(start)) and ord(found[2]) == 4 * ord(found[1]):
        raise InputInvalid(
            f"{where} pads 24 bits to 32 without saying how, as `arecord -f S24_LE` does: "
            "record with S16_LE, S24_3LE or S32_LE",
            code="input_type",
        )
    _refuse_hidden_sound(file, start, where)
    decoded = 0
    try:
        file, expected = _measure_sound(file, where)
        file.seek(0)
        with _SequentialFile(_Unnamed(file)) as sound:
            check_format(sound.samplerate, sound.channels, where)
            if limits.MAX_SOUND_HOURS * 3600 * sound.samplerate < sound.frames < NO_LENGTH:
                raise _refuse_length(where)
            while len(frames := sound.read(BLOCK_FRAMES, "float32", always_2d=True)):
                decoded += len(frames)
                yield Block(sound.samplerate, mix_channels(frames, where))
            has_length = sound.frames > 0
    except soundfile.LibsndfileError as error:
        if error.code == UNRECOGNISED:
            raise InputInvalid(f"{where} is no sound file: expected {FORMATS}", code="input_type") from error
        cause = error.error_string.rstrip(".")
        raise InputInvalid(f"{where} cannot be decoded ({cause}): copy it again, or {CONVERT}") from error
    if decoded < expected - MAX_PADDING:
        raise InputInvalid(
            f"{where} is damaged, and only {100 * decoded // expected} % of it can be decoded: "
            f"copy it again, or {CONVERT}"
        )
    if not has_length and WAV_START.match(start):  # its recorder was stopped before it wrote the length
        file.seek(0)
        stream = WavStream(where)
        while piece := file.read(BLOCK_FRAMES):
            yield from stream.feed(piece)
        yield from stream.finish()


def _refuse_hidden_sound(file: BinaryIO, start: bytes, where: str) -> None:
    """Refuse an Ogg or WAV file of which libsndfile would decode only the first part."""
    if start.startswith(b"OggS") and is_chained_ogg(file):
        raise InputInvalid(f"{where} has several Ogg streams in a row: expected one; {CONVERT}", code="input_type")
    if WAV_START.match(start) and exceeds_wav_header(file):
        raise InputInvalid(
            f"{where} is longer than its header states: convert it, as with `ffmpeg -ignore_length 1 -i FILE sound.wav`"
        )


def _measure_sound(file: BinaryIO, where: str) -> tuple[BinaryIO, int]:
    """Return the file to decode, and the number of samples that it has to give, or 0 if that is not checked.

    An MP3 file that states too few samples is replaced by a copy that states the right number.
    """
    file.seek(0)
    with _SequentialFile(_Unnamed(file)) as sound:
        container = sound.format
        stated = sound.frames
    if container == "OGG" and stated != NO_LENGTH:
        return file, stated
    if container != "MP3":
        return file, 0
    # The samples in all of the MP3 file's frames, by their rate and number of channels.
    samples = Counter[tuple[int, int]]()
    for frame in find_frames(file):
        samples[frame.rate, frame.channels] += frame.samples
    if len(samples) > 1:
        raise InputInvalid(f"{where} joins recordings with different rates or channels: {CONVERT}", code="input_type")
    if stated < samples.total() - MAX_PADDING:
        file = restate_length(file)
    return file, samples.total()


class _Unnamed:
    """Hides a file's name, because soundfile would guess a format from its extension."""

    def __init__(self, file: BinaryIO) -> None:
        self.read = file.read
        self._seek = file.seek
        self.tell = file.tell
        self.mode = "r"

    def seek(self, offset: int, whence: int) -> None:
        """Seek, but stay in place if a damaged header points outside the file.

        libsndfile notices that by itself. An exception in this callback would only be printed.
        """
        with suppress(OSError, OverflowError, ValueError):
            self._seek(offset, whence)


def _refuse_length(where: str) -> InputInvalid:
    return InputInvalid(
        f"{where} is too long: expected at most {limits.MAX_SOUND_HOURS} hours; split it", code="input_too_large"
    )
