"""Measure how much of its temporary storage (/tmp in Lambda) a function process uses.

In the embedded cloud, that storage is an ordinary folder without a quota. So `process.py` measures it from time to
time, and compares the result with the function's configured size.
"""

import os
import stat
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from localcloud import system


def measure_storage(folder: Path, pid: int) -> int:
    """Return the bytes that the files in a folder take on disk.

    On Linux, deleted files count too while the function's process, `pid`, has them open.
    """
    sizes = {}
    for path in (*_list_files(folder), *_list_open_files(folder, pid)):
        with suppress(OSError):  # the function has deleted or closed it meanwhile
            # A link in the folder is not followed, but a descriptor in /proc must be. Sizes are kept by inode, so a
            # file that is both listed and open counts once.
            status = path.lstat() if path.is_relative_to(folder) else path.stat()
            if stat.S_ISREG(status.st_mode):
                # `st_blocks` counts units of 512 bytes. It leaves out the holes of a sparse file, which take no room.
                sizes[status.st_ino] = min(status.st_size, status.st_blocks * 512)
    return sum(sizes.values())


def _list_files(folder: Path) -> Iterator[Path]:
    for parent, _, names in os.walk(folder):
        yield from (Path(parent, name) for name in names)


def _list_open_files(folder: Path, pid: int) -> Iterator[Path]:
    """Yield the process's descriptors in /proc that lead into the folder.

    They are the only way to reach a file without a name, such as a `tempfile.TemporaryFile`.
    """
    # The cloud does not use /proc on other systems than Linux, or if it is told to behave as it does there.
    if system.PORTABLE:
        return
    inside = f"{folder.resolve()}/"
    with suppress(OSError), os.scandir(system.PROCESSES / str(pid) / "fd") as entries:  # the process may have ended
        for entry in entries:
            with suppress(OSError):
                if os.readlink(entry).startswith(inside):  # noqa: PTH115 (pathlib would slow down every invocation)
                    yield Path(entry)
