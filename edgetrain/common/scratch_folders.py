"""Hidden folders in which files are written until they are complete.

`whole_files.py` and `whole_folders.py` create one next to their target, so that a rename can put the result in place. A
process holds a lock on its scratch folder, which the system releases when the process ends. So a folder that is not
locked was left by a killed process, and the next writer removes it.
"""

import fcntl
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Final

#: A scratch folder's name is this prefix and a number. It does not contain the target's name, which may already have
#: the greatest length that the file system allows.
PREFIX: Final = ".edgetrain-unfinished-"
#: `remove_abandoned` always checks this many numbers, because a folder may be abandoned although those with lower
#: numbers are gone.
MIN_CHECKED: Final = 4


def is_scratch(name: str) -> bool:
    """Return whether a name is that of a scratch folder."""
    return name.startswith(PREFIX)


@contextmanager
def open_scratch(parent: Path) -> Iterator[Path]:
    """Yield an empty hidden folder in `parent` that only this user can enter, and remove it afterwards.

    Raises:
        OSError: it cannot be created.
    """
    remove_abandoned(parent)
    # The folder gets the lowest free number, so several writers can work in one `parent` at the same time.
    numbers = count()
    handle = None
    while handle is None:
        scratch = parent / f"{PREFIX}{next(numbers)}"
        handle = create_locked(scratch)
    try:
        yield scratch
    finally:
        shutil.rmtree(scratch, ignore_errors=True)  # the next writer tries again
        os.close(handle)


def remove_abandoned(parent: Path) -> None:
    """Remove the scratch folders that killed processes have left in `parent`.

    They are numbered from 0, so that a large `parent` need not be listed. The search ends at the first missing number,
    once `MIN_CHECKED` numbers are checked.
    """
    for number in count():
        scratch = parent / f"{PREFIX}{number}"
        if os.path.lexists(scratch):
            remove_unlocked(scratch)
        elif number >= MIN_CHECKED - 1:
            return


def remove_unlocked(folder: Path) -> None:
    """Remove a folder that `create_locked` has made, unless its process still holds the lock."""
    with suppress(OSError):  # it is in use, is another user's, or cannot be locked here
        handle = _open_folder(folder)
        try:
            fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if _is_still_named(handle, folder):
                shutil.rmtree(folder)
        finally:
            os.close(handle)


def create_locked(folder: Path) -> int | None:
    """Create a folder that only this user can enter, and return the descriptor that locks it until it is closed.

    Return None if the folder exists already, or if another process removes or uses it before it is locked.
    """
    try:
        folder.mkdir(mode=0o700)
    except FileExistsError:
        return None
    handle = wait_for_lock(folder)
    # Between `mkdir` and the lock, another process may have removed the folder as abandoned, and created its own with
    # this name. So a folder that has content is not ours.
    if handle is not None and os.listdir(handle):  # noqa: PTH208 (it is a descriptor)
        os.close(handle)
        return None
    return handle


def wait_for_lock(folder: Path) -> int | None:
    """Lock a folder once no other process does, and return the descriptor; None if the folder is gone by then."""
    try:
        handle = _open_folder(folder)
    except FileNotFoundError, NotADirectoryError:
        return None
    try:
        with suppress(OSError):  # some network file systems have no locks
            fcntl.flock(handle, fcntl.LOCK_EX)
    except BaseException:
        os.close(handle)
        raise
    if _is_still_named(handle, folder):
        return handle
    os.close(handle)
    return None


def _open_folder(folder: Path) -> int:
    """Return a folder's descriptor. A file or a symbolic link raises `OSError`."""
    return os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)


def _is_still_named(handle: int, folder: Path) -> bool:
    """Return whether an open folder still has this path.

    Between opening and locking it, another process may have removed it, and created a new one with the same name.
    """
    try:
        return os.path.samestat(os.fstat(handle), folder.lstat())
    except FileNotFoundError:
        return False
