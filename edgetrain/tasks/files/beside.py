"""Let the file of a task from outside this package import the modules in its folder.

The folder is not added to `sys.path`. Python asks a `TaskFinder` instead, and only for modules that its usual finders
lack. That base class implements the import protocol, and calls `look_up`.
"""

import importlib
import sys
from collections.abc import Collection, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from typing import Final

from edgetrain.common.module_finders import TaskFinder
from edgetrain.common.text.python_sources import file_of_module


def make_importable(folder: Path, modules: Collection[str]) -> None:
    """Let a task's file import these modules from its folder. Modules that Python finds elsewhere take precedence.

    Modules that were imported from a task's folder before are forgotten, so that the file gets their current state.
    """
    # This puts the finder into Python's list of finders: behind the usual ones, and before those of other tasks.
    # It also forgets those of the `modules` that a task's finder has found before.
    _BESIDE.make_latest(modules)
    _BESIDE.folders = [str(folder), *(other for other in _BESIDE.folders if other != str(folder))]
    # Python caches the listings of folders, and might miss a file that was written since.
    importlib.invalidate_caches()
    # A module from one of these folders may also have been imported in the usual way, through `sys.path`.
    for name in modules:
        origin = getattr(sys.modules.get(name), "__file__", None)
        if origin is not None and any(file_of_module(Path(folder), name) == Path(origin) for folder in _BESIDE.folders):
            del sys.modules[name]


class _Beside(TaskFinder):
    """Finds modules in the folders of tasks' files, the latest task's first."""

    def __init__(self) -> None:
        self.folders: list[str] = []

    def look_up(self, name: str, path: Sequence[str] | None) -> ModuleSpec | None:
        # `path` is set for a module inside a package, which Python finds by that package's own folder.
        return PathFinder.find_spec(name, self.folders) if path is None else None


_BESIDE: Final = _Beside()
