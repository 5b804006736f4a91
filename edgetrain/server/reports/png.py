"""Encode images as PNG without Pillow, which the reporting functions lack."""

import struct
import zlib
from typing import Final

import numpy as np
import numpy.typing as npt

SIGNATURE: Final = b"\x89PNG\r\n\x1a\n"
#: 8 bits per channel, RGB, and the standard's default compression, filters and interlacing.
KIND: Final = bytes((8, 2, 0, 0, 0))
#: Stores each row as its difference from the one above, which zlib compresses better.
UP: Final = 2


def png(rgb: npt.NDArray[np.uint8]) -> bytes:
    """Encode an image [height, width, 3] as PNG; equal images give equal bytes with the same zlib."""
    height, width, _ = rgb.shape
    rows = np.diff(rgb.reshape(height, -1), axis=0, prepend=np.uint8(0))
    filtered = np.hstack([np.full((height, 1), UP, np.uint8), rows])
    size = struct.pack(">II", width, height)
    parts = ((b"IHDR", size + KIND), (b"IDAT", zlib.compress(filtered.tobytes(), 9)), (b"IEND", b""))
    return SIGNATURE + b"".join(_chunk(name, body) for name, body in parts)


def _chunk(name: bytes, body: bytes) -> bytes:
    return struct.pack(">I", len(body)) + name + body + struct.pack(">I", zlib.crc32(name + body))
