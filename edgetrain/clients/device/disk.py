"""The operations that write to a device's disk, and the atomic replacement of a file.

A device may lose power at any moment, so the modules of this package store their files through a `Disk`, mostly with
`replace_file`. The operations are methods of one class so that a test can substitute its own, which ends the process or
simulates a full disk at each step.
"""

import os
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import BinaryIO, Final

#: Suffix of a file that is not complete yet.
UNFINISHED: Final = ".part"


class Disk:
    """The single steps by which a device writes, renames and removes its files. The class has no state."""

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
        """Wait until the names in a folder are on the disk. Until then, a power loss may undo a rename."""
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

    `pieces` are written one after the other. After a failure or an interruption the file may be incomplete.
    """
    with path.open("wb") as file:
        for piece in pieces:
            disk.write(file, piece)
        disk.sync(file)


def replace_file(disk: Disk, path: Path, body: bytes) -> None:
    """Replace a file atomically: readers see the old or the new content, even after an interruption.

    Raises:
        OSError: the file cannot be written, as on a full disk. The old content stays, unless only the last step has
            failed, which syncs the folder.
    """
    # The new content reaches the disk under another name first, so the rename never exposes a partial file.
    unfinished = path.with_name(path.name + UNFINISHED)
    try:
        write_file(disk, unfinished, [body])
        disk.replace(unfinished, path)
    except OSError:
        disk.remove(unfinished)
        raise
    disk.sync_folder(path.parent)
