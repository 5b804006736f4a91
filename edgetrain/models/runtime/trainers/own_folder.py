"""The folder of a running trainer's `__file__`: its own copy of the code and of the files that it names.

A trainer may open files next to its `__file__`, and may also write there. `OwnFolder.fill` restores the folder before
each call. To avoid copying large files again, each complete copy gets a fixed modification time, which any write
changes.

A *trainer* is a user's own training code, which a task brings in place of a Keras model.
"""

import fcntl
import os
import re
import secrets
import shutil
import tempfile
import weakref
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final

PREFIX: Final = "edgetrain-trainer-"
NAME: Final = f"{PREFIX}[0-9a-f]{{32}}"
#: Matches such a folder's path in a message.
IN_TEXT: Final = re.compile(rf"[^\s'\"]*/{NAME}/?")
#: The time of every complete copy, in nanoseconds: the year 2001. Writing to a file changes it.
COPIED_AT: Final = 10**18


class OwnFolder:
    """A new folder in `parent`, by default in the temporary directory. It is removed with this object.

    It is locked until then. Each new `OwnFolder` removes the unlocked ones in its parent, which killed processes left.
    """

    def __init__(self, parent: Path | None) -> None:
        parent = Path(parent or tempfile.gettempdir()).resolve()
        parent.mkdir(parents=True, exist_ok=True)
        _remove_abandoned(parent)
        self.path, handle = _new_folder(parent)
        weakref.finalize(self, _remove, self.path, handle, os.getpid())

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


def _new_folder(parent: Path) -> tuple[Path, int]:
    """Create a folder, and return it with the handle that locks it.

    Until it is locked, another process may take it for abandoned and remove it. In that case another one is created.
    """
    while True:
        path = parent / f"{PREFIX}{secrets.token_hex(16)}"
        path.mkdir(mode=0o700)
        with suppress(FileNotFoundError):
            handle = os.open(path, os.O_RDONLY)
            # This waits while `_remove_abandoned` in another process holds its exclusive lock. The folder is then gone.
            fcntl.flock(handle, fcntl.LOCK_SH)
            if path.exists():
                return path, handle
            os.close(handle)


def _remove_abandoned(parent: Path) -> None:
    """Remove the folders that no process has locked. A lock ends with its process, even if that is killed."""
    for path in parent.glob(f"{PREFIX}*"):
        if re.fullmatch(NAME, path.name):
            with suppress(OSError):  # it is in use, is another user's, or was just removed
                handle = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
                try:
                    fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    shutil.rmtree(path)
                finally:
                    os.close(handle)


def _remove(path: Path, handle: int, owner: int) -> None:
    """Release the lock's handle, and remove the folder if this is the process `owner`, which created it."""
    if os.getpid() == owner:  # and not a fork of it, such as a data loader's worker
        shutil.rmtree(path, ignore_errors=True)
    os.close(handle)
