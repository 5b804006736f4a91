"""Split a stream of bytes, such as a camera's MJPEG, into its JPEG and PNG files.

A device reads cameras (`cameras.py`) and its standard input (`sources.py`) with `Frames`. Nothing is decoded here.

A JPEG consists of *segments*, each of which begins with a *marker*: 0xFF and a code. A *scan* is the compressed data
after a segment `START_OF_SCAN`. A PNG consists of *chunks*. A *part* is a segment or a chunk.

The parser follows each file's parts to find its end, so it needs no container. It skips the *gap* between two files,
such as the headers of a multipart answer. A file that breaks off is *torn*. The search for the next image then resumes
within the first part that may be incomplete, because the next image may have begun there.
"""

import re
from collections.abc import Iterator
from typing import Final

from edgetrain import limits
from edgetrain.errors import PictureInvalid
from edgetrain.inputs.images.structure import (
    END_OF_IMAGE,
    JPEG,
    MARKER_IN_SCAN,
    PNG,
    SIGNATURES,
    STANDALONE,
    START_OF_FRAME,
    START_OF_SCAN,
    STRAY_BYTES,
    damaged,
)

#: The beginning of an image: a PNG's signature, or a JPEG's first marker followed by the marker of a header segment.
#: Other bytes rarely have both markers by chance.
START: Final = re.compile(rb"\xff\xd8\xff[\xc0-\xcf\xdb\xdd\xe0-\xff]|" + re.escape(SIGNATURES[PNG]))
#: A JFIF segment, an EXIF segment, or a segment with one or two quantisation tables. Bytes with one of these were
#: really meant as an image.
HEADER: Final = re.compile(rb"\xff(?:\xe0..JFIF|\xe1..Exif|\xdb\0[\x43\x84])", re.DOTALL)
#: The most bytes that `START` matches.
START_BYTES: Final = len(SIGNATURES[PNG])
#: Finds the number of images in a file of the Multi-Picture Format, in which phones append previews and gain maps to a
#: photograph. The number is the value of the tag 0xB001: group 1 has it if the file is little-endian, and otherwise
#: group 2.
IMAGES_IN_FILE: Final = re.compile(
    rb"\xff\xe2..MPF\0.{,64}?(?:\x01\xb0\x04\0\x01\0\0\0(.)\0\0\0|\xb0\x01\0\x04\0\0\0\x01\0\0\0(.))", re.DOTALL
)
PADDING: Final = re.compile(rb"\xff+")
#: The decoder allows `IMAGE_PARTS` in a JPEG's header, and as many in its scans.
MAX_PARTS: Final = 2 * limits.IMAGE_PARTS
#: More bytes than this between two images are reported. Some phones append a short video.
MAX_GAP_BYTES: Final = 32_000_000
#: A complete file, or the error about a lost one. Errors are yielded and not raised, so that the stream continues.
Frame = bytes | PictureInvalid


class TornError(Exception):
    """The current image does not continue at the expected position. `Frames.read` catches this."""


