"""A temporary folder that can outlive the block in which it was made."""

import shutil
import tempfile
import weakref
from pathlib import Path


class TemporaryFolder:
    """A new folder that is deleted by `delete`, or else when nothing refers to this object any longer."""

    def __init__(self) -> None:
        self.path = Path(tempfile.mkdtemp(prefix="edgetrain-"))
        self.delete = weakref.finalize(self, shutil.rmtree, self.path, ignore_errors=True)
