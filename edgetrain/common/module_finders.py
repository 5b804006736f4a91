"""Let Python import the modules that belong to a user's task, such as a helper next to the task's file.

Each loaded task can put a `TaskFinder` at the end of `sys.meta_path`, the list of finders that Python asks in turn for
an import. Two tasks in one process may have modules of the same name, so the finder of the latest task comes first, and
displaces the other's modules.

There are two subclasses: `tasks/files/beside.py` finds the modules next to a task's file, and
`models/runtime/trainers/code.py` those that are delivered with a task's own trainer.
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
        """Return a module's spec, or None. `path` is the `__path__` of its package, or None for a top-level module."""

    def find_spec(
        self, name: str, path: Sequence[str] | None, _target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        """Answer Python's import system with the result of `look_up`, and remember that the module is a task's."""
        if (spec := self.look_up(name, path)) is not None:
            _FOUND.add(name)
        return spec

    def make_latest(self, modules: Iterable[str]) -> None:
        """Install this finder after Python's own finders, but before those of other tasks.

        `modules` are the names of this task's modules. Those that a task's finder has found before are removed from
        `sys.modules`, because Python asks no finder for a module that it has there.
        """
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