class Frames:
    """One stream, which arrives in pieces. Only the unfinished image is kept."""

    def __init__(self, largest: int = limits.PHOTOGRAPH_BYTES) -> None:
        """An image with more than `largest` bytes is given up."""
        self._largest = largest
        #: The unconsumed bytes. If an image has begun, they start with its first byte.
        self._bytes = bytearray()
        #: How many of the next images are attached to the last file (`IMAGES_IN_FILE`), and will be dropped.
        self._attached = 0
        #: Whether no file has been completed yet.
        self._is_first = True
        #: The bytes that were skipped since the last image or error.
        self._gap_bytes = 0
        self._drop(0)

    def _drop(self, count: int) -> None:
        """Forget the first `count` bytes, and reset all that is known about the current image."""
        del self._bytes[:count]
        #: Where the image's next part is expected; 0 if no image has begun.
        self._at = 0
        #: Where the search for the next image resumes if this one is torn. It is at least 1, so that the search does
        #: not find the same image again.
        self._resume_at = 1
        # `_has_size`: the segment with a JPEG's dimensions has arrived, or a PNG's first chunk. `_in_scan`: `_at` is in
        # a JPEG's compressed data, whose length is not declared.
        self._has_size = self._in_scan = False
        #: The bytes that were skipped since the last segment, and whether a segment was one that only an image has.
        self._strays = 0
        self._has_header = False
        # The images that the file declares, including itself, and its complete segments or chunks so far.
        self._image_count = 1
        self._parts = 0

    def read(self, piece: bytes, *, is_last: bool = False) -> Iterator[Frame]:
        """Yield the files that `piece` completes, and an error for a torn file or a long gap without any.

        `is_last` says that the stream ends with this piece. Iterate to the end: the parsing happens only then.
        """
        self._bytes += piece
        while True:
            if not self._at:
                yield from self._skip_to_image()
            if not self._at:
                return
            try:
                is_whole = self._jpeg() if self._bytes.startswith(SIGNATURES[JPEG]) else self._png()
            except TornError:
                yield from self._give_up(damaged("it ends too early"))
                continue
            if is_whole:
                yield from self._complete()
            elif len(self._bytes) > self._largest:
                yield from self._give_up(PictureInvalid(f"the image has more than {self._largest:,} bytes"))
            elif not is_last:
                return
            elif self._is_first and self._in_scan:  # a single file may lack its last marker: the decoder decides
                self._at = len(self._bytes)
                yield from self._complete()
            else:
                yield from self._give_up(damaged("it ends too early"))

    def _skip_to_image(self) -> Iterator[PictureInvalid]:
        """Skip to the next image, if there is one. Yield an error once if the gap becomes too long."""
        start = START.search(self._bytes)
        if start is None:
            # The last bytes stay, because they may begin a signature that the next piece completes.
            skipped = max(len(self._bytes) - START_BYTES, 0)
        else:
            skipped = start.start()
            # The first part follows the 8 bytes of a PNG's signature, or the 2 of a JPEG's first marker.
            self._at = START_BYTES if start[0] == SIGNATURES[PNG] else 2
        del self._bytes[:skipped]
        yield from self._widen_gap(skipped)

    def _widen_gap(self, count: int) -> Iterator[PictureInvalid]:
        """Add `count` skipped bytes to the gap, and yield an error when it first exceeds `MAX_GAP_BYTES`."""
        was_reported = self._gap_bytes > MAX_GAP_BYTES
        self._gap_bytes += count
        if self._gap_bytes > MAX_GAP_BYTES and not was_reported:
            yield PictureInvalid(f"there is no JPEG or PNG in {MAX_GAP_BYTES:,} bytes: expected MJPEG")

    def _complete(self) -> Iterator[bytes]:
        """Yield the finished file, unless it is a preview or another image that belongs to the file before it."""
        body = bytes(self._bytes[: self._at])
        is_attached = self._attached > 0
        self._attached = self._attached - 1 if is_attached else self._image_count - 1
        self._is_first = False
        self._gap_bytes = 0
        self._drop(self._at)
        if not is_attached:
            yield body

    def _give_up(self, error: PictureInvalid) -> Iterator[PictureInvalid]:
        """Abandon the current image, and yield the error. Bytes that only began like an image count as a gap."""
        was_image = self._has_size or self._has_header
        skipped = self._resume_at
        self._drop(skipped)
        if was_image:
            self._gap_bytes = 0
            yield error
        else:
            yield from self._widen_gap(skipped)

    def _count_part(self) -> None:
        """Count a complete segment or chunk, and raise `TornError` if no decoder would accept so many."""
        self._parts += 1
        if self._parts > MAX_PARTS:
            raise TornError

    def _jpeg(self) -> bool:
        """Follow a JPEG's segments, and return whether its end has arrived.

        A search for the end marker would not do, because a thumbnail in the EXIF segment has its own.
        """
        data = self._bytes
        while True:
            if self._in_scan:
                found = MARKER_IN_SCAN.search(data, self._at)
                if found is None:
                    # The last byte is searched again, because it may be the first of a marker's two.
                    self._at = max(self._at, len(data) - 1)
                    return False
                self._at = found.start()
                self._in_scan = False
                self._resume_at = self._at
            at = self._at
            if len(data) < at + 2:
                return False
            marker = data[at + 1]
            # A marker is 0xFF and a byte other than 0. Decoders skip a few other bytes between segments.
            if data[at] != 0xFF or not marker:
                self._strays += 1
                if self._strays > STRAY_BYTES:
                    raise TornError
                self._at += 1 + (data[at] == 0xFF)  # the pair FF 00 is skipped as a whole
                continue
            # Any number of 0xFF may precede a marker. The last of them is its first byte.
            if marker == 0xFF and (padding := PADDING.match(data, at)):
                self._at = padding.end() - 1
                continue
            self._resume_at = at
            self._strays = 0
            if marker == END_OF_IMAGE and self._has_size:
                self._at += 2
                return True
            # These markers have no length, and do not belong here. One of them begins the next image.
            if marker in STANDALONE:
                raise TornError
            # The marker is followed by the segment's length in 2 bytes, which counts these but not the marker.
            end = at + 2 + int.from_bytes(data[at + 2 : at + 4])
            self._has_header = self._has_header or HEADER.match(data, at) is not None
            if len(data) < max(end, at + 4):
                return False
            self._count_part()
            if several := IMAGES_IN_FILE.match(data, at, end):
                self._image_count = ord(several[1] or several[2])
            self._has_size = self._has_size or marker in START_OF_FRAME
            self._at = end
            self._in_scan = marker == START_OF_SCAN

    def _png(self) -> bool:
        """Follow a PNG's chunks, and return whether the last one has arrived. Raise `TornError` at an invalid one."""
        data = self._bytes
        while len(data) >= (at := self._at) + 8:
            name = data[at + 4 : at + 8]
            # A chunk has 4 bytes each for its length, its name and its checksum, in addition to its data.
            end = at + 12 + int.from_bytes(data[at : at + 4])
            if not name.isalpha() or end > self._largest:
                raise TornError
            self._has_size = True
            self._resume_at = at  # the chunks before this one were whole, so no other image begins in them
            if len(data) < end:
                break
            self._count_part()
            self._at = end
            if name == b"IEND":
                return True
        return False
