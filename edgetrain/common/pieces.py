"""Hold a file's content in several buffers, so that a large one is hashed, stored and sent without a joined copy.

An update, for example, is `Pieces` of its header and the memory of its tensors. Stores take a `Body`, which is either
that or plain bytes, and `storage/s3.py` hands it to boto3 as a `PiecesFile`. The functions `pieces_of` and `verified`
are for streams instead, whose pieces are in memory only one at a time.
"""

import hashlib
import io
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from itertools import accumulate
from pathlib import Path
from typing import Final, Protocol

from edgetrain import limits

#: Bytes that are in memory at once while a file is copied.
COPIED_BYTES: Final = limits.MIB


class Parted(Protocol):
    """Bytes of a known length, of which any range can be read with `part`. `Pieces` is one implementation."""

    def __len__(self) -> int: ...

    def part(self, offset: int, size: int) -> bytes: ...


class Pieces:
    """Bytes that consist of these buffers, in order. The buffers must not change while it is in use."""

    def __init__(self, buffers: Iterable[bytes | memoryview]) -> None:
        # The cast makes lengths and slices count bytes, whatever the type of a buffer's elements is.
        self._buffers = tuple(memoryview(buffer).cast("B") for buffer in buffers if len(buffer))
        # The offset of each buffer, followed by the total length.
        self._starts = tuple(accumulate(map(len, self._buffers), initial=0))

    def __iter__(self) -> Iterator[memoryview]:
        return iter(self._buffers)

    def __len__(self) -> int:
        return self._starts[-1]

    def __bytes__(self) -> bytes:
        return b"".join(self._buffers)

    def part(self, offset: int, size: int) -> bytes:
        """Return `size` bytes from `offset` on, or fewer at the end."""
        slices = []
        # This is the buffer that contains the byte at `offset`.
        index = bisect_right(self._starts, offset) - 1
        while size > 0 and index < len(self._buffers):
            begin = offset - self._starts[index]
            slices.append(self._buffers[index][begin : begin + size])
            offset = offset + len(slices[-1])
            size = size - len(slices[-1])
            index = index + 1
        return b"".join(slices)


type Body = bytes | Pieces


def buffers_of(body: Body) -> Iterable[bytes | memoryview]:
    """Return the buffers of a body, in order."""
    return body if isinstance(body, Pieces) else (body,)


def digest_of(body: Body) -> bytes:
    """Return the SHA-256 of a body."""
    digest = hashlib.sha256()
    for buffer in buffers_of(body):
        digest.update(buffer)
    return digest.digest()


def pieces_of(path: Path) -> Iterator[bytes]:
    """Yield a file's content in pieces of `COPIED_BYTES`."""
    with path.open("rb") as file:
        while piece := file.read(COPIED_BYTES):
            yield piece


def sha256_of_file(path: Path) -> str:
    """Return the SHA-256 of a file of any size, in hex."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def verified(pieces: Iterable[bytes], size: int | None, sha256: str, error: Exception) -> Iterator[bytes]:
    """Yield the pieces, and raise `error` if they do not have this SHA-256, or this size if one is given.

    The checksum is known only after the last piece, so the caller must not trust any of them before the end.
    """
    digest = hashlib.sha256()
    received = 0
    for piece in pieces:
        digest.update(piece)
        received += len(piece)
        # A stream that is too long is not read any further. The check below then raises.
        if size is not None and received > size:
            break
        yield piece
    if size not in (None, received) or digest.hexdigest() != sha256:
        raise error


class PiecesFile(io.RawIOBase):
    """A `Parted` as a file for reading. It is seekable, so that a request with this body can be retried."""

    def __init__(self, pieces: Parted) -> None:
        self._pieces = pieces
        self._position = 0

    def readable(self) -> bool:
        """Return True."""
        return True

    def seekable(self) -> bool:
        """Return True."""
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET, /) -> int:
        """Move to a position, and return it."""
        self._position = offset + {io.SEEK_SET: 0, io.SEEK_CUR: self._position, io.SEEK_END: len(self._pieces)}[whence]
        return self._position

    def read(self, size: int | None = -1, /) -> bytes:
        """Return the next `size` bytes, or all the rest."""
        part = self._pieces.part(self._position, len(self._pieces) if size is None or size < 0 else size)
        self._position += len(part)
        return part
