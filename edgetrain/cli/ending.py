"""End the program safely while background threads still run.

Python's shutdown kills a daemon thread when it next needs the interpreter. If that thread is inside a compiled
library such as pydantic's, the process crashes, and the caller gets a signal in place of the exit code.
"""

import atexit
import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from edgetrain.cli.failures import DONE, FAILED


@contextmanager
def safe_ending() -> Iterator[None]:
    """Skip the interpreter's shutdown if threads still run then. Exit handlers that the block registers run first."""
    code = FAILED
    atexit.register(lambda: _leave_if_threads_run(code))
    try:
        yield
    except SystemExit as ending:
        code = ending.code if isinstance(ending.code, int) else DONE if ending.code is None else FAILED
        raise
    code = DONE


def _leave_if_threads_run(code: int) -> None:
    if threading.active_count() == 1:
        return
    for stream in filter(None, (sys.stdout, sys.stderr)):
        with suppress(BrokenPipeError):  # the reader has gone, as in `edgetrain ... | head`
            stream.flush()
    os._exit(code)
