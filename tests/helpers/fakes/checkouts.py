"""Checkouts with one small file for each part of an artifact."""

from collections.abc import Iterable
from pathlib import Path

from edgetrain.common.whole_files import write_files
from tests.helpers.project import ROOT


def write_checkout(folder: Path, patterns: Iterable[str]) -> Path:
    """Write a file that matches each pattern, and return the folder. A package gets an empty `module.py`."""
    names = [f"{pattern}/*.py" if (ROOT / pattern).is_dir() else pattern for pattern in patterns]
    write_files(folder, {name.replace("*", "module"): b"" for name in names})
    return folder
