"""Folders for files that all projects and clouds of a user share, and that can be recreated."""

import os
import stat
import tempfile
from collections.abc import Mapping
from pathlib import Path


def cache_folder(name: str) -> Path:
    """Return `edgetrain/NAME` in the user's cache folder. It may not exist, and may not be writable.

    A user without a home folder gets a private folder in the temporary directory, which is created here.
    """
    base = os.environ.get("XDG_CACHE_HOME")
    if not base:
        try:
            base = str(Path.home() / ".cache")
        except RuntimeError:  # no HOME, and no entry in the user database: a container
            return _temporary_folder(name)
    return Path(base) / "edgetrain" / name


def writable_folder(name: str) -> Path:
    """Create and return `cache_folder(name)`; if it is not writable, use a private folder in the temporary directory.

    Raises:
        OSError: neither can be written.
    """
    folder = cache_folder(name)
    return folder if _is_writable(folder) else _temporary_folder(name)


def caches_elsewhere(variables: Mapping[str, str]) -> dict[str, str]:
    """Return environment variables that move other programs' download caches, if the home folder is not writable.

    Those programs do not look for another place themselves.
    `variables` maps the name of a folder to the variable that a program reads.
    """
    if os.access(os.path.expanduser("~"), os.W_OK):  # noqa: PTH111 (`Path.home` fails for a user without one)
        return {}
    return {variable: str(writable_folder(name)) for name, variable in variables.items()}


def _is_writable(folder: Path) -> bool:
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError:
        return False
    return os.access(folder, os.W_OK)


def _temporary_folder(name: str) -> Path:
    """Return a private folder in the temporary directory. Raise `PermissionError` if it is not private."""
    own = Path(tempfile.gettempdir(), f"edgetrain-{os.getuid()}")
    own.mkdir(mode=0o700, exist_ok=True)
    # Another user could have created this name first. So it has to be a real folder and no link, belong to this user,
    # and give no permission to anyone else.
    status = own.lstat()
    if not stat.S_ISDIR(status.st_mode) or status.st_uid != os.getuid() or stat.S_IMODE(status.st_mode) & 0o077:
        raise PermissionError(f"{own} is not this user's own")
    (own / name).mkdir(exist_ok=True)
    return own / name
