"""Import Keras, if possible without the optional libraries for which it only offers adapters.

Importing these takes two fifths of the time of importing Keras (ADR 98). A Keras that was imported without them may
lack its adapters for the rest of the process, so that is safe only if no code of the user's follows.

Edgetrain's *own* tasks are those that it writes from the user's data (`importing/tasks/proposals.py`), and the sample
of a new deployment (`operating/setup/sample.py`). Both are loaded within `loading_own_task`. `model_file.py`, which
loads a task's model, and `building.py`, which compiles it, call `import_keras`.
"""

import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from typing import Final

from edgetrain.common.entrances import IS_OWN_PROCESS
from edgetrain.common.gc_tuning import keep_for_good

#: Keras imports each of these if it is installed, and works without it.
OPTIONAL_LIBRARIES: Final = ("IPython", "matplotlib", "pandas", "scipy", "sklearn")
#: True within `loading_own_task`.
_IS_OWN_TASK: Final = ContextVar("is_own_task", default=False)


@contextmanager
def loading_own_task() -> Iterator[None]:
    """Declare that the block loads only a task whose code is Edgetrain's."""
    token = _IS_OWN_TASK.set(True)
    try:
        yield
    finally:
        _IS_OWN_TASK.reset(token)


def import_keras() -> None:
    """Import Keras, and hide its optional libraries if no code of the user's can need them.

    That is so only if this process is Edgetrain's (`IS_OWN_PROCESS`), and not a user's Python program, and only while
    it loads one of its own tasks.
    """
    with ExitStack() as stack:
        if _IS_OWN_TASK.get() and IS_OWN_PROCESS.get():
            stack.enter_context(_hide_optional_libraries())
            # This pauses the garbage collector during the import, and exempts the objects that exist then from later
            # collections.
            stack.enter_context(keep_for_good())
        import keras  # noqa: F401


@contextmanager
def _hide_optional_libraries() -> Iterator[None]:
    """Within the block, make the import of each of `OPTIONAL_LIBRARIES` fail, unless it was imported before."""
    hidden = [name for name in OPTIONAL_LIBRARIES if name not in sys.modules]
    # Python refuses to import a module whose entry is None.
    sys.modules.update(dict.fromkeys(hidden))  # type: ignore[arg-type]
    try:
        yield
    finally:
        for name in hidden:
            del sys.modules[name]
