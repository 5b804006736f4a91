"""Open the bytes of a table's file. Those of a compressed file are its content.

Readers pass over a text several times, and seek in it. So a compressed file is unpacked once, into a `Spool`. That
proves that it is whole before any row is used. The content lives as long as one of its readers, a holder of `unpack`'s
result, or the current `keep_parsed_files` block.
"""

import io
from bisect import bisect_right
from collections.abc import Hashable, Iterator
from functools import partial
from itertools import batched
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, Final, override
from weakref import WeakValueDictionary

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.phases import track
from edgetrain.common.spool import Spool, SpooledArray
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.archives import decompress, find_compression
from edgetrain.inputs.tables.line_limits import PART_BYTES, check_text, read_parts
from edgetrain.inputs.tables.parsed_files import recall

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

#: This many parts are stored as one array.
STORED_PARTS: Final = 16


class UnpacksTooLarge(DataFileInvalid):
    """A compressed file has more content than its reader takes."""


class Content:
    """What a compressed file has. `starts` has the offset of each of the `arrays`, and then the size of all."""

    def __init__(self, path: Path, compression: str, max_bytes: int | None, spool: Spool) -> None:
        self.arrays: list[Array | SpooledArray] = []
        self.starts = [0]
        with path.open("rb") as file:
            stored = self._store(path, decompress(path, file, compression), max_bytes, spool)
            parts = track(f"Unpacking {path.name}", stored, path.stat().st_size, file.tell)
            # Checking now refuses a line without an end before it has filled the disk.
            self.longest_line = check_text(parts, str(path))

    @property
    def size(self) -> int:
        """The number of its bytes."""
        return self.starts[-1]

    def _store(self, path: Path, parts: Iterator[bytes], max_bytes: int | None, spool: Spool) -> Iterator[bytes]:
        for batch in batched(parts, STORED_PARTS, strict=False):
            self.arrays.append(spool.put(np.frombuffer(b"".join(batch), np.uint8)))
            self.starts.append(self.size + len(self.arrays[-1]))
            if max_bytes is not None and self.size > max_bytes:
                raise UnpacksTooLarge(f"{path} has more than {max_bytes:,} bytes when it is unpacked")
            yield from batch


class _ContentReader(io.RawIOBase):
    """A `Content` as a file."""

    def __init__(self, content: Content) -> None:
        self._content = content
        self._position = 0

    @override
    def readable(self) -> bool:
        return True

    @override
    def seekable(self) -> bool:
        return True

    @override
    def seek(self, offset: int, whence: int = io.SEEK_SET, /) -> int:
        self._position = offset + (0, self._position, self._content.size)[whence]
        return self._position

    @override
    def readinto(self, buffer: "WriteableBuffer", /) -> int:
        starts = self._content.starts
        if self._position >= starts[-1]:
            return 0
        room = memoryview(buffer).cast("B")
        at = bisect_right(starts, self._position) - 1
        begin = self._position - starts[at]
        part = self._content.arrays[at][begin : begin + len(room)]
        room[: len(part)] = part.data
        self._position += len(part)
        return len(part)


#: The contents that are still in use, by their file and its state.
_CONTENTS: Final = WeakValueDictionary[Hashable, Content]()


def unpack(path: Path, max_bytes: int | None = None) -> Content | None:
    """Return a compressed file's content, or None for any other file. While it is held, `open_bytes` reads from it.

    Raises:
        UnpacksTooLarge: the content has more than `max_bytes`.
        DataFileInvalid: the file is damaged, has several files, or has a line that is too long.
    """
    if not path.is_file() or (compression := find_compression(path)) is None:
        return None
    status = path.stat()
    key = path.absolute(), status.st_ino, status.st_mtime_ns, status.st_size
    if (content := _CONTENTS.get(key)) is None:
        content = _CONTENTS[key] = recall(path, "its content", partial(Content, path, compression, max_bytes))
    return content


def open_bytes(path: Path, body: bytes | None = None) -> BinaryIO:
    """Open a file, or the `body` of a request in its place. Raises as `unpack` does."""
    if body is not None:
        return io.BytesIO(body)
    content = unpack(path)
    return path.open("rb") if content is None else io.BufferedReader(_ContentReader(content))


def count_bytes(path: Path, body: bytes | None = None) -> int:
    """Return how many bytes `open_bytes` gives."""
    with open_bytes(path, body) as file:
        return file.seek(0, io.SEEK_END)


def stream_bytes(path: Path) -> Iterator[bytes]:
    """Yield what `open_bytes` gives, in parts, and keep nothing. Raises as `decompress` does."""
    compression = find_compression(path)
    with path.open("rb") as file:
        yield from read_parts(file) if compression is None else decompress(path, file, compression)


def read_beginning(path: Path, size: int = PART_BYTES) -> bytes:
    """Return the first bytes that `open_bytes` gives, without unpacking the others. Raises as `decompress` does."""
    beginning = bytearray()
    for part in stream_bytes(path):
        beginning += part
        if len(beginning) >= size:
            break
    return bytes(beginning[:size])


def measure_longest_line(path: Path, body: bytes | None) -> int:
    """Return a length that no line exceeds. Raises `DataFileInvalid` if a line is too long."""

    def check() -> int:
        with open_bytes(path, body) as opened:
            return check_text(read_parts(opened), str(path))

    if body is not None:
        return check()
    content = unpack(path)
    return recall(path, "the longest line", lambda _: check()) if content is None else content.longest_line
