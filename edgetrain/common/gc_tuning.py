"""Set up Python's garbage collector for programs whose objects are mostly modules, which stay until the end.

The collector would search these objects for cycles again and again, which slows down the start and the exit. The
command line, `app.py` and the training job call `collect_rarely` when they start. Large imports, such as that of Keras,
are made within `keep_for_good`. Both functions affect the whole process, so they leave a user's own program alone.
"""

import atexit
import gc
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from edgetrain.common.entrances import IS_OWN_PROCESS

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

    It does nothing unless the process is Edgetrain's, because garbage in cycles that exists by then is never freed.
    """
    if not IS_OWN_PROCESS.get():
        yield
        return
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
