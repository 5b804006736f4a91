"""A private temporary folder that does not stay for ever if its process is killed."""

import fcntl
import os
import re
import secrets
import shutil
import weakref
from contextlib import suppress
from pathlib import Path
from typing import Final

#: Matches what follows the prefix in the name of such a folder.
RANDOM_PART: Final = "[0-9a-f]{32}"


class LockedFolder:
    """A new folder in `parent`, whose name begins with `prefix`. It is removed by `delete`, or else with this object.

    It is locked until then. Each new one removes the unlocked ones with its prefix, which killed processes have left.
    """

    def __init__(self, parent: Path, prefix: str) -> None:
        remove_unlocked(parent, prefix)
        self.path, handle = _new_folder(parent, prefix)
        self.delete = weakref.finalize(self, _remove, self.path, handle, os.getpid())


def _new_folder(parent: Path, prefix: str) -> tuple[Path, int]:
    """Create a folder, and return it with the handle that locks it.

    Until it is locked, another process may take it for abandoned and remove it. In that case another one is created.
    """
    while True:
        path = parent / f"{prefix}{secrets.token_hex(16)}"
        path.mkdir(mode=0o700)
        with suppress(FileNotFoundError):
            handle = os.open(path, os.O_RDONLY)
            # This waits while `remove_unlocked` in another process holds its exclusive lock. The folder is then gone.
            fcntl.flock(handle, fcntl.LOCK_SH)
            if path.exists():
                return path, handle
            os.close(handle)


def remove_unlocked(parent: Path, prefix: str) -> None:
    """Remove the folders that no process has locked. A lock ends with its process, even if that is killed."""
    for path in parent.glob(f"{prefix}*"):
        if re.fullmatch(RANDOM_PART, path.name.removeprefix(prefix)):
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
