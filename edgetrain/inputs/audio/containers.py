"""Detect Ogg and WAV files that have more sound after the point at which libsndfile stops.

libsndfile decodes only the first of several Ogg streams, and only the length that a WAV header states, without an
error. `decoding.py` refuses such files, so that no part of a recording is lost unnoticed.
"""

import os
import re
from typing import BinaryIO, Final

from edgetrain.inputs.audio.wav_stream import CHUNK, FORMAT, MAX_CHUNKS, RIFF

#: The header of an Ogg page, whose last byte counts the lengths that follow it.
PAGE_HEADER_BYTES: Final = 27
#: How the first page of a stream begins.
FIRST_PAGE: Final = b"OggS\0\2"
CHUNK_NAME: Final = re.compile(rb"(?!RIFF)[\w ]{4}")
#: How the tags begin that programs append to any file.
TAGS: Final = (b"ID3", b"TAG", b"APETAGEX")
#: Less than this after a WAV file's last chunk counts as padding.
MIN_SURPLUS_SECONDS: Final = 0.1
PIECE_BYTES: Final = 2**16


def is_chained_ogg(file: BinaryIO) -> bool:
    """Return whether a further stream begins after an Ogg file's first pages, even within a page that is cut off."""
    file.seek(0)
    # Streams that play together all have their first pages at the start, so those are skipped. The bytes after a page's
    # header are the lengths of its segments.
    while (header := file.read(PAGE_HEADER_BYTES)).startswith(FIRST_PAGE):
        file.seek(sum(file.read(header[-1])), os.SEEK_CUR)
    held = b""
    while piece := file.read(PIECE_BYTES):
        # The end of the previous piece stays, because the pattern may span two pieces.
        held = held[-len(FIRST_PAGE) :] + piece
        if FIRST_PAGE in held:
            return True
    return False


def exceeds_wav_header(file: BinaryIO) -> bool:
    """Return whether a WAV file goes on after its stated length, with something other than chunks, tags or zeros."""
    end = file.seek(0, os.SEEK_END)
    # The loop follows the chunks, and leaves `position` at the first byte that belongs to none.
    position = file.seek(RIFF.size)
    bytes_per_second = stated_bytes = 0
    for _ in range(MAX_CHUNKS):  # further ones count as other bytes
        header = file.read(CHUNK.size)
        if len(header) < CHUNK.size:
            break
        name, size = CHUNK.unpack(header)
        if not CHUNK_NAME.fullmatch(name) or position + size > end:
            break
        if name == b"fmt ":
            _, _, _, bytes_per_second, _, _ = FORMAT.unpack(file.read(FORMAT.size).ljust(FORMAT.size, b"\0"))
        elif name == b"data":
            stated_bytes = size
        position = file.seek(position + CHUNK.size + size)
        if size % 2 and file.read(1) == b"\0":  # not every program pads
            position += 1
        file.seek(position)
    # `header` now has the first bytes after the last chunk. A file that states no length of sound is not judged here.
    if not stated_bytes or header.startswith(TAGS) or end - position < MIN_SURPLUS_SECONDS * bytes_per_second:
        return False
    return any(piece.strip(b"\0") for piece in iter(lambda: file.read(PIECE_BYTES), b""))
