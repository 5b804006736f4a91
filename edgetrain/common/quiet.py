"""Silence TensorFlow, which writes many messages to standard error while it is imported and while it converts.

Some come before its own switches take effect, so `quiet` redirects the process's file descriptor 2 itself. That affects
all threads. `outside` and `aloud` let our own progress through.
"""

import os
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

#: How much of the suppressed output is added to an error.
NOTE_CHARACTERS: Final = 2000
STANDARD_ERROR: Final = 2

#: Copies of what standard error was before each block of `quiet`, the outermost first.
_OUTSIDE: Final[list[int]] = []
_SWITCH: Final = threading.RLock()


@contextmanager
def quiet() -> Iterator[None]:
    """Suppress what this process writes to standard error during the block.

    If the block raises an error, the end of the suppressed output is added to it as a note.
    """
    os.environ.setdefault("TF_CPP_MIN_LOG_LEVEL", "3")
    with tempfile.TemporaryFile() as held:
        with _SWITCH:
            before = _redirect(held.fileno())
            _OUTSIDE.append(before)
        try:
            yield
        except Exception as error:
            sys.stderr.flush()
            held.seek(0)
            error.add_note(held.read().decode(errors="replace")[-NOTE_CHARACTERS:])
            raise
        finally:
            with _SWITCH:
                _OUTSIDE.remove(before)
                _restore(before)


@contextmanager
def outside() -> Iterator[int]:
    """Yield a descriptor of the real standard error, also in a block of `quiet`."""
    with _SWITCH:
        yield _OUTSIDE[0] if _OUTSIDE else STANDARD_ERROR


@contextmanager
def aloud() -> Iterator[None]:
    """Interrupt `quiet` for a moment."""
    with outside() as real:
        before = _redirect(real)
        try:
            yield
        finally:
            _restore(before)


def _redirect(descriptor: int) -> int:
    """Let standard error be this file. Return a copy of what it was."""
    sys.stderr.flush()
    before = os.dup(STANDARD_ERROR)
    os.dup2(descriptor, STANDARD_ERROR)
    return before


def _restore(before: int) -> None:
    # Both copies are closed: the new one of the replaced file, and `before`, which has served its purpose.
    os.close(_redirect(before))
    os.close(before)
