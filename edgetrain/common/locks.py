"""Let one process at a time build a part of the application."""

import fcntl
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Lock an existing file during the block, after waiting for other processes that have locked it."""
    with path.open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield
