"""Object bodies: files named by their SHA-256. A stored file never changes, and is read anew for each use.

A body is deleted when nothing refers to it: no version of an object, no part of an upload, and no *row*, which is a
record that `localcloud.durable` has saved for the next start.

`receive` writes a body to a temporary file. `own` or `own_lastingly` then moves it to its name and counts a reference;
only the latter syncs it to disk, which parts of uploads do not need. `hold` counts a further reference to a stored
body. Each reference is a `DiskBuffer`, and closing it releases the reference.
"""

import hashlib
import os
import tempfile
import threading
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from localcloud.durable import Files
from localcloud.durable.bodies import locate_body
from localcloud.wsgi import CHUNK

INCOMING: Final = "incoming"
#: The MD5 of a piece of at least this size is computed on a second thread. For a smaller one, that would take longer.
THREAD_BYTES: Final = 1 << 17


@dataclass(frozen=True)
class Blob:
    """A stored body."""

    path: Path
    sha256: str
    size: int
    md5: bytes

    def read(self, start: int = 0, length: int | None = None) -> Iterator[bytes]:
        """Return `length` bytes from `start` in pieces.

        The file is opened immediately, because it may be deleted later.
        """
        return _pieces(self.path, start, self.size - start if length is None else length)

    def content(self) -> bytes:
        return self.path.read_bytes()


class _pieces:  # noqa: N801 (an iterator that opens at once and closes itself)
    def __init__(self, path: Path, start: int, length: int) -> None:
        self._left = length
        self._file = path.open("rb", buffering=0)
        self._file.seek(start)

    def __iter__(self) -> "_pieces":
        return self

    def __next__(self) -> bytes:
        piece = self._file.read(min(self._left, CHUNK)) if self._left else b""
        if not piece:
            self.close()
            raise StopIteration
        self._left -= len(piece)
        return piece

    def close(self) -> None:
        self._file.close()


class DiskBuffer:
    """Implements the interface of FakeKey's `_value_buffer` in moto for a blob."""

    def __init__(self, blob: Blob, store: "BlobStore | None") -> None:
        self.blob = blob
        self._store = store
        self._position = 0

    def seek(self, position: int, whence: int = 0) -> int:
        # Any non-zero `whence` is taken as "from the end". Seeking from the current position is not supported.
        self._position = self.blob.size + position if whence else position
        return self._position

    def read(self, size: int = -1) -> bytes:
        with self.blob.path.open("rb") as file:
            file.seek(self._position)
            data = file.read(size)
        self._position += len(data)
        return data

    def close(self) -> None:
        """Release the body when its version is deleted. Further calls have no effect."""
        store = self._store
        self._store = None
        if store is not None:
            store.release(self.blob)

    def borrowed(self) -> "DiskBuffer":
        """Return a view of the same body for a copy of the record. Closing the view has no effect."""
        return DiskBuffer(self.blob, None)


class BlobStore:
    """The folder of all bodies. Equal bodies are stored once, with a reference count."""

    def __init__(self, folder: Path, files: Files) -> None:
        self._folder = folder
        self._files = files
        self._incoming = folder / INCOMING
        self._incoming.mkdir(parents=True, exist_ok=True)
        self._lock = threading.RLock()  # reentrant, because garbage collection may release a version in any thread
        self._references: Counter[str] = Counter()

    def receive(self, pieces: Iterable[bytes]) -> Blob:
        """Write a body to a temporary file, and hash it. The caller then keeps it with `own`, or calls `discard`."""
        sha256 = hashlib.sha256()
        md5 = hashlib.md5(usedforsecurity=False)
        size = 0
        handle, name = tempfile.mkstemp(dir=self._incoming)
        incoming = Path(name)
        try:
            try:
                with ThreadPoolExecutor(1) as beside:  # MD5 takes as long as all the rest
                    hashing: Future[None] | None = None
                    for piece in pieces:
                        # MD5 needs the pieces in order, so the previous one must be finished first.
                        if hashing is not None:
                            hashing.result()
                        if len(piece) < THREAD_BYTES:
                            md5.update(piece)
                        else:
                            hashing = beside.submit(md5.update, piece)
                        self._files.write(handle, piece)
                        sha256.update(piece)
                        size += len(piece)
            finally:
                os.close(handle)
        except BaseException:
            incoming.unlink(missing_ok=True)
            raise
        return Blob(incoming, sha256.hexdigest(), size, md5.digest())

    def own(self, blob: Blob) -> DiskBuffer:
        """Add a reference to a blob, for the lifetime of this process."""
        return self._owned(blob, replaces=False)

    def own_lastingly(self, blob: Blob) -> DiskBuffer:
        """Add a reference to a received blob that survives restarts.

        The body is on disk under its name when this returns.
        """
        self._files.sync(blob.path)
        # An existing file may belong to a reference without this guarantee, so the synced file replaces it.
        buffer = self._owned(blob, replaces=True)
        self._files.sync_folder(buffer.blob.path.parent)
        return buffer

    def _owned(self, blob: Blob, *, replaces: bool) -> DiskBuffer:
        # The received file is moved to its name, or is dropped if an equal body is there and `replaces` is false.
        path = self.path_of(blob.sha256)
        with self._lock:
            if replaces or self._references[blob.sha256] == 0:
                if not path.parent.exists():
                    path.parent.mkdir()
                    self._files.sync_folder(self._folder)
                self._files.replace(blob.path, path)
            elif blob.path != path:
                blob.path.unlink(missing_ok=True)
            self._references[blob.sha256] += 1
        return DiskBuffer(Blob(path, blob.sha256, blob.size, blob.md5), self)

    def hold(self, blob: Blob) -> DiskBuffer:
        """Add a reference to a stored body, for a row or for the version that the row describes."""
        with self._lock:
            self._references[blob.sha256] += 1
        return DiskBuffer(blob, self)

    def hold_lastingly(self, sha256: str) -> DiskBuffer | None:
        """Add a reference that survives restarts to an existing body, or return None if there is none."""
        path = self.path_of(sha256)
        with self._lock:
            if self._references[sha256] == 0:
                return None
            self._references[sha256] += 1
        # It may be a part of an upload, which is not synced.
        self._files.sync(path)
        self._files.sync_folder(path.parent)
        # The MD5 is unknown here, and stays empty. The caller stores moto's large values, which need no ETag.
        return DiskBuffer(Blob(path, sha256, path.stat().st_size, b""), self)

    def release(self, blob: Blob) -> None:
        """Remove a reference to this body. Removing the last one deletes the file."""
        with self._lock:
            self._references[blob.sha256] -= 1
            if self._references[blob.sha256] <= 0:
                del self._references[blob.sha256]
                self._files.unlink(blob.path)

    def discard(self, blob: Blob) -> None:
        """Delete a received blob's temporary file. This has no effect once `own` has moved or dropped it."""
        if blob.path.parent == self._incoming:
            blob.path.unlink(missing_ok=True)

    def sweep(self) -> None:
        """Delete all files without references, which an interrupted process left behind."""
        with self._lock:
            for path in self._folder.glob("*/*"):
                if path.parent == self._incoming or self._references[path.name] == 0:
                    self._files.unlink(path)
            self._references = +self._references  # the unary plus drops the counts of zero

    def path_of(self, sha256: str) -> Path:
        return locate_body(self._folder, sha256)
