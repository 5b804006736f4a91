"""Run a trainer's modules anew for each call, so that no call sees what another has left in them (docs/own_trainer.md).

A site's job is a new process in each round, and a simulation or a device has to give the same result as it does.
So everywhere, only the trainer's arguments carry anything from one call to the next. Installed packages are imported
only once.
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
from edgetrain.models.runtime.trainers.calls import seeded
from edgetrain.models.runtime.trainers.code import Code

#: The garbage of the whole process is collected once in so many calls. With PyTorch that takes a quarter of a second.
CALLS_PER_COLLECTION: Final = 64
_CALLS: Final = count(1)


@contextmanager
def anew(code: Code) -> Iterator[ModuleType]:
    """Execute the code with seeded generators, and yield its main module. Raises whatever the code raises.

    Afterwards its modules are emptied, which frees a model that they hold.
    So none of its functions or objects may outlive the block.
    """
    # The name of each module -> the path of its file.
    paths = {path.removesuffix(".py").removesuffix("/__init__").replace("/", "."): path for path in code.files}
    # Modules of these names that are loaded already are put aside, and restored after the block.
    earlier = _take_modules(code, paths)
    main = None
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
    """Remove the code's modules from `sys.modules`, and return them.

    Python also finds them itself if their folder is on `sys.path`, as that of a script is.
    Then they have the same source.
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

    An empty one says nothing: many packages have an empty `__init__.py`.
    """
    file = Path(getattr(module, "__file__", None) or "")
    return bool(source) and file.is_file() and file.read_bytes() == source


@contextmanager
def _starting_processes() -> Iterator[None]:
    """Start the block's processes by a fork, which is quickest, unless it chooses another way.

    Then they do not run this program's main module again: a user's script may have no `__main__` guard.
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
    """Free the cycles among the block's objects at its end, without visiting the others.

    Python itself collects by the number of objects, so it would let many models pile up, which have few but large ones.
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
