"""Let Python import the modules that belong to a user's task, such as a helper next to the task's file.

Each loaded task can put a `TaskFinder` at the end of `sys.meta_path`. Two tasks in one process may have modules of the
same name, so the finder of the latest task comes first, and displaces the other's modules.
"""

import sys
from abc import abstractmethod
from collections.abc import Iterable, Sequence
from importlib.abc import MetaPathFinder
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Final


class TaskFinder(MetaPathFinder):
    """The base class of finders that Python asks for the modules which it does not find elsewhere."""

    @abstractmethod
    def look_up(self, name: str, path: Sequence[str] | None, /) -> ModuleSpec | None:
        """Return a module's spec, or None. `path` is that of its package."""

    def find_spec(
        self, name: str, path: Sequence[str] | None, _target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        """Return a module's spec, or None, and remember that it is a task's."""
        if (spec := self.look_up(name, path)) is not None:
            _FOUND.add(name)
        return spec

    def make_latest(self, modules: Iterable[str]) -> None:
        """Put this finder before those of other tasks, and forget these modules if a task has imported them."""
        others = [finder for finder in sys.meta_path if isinstance(finder, TaskFinder) and finder is not self]
        sys.meta_path[:] = [*(finder for finder in sys.meta_path if not isinstance(finder, TaskFinder)), self, *others]
        # Whole packages are forgotten, by their top-level names, so that the next import finds this task's own.
        if stale := _FOUND & {name.partition(".")[0] for name in modules}:
            for name in [name for name in sys.modules if name.partition(".")[0] in stale]:
                del sys.modules[name]


def is_of_a_task(module: str) -> bool:
    """Return whether a task's finder has found the module of this name."""
    return module in _FOUND


#: The names of all modules that any task's finder has found.
_FOUND: Final[set[str]] = set()
