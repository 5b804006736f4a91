"""Expand paths that users type."""

import os
from pathlib import Path


def from_home(path: str | Path) -> Path:
    """Replace a leading `~` by the home folder, and `~user` by another user's, as a shell does.

    If there is no such user, the path stays unchanged.
    """
    return Path(os.path.expanduser(path))  # noqa: PTH111 (Path.expanduser raises where there is no such user)
