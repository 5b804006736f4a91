"""Let one process at a time do a job, such as building the application, downloading a data set or editing a folder.

The locks are `flock`'s. They are advisory, so they keep out only code that takes the same lock. The system releases a
lock when its descriptor is closed, even if the process is killed. They are not re-entrant: a process that locks the
same path twice waits for itself.
"""

import fcntl
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path


@contextmanager
def locked(path: Path, on_wait: Callable[[], None] = lambda: None) -> Iterator[None]:
    """Lock an existing file during the block. If another process has locked it, call `on_wait` once, and wait.

    The file is neither read nor changed, so any file on which the processes agree can serve as the lock.
    """
    with path.open() as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            on_wait()
            fcntl.flock(file, fcntl.LOCK_EX)
        yield


@contextmanager
def lock_folder(folder: Path) -> Iterator[None]:
    """Lock a folder during the block, after waiting for other processes that have locked it.

    If the file system cannot lock the folder, the block runs without a lock.
    """
    handle = os.open(folder, os.O_RDONLY)
    try:
        with suppress(OSError):  # some network file systems lock no folders
            fcntl.flock(handle, fcntl.LOCK_EX)
        yield
    finally:
        os.close(handle)
