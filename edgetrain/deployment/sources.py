"""Find the source files of a build: files of an application, and of the `edgetrain` package that it uses."""

from collections.abc import Iterable
from pathlib import Path
from typing import Final

from edgetrain.deployment.files import CHECKOUT

PACKAGE: Final = "edgetrain"


def root_of(application: Path, name: str) -> Path:
    """Return the folder that contains the file `name` (or pattern) of an application.

    A checkout has its own `edgetrain` package; any other application uses the installed one.
    """
    if name.startswith(f"{PACKAGE}/") and not (application / PACKAGE).is_dir():
        return CHECKOUT
    return application


def sources(application: Path, patterns: Iterable[str]) -> dict[str, Path]:
    """Return name -> file for all files that match the patterns, sorted by name."""
    files = {}
    for pattern in patterns:
        root = root_of(application, pattern)
        for path in root.glob(pattern):
            if path.is_file() and "__pycache__" not in path.parts:
                files[path.relative_to(root).as_posix()] = path
    return dict(sorted(files.items()))
