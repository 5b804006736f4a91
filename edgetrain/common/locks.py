"""Let one process at a time do a job, such as building the application, downloading a data set or editing a folder.

The locks are `flock`'s. They are advisory, so they keep out only code that takes the same lock. The system releases a
lock when its descriptor is closed, even if the process is killed. They are not re-entrant: a process that locks the
same path twice waits for itself.
"""

import fcntl
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def locked(path: Path, on_wait: Callable[[], None] = lambda: None) -> Iterator[None]:
    """Lock an existing file or folder during the block. It is not changed, so any path can serve as the lock.

    If it is locked already, call `on_wait` once, and wait. To refuse instead of waiting, `on_wait` raises an error.
    If the file system cannot lock a folder, the block runs without a lock.
    """
    # NFS locks only a file that is open for writing. Elsewhere a read-only file can be locked, too.
    is_writable_file = path.is_file() and os.access(path, os.W_OK)
    handle = os.open(path, os.O_RDWR if is_writable_file else os.O_RDONLY)
    try:
        try:
            fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            on_wait()
            fcntl.flock(handle, fcntl.LOCK_EX)
        except OSError:
            if not path.is_dir():  # some network file systems lock no folders
                raise
        yield
    finally:
        os.close(handle)


def is_locked(path: Path) -> bool:
    """Return whether any thread or process is in a block of `locked` for this path. A missing path is not locked."""
    try:
        handle = os.open(path, os.O_RDONLY)
    except FileNotFoundError:
        return False
    try:
        # A shared lock is refused at once while `locked` holds the exclusive one.
        fcntl.flock(handle, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(handle)
    return False
