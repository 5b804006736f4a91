"""The file operations that make data durable, in one class. Tests replace it to observe their order.

*Durable* data survive a crash or a power loss. To replace a file durably, a caller writes it under another name, and
then calls `sync`, `replace` and `sync_folder`, in this order. The callers are `store.py`, `starts.py` and
`s3/blobs.py`.
"""

import os
import sqlite3
from pathlib import Path


class Files:
    """Performs every write of the durable store."""

    def write(self, handle: int, piece: bytes) -> None:
        """Write all bytes to an open file."""
        view = memoryview(piece)
        # `os.write` may write only a part, and returns how many bytes it has written.
        while view:
            view = view[os.write(handle, view) :]

    def sync(self, path: Path) -> None:
        """Return once a file's content is on disk."""
        _sync(path)

    def replace(self, source: Path, target: Path) -> None:
        """Rename a file atomically."""
        source.replace(target)

    def sync_folder(self, folder: Path) -> None:
        """Return once the names in a folder are on disk. Until then, a power loss may undo a rename."""
        _sync(folder)

    def unlink(self, path: Path) -> None:
        """Remove a file, if it exists."""
        path.unlink(missing_ok=True)

    def commit(self, database: sqlite3.Connection) -> None:
        """Commit a transaction. With `synchronous = full`, SQLite returns once it is on disk."""
        database.execute("commit")


def _sync(path: Path) -> None:
    """Wait until a file or a folder is on disk. `fsync` covers all writes to it, through whichever handle."""
    handle = os.open(path, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)
