"""The folder of a running trainer's `__file__`: its own copy of the code and of the files that it names.

A trainer may open files next to its `__file__`, and may also write there. `OwnFolder.fill` restores the folder before
each call. To avoid copying large files again, each complete copy gets a fixed modification time, which any write
changes.

A *trainer* is a user's own training code, which a task brings in place of a Keras model.
"""

import os
import re
import shutil
import tempfile
from collections.abc import Callable, Collection, Iterable
from pathlib import Path, PurePosixPath
from typing import Final

from edgetrain.common.temporary_folder import RANDOM_PART, TemporaryFolder

PREFIX: Final = "edgetrain-trainer-"
#: Matches such a folder's path in a message.
IN_TEXT: Final = re.compile(rf"[^\s'\"]*/{PREFIX}{RANDOM_PART}/?")
#: The time of every complete copy, in nanoseconds: the year 2001. Writing to a file changes it.
COPIED_AT: Final = 10**18


class OwnFolder(TemporaryFolder):
    """A new folder in `parent`, by default in the temporary directory. It is removed with this object."""

    def __init__(self, parent: Path | None) -> None:
        parent = Path(parent or tempfile.gettempdir()).resolve()
        parent.mkdir(parents=True, exist_ok=True)
        super().__init__(parent, PREFIX)

    def fill(self, names: Collection[str], content: Callable[[str], Iterable[bytes]]) -> None:
        """Give the folder exactly these files: write those that are missing or were changed, and remove all others.

        `names` are relative paths with forward slashes. `content` returns the bytes of such a file in pieces.
        """
        folders = {parent.as_posix() for name in names for parent in PurePosixPath(name).parents}
        kept = set(self._tidy(self.path, names, folders))
        for name in names:
            if name not in kept:
                path = self.path / name
                path.parent.mkdir(parents=True, exist_ok=True)
                try:
                    with path.open("wb") as file:
                        file.writelines(content(name))
                except OSError as error:
                    # An error of writing, such as a full disk, names no file, so the path is added.
                    raise OSError(error.errno, error.strerror, error.filename or str(path)) from error
                os.utime(path, ns=(COPIED_AT, COPIED_AT))

    def _tidy(self, folder: Path, names: Collection[str], folders: Collection[str]) -> Iterable[str]:
        """Remove what does not belong below a folder, and yield the files that stay."""
        for path in list(folder.iterdir()):
            name = path.relative_to(self.path).as_posix()
            is_folder = path.is_dir() and not path.is_symlink()
            if is_folder and name in folders:
                yield from self._tidy(path, names, folders)
            elif is_folder:
                shutil.rmtree(path)
            elif name in names and path.lstat().st_mtime_ns == COPIED_AT:
                yield name
            else:
                path.unlink()
