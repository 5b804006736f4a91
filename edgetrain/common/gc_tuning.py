"""Set up Python's garbage collector for programs whose objects are mostly modules, which stay until the end.

The collector would search these objects for cycles again and again, which slows down the start and the exit. The
command line, `app.py` and the training job call `collect_rarely` when they start. `tasks/files/keras_import.py` imports
Keras within `keep_for_good`. Both functions affect the whole process, so they must not run in a user's own program.
"""

import atexit
import gc
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

#: The arguments of `gc.set_threshold`: the new objects after which the youngest generation is collected, and for each
#: older generation the collections of the one before it. Python's defaults are (700, 10, 10).
THRESHOLDS: Final = (2000, 10, 50)


def collect_rarely() -> None:
    """Make full collections rare, and skip those at the exit.

    Only a program's entry point calls this, never a library function.
    """
    gc.set_threshold(*THRESHOLDS)
    # The collector ignores frozen objects, so its last collections at the exit have nothing to search.
    atexit.register(gc.freeze)


@contextmanager
def keep_for_good() -> Iterator[None]:
    """Pause the collector during a large import, and exempt all objects that exist after it from later collections.

    Use it only in a process that belongs to Edgetrain, because garbage in cycles that exists by then is never freed.
    """
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
