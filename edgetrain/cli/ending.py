"""End the program with its own exit code, also after Ctrl-C and while background threads still run.

Python's shutdown kills a daemon thread when it next needs the interpreter. If that thread is inside a compiled
library such as pydantic's, the process crashes, and the caller gets a signal in place of the exit code.

`main` in `edgetrain/cli/__init__.py` therefore runs every command inside `safe_ending`. The exit code `DONE` is 0, and
`FAILED` is 1.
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
    # This code remains if the block raises anything but `SystemExit`.
    code = FAILED
    # Exit handlers run in reverse order, so this one comes last. It reads `code` only then.
    atexit.register(lambda: _leave_if_threads_run(code))
    try:
        yield
    except SystemExit as ending:
        if isinstance(ending.code, int):
            code = ending.code
        else:  # as in Python itself, a message in place of a code is a failure
            code = DONE if ending.code is None else FAILED
        _forget_interrupt()
        raise
    _forget_interrupt()
    code = DONE


def _forget_interrupt() -> None:
    """Keep `python -m` from ending by SIGINT after a `KeyboardInterrupt` that was handled.

    CPython marks an interrupt as unhandled if it has passed through `exec` of a string, which dataclasses use during
    imports. The next evaluation of a string clears that mark, so this function evaluates one.
    """
    eval("None")  # noqa: S307


def _leave_if_threads_run(code: int) -> None:
    """End the process at once with this exit code, unless the main thread is the only one left."""
    if threading.active_count() == 1:
        return
    # `os._exit` does not flush buffers. A stream is None if the process was started without it.
    for stream in filter(None, (sys.stdout, sys.stderr)):
        with suppress(BrokenPipeError):  # the reader has gone, as in `edgetrain ... | head`
            stream.flush()
    os._exit(code)
