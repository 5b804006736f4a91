"""Keep imports of moved modules working: an earlier name is another name of the same module."""

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import Final

#: Earlier name -> today's name, for what the manual or a notebook has shown. A package's entry covers its modules.
MOVED: Final = {
    "edgetrain.cli.drawing": "edgetrain.detection.drawing",
    "edgetrain.client": "edgetrain.sdk",
    "edgetrain.local": "edgetrain.deployment",
}


def current_name(name: str) -> str | None:
    """Return today's name of a module, or None if it has not moved."""
    for earlier, current in MOVED.items():
        if name == earlier or name.startswith(f"{earlier}."):
            return current + name.removeprefix(earlier)
    return None


class _MovedModules(MetaPathFinder, Loader):
    """Imports a module by its earlier name."""

    def find_spec(
        self, fullname: str, _path: Sequence[str] | None = None, _target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        current = current_name(fullname)
        return None if current is None or find_spec(current) is None else ModuleSpec(fullname, self)

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(str(current_name(module.__name__)))


def accept_earlier_names() -> None:
    """Let `import` find the modules of `MOVED`."""
    sys.meta_path.insert(0, _MovedModules())
