"""Store the large byte strings of moto's records, such as the code of functions, as files outside the records' rows.

The embedded cloud saves moto's records as rows of its database. A large value, a *body*, goes into the `BlobStore` that
also has the bodies of S3's objects, and the row has only its *name*, its SHA-256. That store deletes a file once
nothing refers to it. Each `DiskBuffer` is one reference, and closing it releases that.

While a row is saved or loaded, `keep` and `read` collect the names of its bodies in the set `named`. The caller then
passes that set to `name_in`.
"""

import hashlib
from collections.abc import Set
from mmap import ACCESS_READ, mmap
from pathlib import Path

from localcloud.durable import Row
from localcloud.errors import StoreUnreadable
from localcloud.s3.blobs import Blob, BlobStore, DiskBuffer


class Bodies:
    """Large bodies, which rows refer to by SHA-256."""

    def __init__(self, blobs: BlobStore) -> None:
        self._blobs = blobs
        # A body's name -> the reference that keeps its file.
        self._buffers: dict[str, DiskBuffer] = {}
        #: By `id`: bodies with known names. The reference prevents the `id` from being reused.
        self._known: dict[int, tuple[bytes | mmap, str]] = {}
        # A row's kind, owner and name (`row[:3]`, which identify it) -> names of its bodies.
        self._rows: dict[tuple[str, str, str], Set[str]] = {}

    def keep(self, body: bytes | mmap, named: set[str]) -> str:
        """Store a body. Return its name once it is on disk, and add the name to `named`."""
        # moto's records pass the same object at every save, so a body is hashed only the first time.
        _, sha256 = self._known.get(id(body)) or (body, hashlib.sha256(body).hexdigest())
        if sha256 not in self._buffers:
            # An equal body may already be stored, for example as the S3 object from which a function's code came.
            # Otherwise `receive` writes a new file. "Lastingly" means that the file is synced, and survives a crash.
            stored = self._blobs.hold_lastingly(sha256)
            self._buffers[sha256] = stored or self._blobs.own_lastingly(self._blobs.receive([bytes(body)]))
        self._known[id(body)] = (body, sha256)
        named.add(sha256)
        return sha256

    def read(self, sha256: str, named: set[str]) -> bytes | mmap:
        """Return a body by its name: a view of its file, so that layers of functions take no memory.

        Raises `StoreUnreadable`.
        """
        # Each name in `_buffers` also has a body in `_known`, which records with the same body share.
        if sha256 in self._buffers:
            named.add(sha256)
            return next(body for body, name in self._known.values() if name == sha256)
        path = self._blobs.path_of(sha256)
        body = _opened(path, sha256)
        if body is None:
            raise StoreUnreadable(
                f"{path}, a body in moto's records, is missing or incomplete",
                "put the file back as it was, or choose another --data-dir",
            )
        # The blob's MD5 stays empty, because only S3's objects need one.
        self._buffers[sha256] = self._blobs.hold(Blob(path, sha256, len(body), b""))
        self._known[id(body)] = (body, sha256)
        named.add(sha256)
        return body

    def name_in(self, row: Row, named: Set[str]) -> None:
        """Record the bodies that a row refers to."""
        if named:
            self._rows[row[:3]] = named
        else:
            self._rows.pop(row[:3], None)

    def release(self) -> None:
        """Release bodies that no row refers to. Call this after the rows are on disk."""
        named = {sha256 for names in self._rows.values() for sha256 in names}
        for sha256 in self._buffers.keys() - named:
            self._buffers.pop(sha256).close()
        self._known = {key: (body, sha256) for key, (body, sha256) in self._known.items() if sha256 in named}


def _opened(path: Path, sha256: str) -> mmap | None:
    """Return a view of a file if it has this SHA-256."""
    try:
        with path.open("rb") as file:
            if hashlib.file_digest(file, "sha256").hexdigest() != sha256:
                return None
            return mmap(file.fileno(), 0, access=ACCESS_READ)
    except FileNotFoundError:
        return None
