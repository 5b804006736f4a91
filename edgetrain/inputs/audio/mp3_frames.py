"""Find the frames of an MP3 file, to learn its true length.

libsndfile stops at the length that the first frame states or suggests, which may be too short. Each frame begins with a
header of four bytes, from which its size follows, so the frames can be counted without decoding them. `restate_length`
then makes a copy that libsndfile decodes to its end.

libsndfile is the library that decodes sound files. A *tag* is an ID3 block with metadata, such as a cover image. A
*Xing frame* is a first frame without sound that states the length. These bits of a header are used, from high to low:

- Byte 1: three of the sync word, two for the version, two for the layer, and one that is set if there is no checksum.
- Byte 2: four for the bit rate, two for the sample rate, and one that adds a byte of padding.
- Byte 3: two for the channels.
"""

import io
import re
from collections.abc import Iterator
from itertools import islice
from typing import BinaryIO, Final, NamedTuple

#: How the header of a frame of layer III begins, and that of a tag.
FRAME_START: Final = re.compile(rb"\xff[\xe2\xe3\xf2\xf3\xfa\xfb][\x10-\xef].", re.DOTALL)
TAG_START: Final = re.compile(rb"ID3[\x02-\x04]\x00.([\x00-\x7f]{4})", re.DOTALL)
#: Either of them. As a lookahead, it also finds a true header that overlaps a false one.
ANY_START: Final = re.compile(b"(?=" + FRAME_START.pattern + b"|" + TAG_START.pattern + b")", re.DOTALL)
HEADER_BYTES: Final = 4
TAG_HEADER_BYTES: Final = 10
#: The bytes that are searched for a header at a time.
SEARCHED_BYTES: Final = 4096
#: Among other bytes, such as those of an image, only this many headers in a row are no coincidence.
MIN_RUN: Final = 3
# The header's codes for the version MPEG-1, and for one channel.
MPEG_1: Final = 3
MONO: Final = 3
#: The sample rates in Hz, by the header's codes for the version and for the rate.
RATES: Final = {MPEG_1: (44_100, 48_000, 32_000), 2: (22_050, 24_000, 16_000), 0: (11_025, 12_000, 8_000)}
#: The kilobits in a second, by the header's code for the bit rate.
MPEG_1_KILOBITS: Final = (0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320)
MPEG_2_KILOBITS: Final = (0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160)
#: The bytes between a header and the frame's data, by the frame's samples and channels.
SIDE_BYTES: Final = {(1152, 1): 17, (1152, 2): 32, (576, 1): 9, (576, 2): 17}


class Frame(NamedTuple):
    """A frame of `size` bytes at `start`, with this many `samples` in each channel."""

    start: int
    size: int
    rate: int
    channels: int
    samples: int


def find_frames(file: BinaryIO) -> Iterator[Frame]:
    """Yield all frames of a seekable file, also those after tags and other bytes."""
    position = 0
    while (start := _find_run(file, position)) is not None:
        for frame in _follow_frames(file, start):
            position = frame.start + frame.size
            yield frame


def restate_length(file: BinaryIO) -> BinaryIO:
    """Return a copy of a file's frames, after a Xing frame that states their number.

    The file must have frames, all with the same rate and channels.
    """
    first = next(find_frames(file))
    header = bytearray(_read_at(file, first.start, HEADER_BYTES))
    header[1] |= 1  # no checksum
    header[2] = header[2] & 0x0F | 0xE0  # the highest bit rate, so that the number fits
    copy = io.BytesIO(header)
    # The new first frame is empty, and the old frames follow it. Its size follows from its header.
    copy.seek(next(_follow_frames(copy, 0)).size)
    count = 0
    for frame in find_frames(file):
        copy.write(_read_at(file, frame.start, frame.size))
        count += 1
    copy.seek(HEADER_BYTES + SIDE_BYTES[first.samples, first.channels])
    # The tag's flags say that only the number of frames follows.
    copy.write(b"Xing\0\0\0\1" + count.to_bytes(4, "big"))
    copy.seek(0)
    return copy


def _find_run(file: BinaryIO, position: int) -> int | None:
    """Return where the next frames in a row begin outside a tag, or None."""
    # The pieces overlap, so that a header at the end of one is read whole.
    while piece := _read_at(file, position, SEARCHED_BYTES + TAG_HEADER_BYTES):
        step = SEARCHED_BYTES
        for found in ANY_START.finditer(piece):
            # Only the pattern of a tag has a group.
            if found[1] is not None:
                # An ID3 tag states its size with seven bits in each byte.
                size = sum(part << 7 * place for place, part in enumerate(reversed(found[1])))
                step = found.start() + TAG_HEADER_BYTES + size
                break
            start = position + found.start()
            if len([*islice(_follow_frames(file, start), MIN_RUN)]) == MIN_RUN:
                return start
        position += step
    return None


def _follow_frames(file: BinaryIO, start: int) -> Iterator[Frame]:
    """Yield the frames from `start` on, until other bytes follow."""
    while FRAME_START.match(header := _read_at(file, start, HEADER_BYTES)):
        version = header[1] >> 3 & 3
        rate_code = header[2] >> 2 & 3
        if rate_code >= len(RATES[version]):
            return
        rate = RATES[version][rate_code]
        samples = 576
        kilobits = MPEG_2_KILOBITS
        if version == MPEG_1:
            samples = 1152
            kilobits = MPEG_1_KILOBITS
        padding = header[2] >> 1 & 1
        # The frame's duration times its bytes in a second. A kilobit is 125 bytes.
        size = 125 * kilobits[header[2] >> 4] * samples // rate + padding
        channels = 1 if header[3] >> 6 == MONO else 2
        yield Frame(start, size, rate, channels, samples)
        start += size


def _read_at(file: BinaryIO, position: int, count: int) -> bytes:
    file.seek(position)
    return file.read(count)
