"""The temporary store of a simulation with very many clients.

Creating and deleting a file for each client's data would take most of the simulation's start and end. So small objects
of data sets are packed into one SQLite file, and all others are files as in `PrivateFolder`, the object
store in a temporary folder.
"""

import hashlib
import os
import sqlite3
import threading
import weakref
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from edgetrain import limits
from edgetrain.common.pieces import Body
from edgetrain.federated.headers import ByteSource, MemorySource
from edgetrain.storage.base import StoredObject, Written
from edgetrain.storage.folder import VERSION, FileWriter, PrivateFolder

#: Objects of data sets up to this size are packed.
PACKED_BYTES: Final = 64 * limits.KIB
PACKED_PREFIX: Final = "datasets/"
#: The number of objects that are written in one transaction.
TRANSACTION: Final = 1_000


class PackedFolder(PrivateFolder):
    """Keeps small objects of data sets in one SQLite file, and cannot delete them.

    Only one process may write. Others see its objects once it has stored one that is not packed,
    such as the data set's index.
    """

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self._path = f"{folder}.sqlite"
        self._lock = threading.Lock()
        #: By process, because a connection must not be used after a fork.
        self._connections: dict[int, sqlite3.Connection] = {}
        #: The keys that this process has packed. The base class has those of its files in `_digests`.
        self._packed: set[str] = set()
        #: Keys and bodies that wait for the next transaction.
        self._waiting: list[tuple[str, bytes]] = []

    def get(self, key: str, *, version_id: str | None = None) -> bytes:
        """Return the packed object's bytes, or else those of the key's file."""
        body = self._read(key)
        return super().get(key, version_id=version_id) if body is None else body

    def pieces(self, key: str) -> Iterator[bytes]:
        """Return a packed object as one piece, or else the pieces of the key's file."""
        body = self._read(key)
        return super().pieces(key) if body is None else iter([body])

    def find(self, key: str, *, version_id: str | None = None) -> StoredObject | None:
        """Return the size and SHA-256 of the packed object or of the key's file, or None."""
        body = self._read(key)
        return super().find(key, version_id=version_id) if body is None else _describe(key, body)

    def open(self, key: str, *, version_id: str, size: int) -> ByteSource:
        """Open the object for reading by ranges. A packed one is read into memory whole."""
        body = self._read(key)
        return super().open(key, version_id=version_id, size=size) if body is None else MemorySource(body)

    def put_once(self, key: str, body: Body, *, content_type: str = "") -> Written:
        """Store an object unless the key has one. A packed one waits in memory for the next transaction."""
        if not _is_packable(key) or len(body) > PACKED_BYTES:
            return super().put_once(key, body, content_type=content_type)
        # Only this process writes, so a key that it has not stored is free, and needs no query.
        if (key in self._packed or key in self._digests) and (standing := self.find(key)) is not None:
            return Written(standing, created=False)
        with self._lock:
            self._packed.add(key)
            self._waiting.append((key, bytes(body)))
        # An empty statement only writes the waiting objects.
        if len(self._waiting) >= TRANSACTION:
            self._execute("")
        return Written(_describe(key, bytes(body)), created=True)

    def writer(self, key: str) -> FileWriter:
        """Return a writer of an ordinary file: objects that are written in pieces are never packed."""
        # Other processes may learn of the packed objects from this one, so those are written first.
        if self._waiting:
            self._execute("")
        return super().writer(key)

    def keys(self, prefix: str) -> Iterator[str]:
        """Return the sorted keys that begin with `prefix`, of files and of packed objects."""
        # U+10FFFF is the last character, so this range has the keys that begin with the prefix.
        packed = self._execute("SELECT key FROM objects WHERE key >= ? AND key < ?", prefix, f"{prefix}\U0010ffff")
        return iter(sorted([*super().keys(prefix), *(key for (key,) in packed)]))

    def _read(self, key: str) -> bytes | None:
        rows = self._execute("SELECT body FROM objects WHERE key = ?", key) if _is_packable(key) else []
        return rows[0][0] if rows else None

    def _execute(self, statement: str, *values: str) -> list[Any]:
        """Write the waiting objects, and return the rows of a statement, which may be empty."""
        with self._lock:
            try:
                if (connection := self._connections.get(os.getpid())) is None:
                    # All threads of a process share its connection, which `_lock` makes safe.
                    connection = sqlite3.connect(self._path, check_same_thread=False)
                    # The file is temporary and need not survive a crash, so it has no journal and is never synced.
                    connection.executescript(
                        "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; "
                        "CREATE TABLE IF NOT EXISTS objects (key TEXT PRIMARY KEY, body BLOB)"
                    )
                    self._connections[os.getpid()] = connection
                    weakref.finalize(self, connection.close)
                if self._waiting:
                    with connection:
                        connection.executemany("INSERT OR IGNORE INTO objects VALUES (?, ?)", self._waiting)
                    self._waiting = []
                return connection.execute(statement, values).fetchall()
            except sqlite3.OperationalError as error:
                # A full disk or a missing folder is an `OSError` for an object in a file, so it is one here too.
                raise OSError(0, f"cannot be written or read: {error}", self._path) from error


def _is_packable(key: str) -> bool:
    return key.startswith(PACKED_PREFIX) and key.endswith(".safetensors")


def _describe(key: str, body: bytes) -> StoredObject:
    """Return the description of a packed object. A folder keeps no earlier versions, so `VERSION` is a constant."""
    return StoredObject(key, VERSION, hashlib.sha256(body).hexdigest(), len(body))
