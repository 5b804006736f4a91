"""The operations that write to a device's disk, and the atomic replacement of a file.

A device may lose power at any moment. The operations are methods of one class, so that a test can replace it, and end
the process or fill the disk at each step.
"""

import os
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import BinaryIO, Final

#: Suffix of a file that is not complete yet.
UNFINISHED: Final = ".part"


class Disk:
    """Makes all changes to a device's folder."""

    def write(self, file: BinaryIO, piece: bytes) -> None:
        """Append to an open file."""
        file.write(piece)

    def sync(self, file: BinaryIO) -> None:
        """Flush a file and wait until its bytes are on the disk."""
        file.flush()
        os.fsync(file.fileno())

    def replace(self, source: Path, target: Path) -> None:
        """Rename a file or a folder atomically."""
        source.replace(target)

    def sync_folder(self, folder: Path) -> None:
        """Wait until the names in a folder are on the disk."""
        handle = os.open(folder, os.O_RDONLY)
        try:
            os.fsync(handle)
        finally:
            os.close(handle)

    def remove(self, path: Path) -> None:
        """Remove a file, or a folder with its content; a missing path is not an error."""
        if path.is_dir():
            shutil.rmtree(path, ignore_errors=True)
        else:
            path.unlink(missing_ok=True)


def write_file(disk: Disk, path: Path, pieces: Iterable[bytes]) -> None:
    """Write a new file and wait until its bytes are on the disk.

    After a failure or an interruption it may be incomplete.
    """
    with path.open("wb") as file:
        for piece in pieces:
            disk.write(file, piece)
        disk.sync(file)


def replace_file(disk: Disk, path: Path, body: bytes) -> None:
    """Replace a file atomically: readers see the old or the new content, even after an interruption.

    Raises:
        OSError: it cannot be written (a full disk); the old content stays.
    """
    unfinished = path.with_name(path.name + UNFINISHED)
    try:
        write_file(disk, unfinished, [body])
        disk.replace(unfinished, path)
    except OSError:
        disk.remove(unfinished)
        raise
    disk.sync_folder(path.parent)
