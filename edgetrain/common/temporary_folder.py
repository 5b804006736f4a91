"""A temporary folder that can outlive the block in which it was made."""

import tempfile
import weakref
from contextlib import ExitStack
from pathlib import Path

from edgetrain.common.scratch_folders import open_scratch


class TemporaryFolder:
    """A new folder that is deleted by `delete`, or else when nothing refers to this object any longer.

    It has copies of the user's data. So if this process is killed, the next one deletes it.
    """

    def __init__(self) -> None:
        stack = ExitStack()
        scratch = stack.enter_context(open_scratch(Path(tempfile.gettempdir())))
        # The names of scratch folders repeat, and caches know files by their paths.
        self.path = Path(tempfile.mkdtemp(prefix="edgetrain-", dir=scratch))
        self.delete = weakref.finalize(self, stack.close)
