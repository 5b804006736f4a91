"""Set up Python's garbage collector for programs whose objects are mostly modules, which stay until the end."""

import atexit
import gc
from typing import Final

#: Python's own are (700, 10, 10): it would look through all modules again and again while it imports them.
THRESHOLDS: Final = (2000, 10, 50)


def collect_rarely() -> None:
    """Make full collections rare, and skip those at the exit. Only a program's entry point calls this, never a library function."""
    gc.set_threshold(*THRESHOLDS)
    atexit.register(gc.freeze)
