"""Silence TensorFlow, which writes many messages to standard error while it is imported and while it converts.

Some come before its own switches take effect, so `quiet` redirects the process's file descriptor 2 to a temporary file.
That affects all threads. `phases.py` uses `outside` and `aloud` to show a build's progress all the same.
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
#: Guards `_OUTSIDE` and each change of descriptor 2. `outside` holds it for its whole block, so that no other thread
#: closes the descriptor that it has yielded.
_SWITCH: Final = threading.RLock()


@contextmanager
def quiet() -> Iterator[None]:
    """Suppress what this process writes to standard error during the block.

    If the block raises an error, the end of the suppressed output is added to it as a note.
    """
    # At this level, TensorFlow's C++ code logs only fatal errors.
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
    """Send standard error to the real stream during the block, also within a block of `quiet`."""
    with outside() as real:
        before = _redirect(real)
        try:
            yield
        finally:
            _restore(before)


def _redirect(descriptor: int) -> int:
    """Point standard error at the file of this descriptor. Return a new descriptor of its previous file."""
    sys.stderr.flush()
    before = os.dup(STANDARD_ERROR)
    os.dup2(descriptor, STANDARD_ERROR)
    return before


def _restore(before: int) -> None:
    """Point standard error back at `before`, a result of `_redirect`, and close that descriptor."""
    # `_redirect` returns a descriptor of the file that it replaces, which is not needed either.
    os.close(_redirect(before))
    os.close(before)
