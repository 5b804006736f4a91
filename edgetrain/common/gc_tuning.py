"""Set up Python's garbage collector for programs whose objects are mostly modules, which stay until the end."""

import atexit
import gc
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

#: Python's own are (700, 10, 10): it would look through all modules again and again while it imports them.
THRESHOLDS: Final = (2000, 10, 50)


def collect_rarely() -> None:
    """Make full collections rare, and skip those at the exit.

    Only a program's entry point calls this, never a library function.
    """
    gc.set_threshold(*THRESHOLDS)
    # The collector ignores frozen objects.
    atexit.register(gc.freeze)


@contextmanager
def keep_for_good() -> Iterator[None]:
    """Collect nothing during a large import, and never look at the objects that exist after it.

    Only for a program's own process.
    """
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
