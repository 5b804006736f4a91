"""A private temporary folder that can outlive its block, and does not stay for ever if its process is killed."""

import os
import re
import secrets
import shutil
import tempfile
import weakref
from pathlib import Path
from typing import Final

from edgetrain.common.scratch_folders import create_locked, remove_unlocked

#: Matches what follows the prefix in the name of such a folder.
RANDOM_PART: Final = "[0-9a-f]{32}"


class TemporaryFolder:
    """A new folder that is deleted by `delete`, or else when nothing refers to this object any longer.

    It may have copies of the user's data, so it is locked until then. Each new one removes the unlocked ones with its
    prefix, which killed processes have left.
    """

    def __init__(self, parent: Path | None = None, prefix: str = "edgetrain-") -> None:
        """Create it in `parent`, by default in the temporary directory. Its name begins with `prefix`."""
        parent = parent or Path(tempfile.gettempdir())
        for path in parent.glob(f"{prefix}*"):
            if re.fullmatch(RANDOM_PART, path.name.removeprefix(prefix)):
                remove_unlocked(path)
        # Until it is locked, another process may take it for abandoned and remove it. Then another one is created.
        handle = None
        while handle is None:
            self.path = parent / f"{prefix}{secrets.token_hex(16)}"
            handle = create_locked(self.path)
        self.delete = weakref.finalize(self, _remove, self.path, handle, os.getpid())


def _remove(path: Path, handle: int, owner: int) -> None:
    """Release the lock's handle, and remove the folder if this is the process `owner`, which created it."""
    if os.getpid() == owner:  # and not a fork of it, such as a data loader's worker
        shutil.rmtree(path, ignore_errors=True)
    os.close(handle)
