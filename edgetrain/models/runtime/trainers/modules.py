"""Run a trainer's modules anew for each call, so that no call sees what another has left in them (docs/own_trainer.md).

A site's job is a new process in each round, and a simulation or a device has to give the same result as it does.
So everywhere, only the trainer's arguments carry anything from one call to the next. Installed packages are imported
only once.

A *trainer* is a task's own training code, with functions such as `train`. `Code` has its Python files in memory, and
imports them from there (`code.py`). `program.py` wraps each call of such a function in `anew`.
"""

import gc
import multiprocessing
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.machinery import ModuleSpec
from itertools import count
from pathlib import Path
from types import ModuleType
from typing import Final

from edgetrain.common.module_finders import is_of_a_task
from edgetrain.migrations.task_files.imports import provide_moved_modules
from edgetrain.models.runtime.trainers.calls import seeded
from edgetrain.models.runtime.trainers.code import Code

#: The garbage of the whole process is collected only once in this many calls, because with PyTorch that takes a quarter
#: of a second.
CALLS_PER_COLLECTION: Final = 64
#: Numbers the calls of this process.
_CALLS: Final = count(1)


@contextmanager
def anew(code: Code) -> Iterator[ModuleType]:
    """Execute the code with seeded random generators, and yield its main module. Raises whatever the code raises.

    After the block, the code's modules are emptied, which frees any model that they hold. So none of their functions or
    objects may be used after the block.
    """
    provide_moved_modules(code.files.values())
    # The name of each module -> the path of its file.
    paths = {path.removesuffix(".py").removesuffix("/__init__").replace("/", "."): path for path in code.files}
    # Modules of these names that are loaded already are put aside, and restored after the block.
    earlier = _take_modules(code, paths)
    main = None
    # `before_originals` prefers the modules in memory to the files that they were read from. `importable_by_children`
    # lets processes that the code starts import them, too.
    with _garbage_collected(), code.before_originals(), code.importable_by_children(), _starting_processes():
        try:
            with seeded(0):
                main = code.run()
            yield main
        finally:
            used = [module for name, module in _take_modules(code, paths).items() if name in paths]
            for module in filter(None, (main, *used)):
                vars(module).clear()
            sys.modules.update(earlier)


def _take_modules(code: Code, paths: dict[str, str]) -> dict[str, ModuleType]:
    """Remove the code's modules from `sys.modules`, with all other modules of their packages, and return them by name.

    `paths` has the file of each module by its name. A loaded module of such a name counts as the code's if a task's
    finder has imported it, or if its file has the same source. The latter happens when Python has found it on
    `sys.path`, as in the folder of the user's script. An installed package that merely has the same name stays loaded.
    """
    loaded = [name for name in paths if name in sys.modules and name != "__main__"]
    top_level_names = {
        name.partition(".")[0]
        for name in loaded
        if is_of_a_task(name) or _has_source(sys.modules[name], code.files[paths[name]])
    }
    names = [name for name in list(sys.modules) if name.partition(".")[0] in top_level_names] if top_level_names else []
    return {name: sys.modules.pop(name) for name in names}


def _has_source(module: ModuleType, source: bytes) -> bool:
    """Return whether a module's file has this source.

    An empty source proves nothing, and gives False: many packages have an empty `__init__.py`.
    """
    file = Path(getattr(module, "__file__", None) or "")
    return bool(source) and file.is_file() and file.read_bytes() == source


@contextmanager
def _starting_processes() -> Iterator[None]:
    """Make `multiprocessing` fork within the block, which is quickest, unless the trainer chooses another method.

    If the trainer spawns processes, they are kept from running this program's main module again, because a user's
    script may have no `__main__` guard.
    """
    before = multiprocessing.get_start_method(allow_none=True)
    main = sys.modules["__main__"]
    spec = getattr(main, "__spec__", None)
    # A spawned child does not import a main module whose spec has the name `__main__`.
    main.__spec__ = ModuleSpec("__main__", None)
    multiprocessing.set_start_method("fork", force=True)
    try:
        yield
    finally:
        main.__spec__ = spec
        multiprocessing.set_start_method(before, force=True)


@contextmanager
def _garbage_collected() -> Iterator[None]:
    """Free the reference cycles among the block's objects at its end, without visiting older objects.

    Python starts a collection after a number of new objects. A model has few but large ones, so many models would pile
    up.
    """
    # Collect the young generations first, and now and then all. `freeze` hides what remains from the collection at the
    # end.
    gc.collect(1 if next(_CALLS) % CALLS_PER_COLLECTION else 2)
    gc.freeze()
    try:
        yield
    finally:
        gc.collect()
        gc.unfreeze()
