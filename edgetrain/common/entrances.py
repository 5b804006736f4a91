"""Track whether Edgetrain was entered through a command or from a Python program.

For a Python program, messages name keywords such as `test_share=` (`text/option_words.py`). Commands call the Python
API, too, so the API has to know when to name options such as `--test-share`.

`cli/application.py` runs each command within `enter_command`, and `arguments/calls.py` asks `is_command_running`.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

#: A counter of the running commands: only the list's length matters. It is not a context variable, because the threads
#: that a command starts have to see it, too.
_COMMANDS: Final[list[None]] = []
#: Whether this process is a program of Edgetrain's, such as `edgetrain`, so that no code of a caller runs after it.
#: Its entry point sets it. Only then may Keras's optional libraries be hidden, and `keep_for_good` act.
IS_OWN_PROCESS: Final = ContextVar("is_own_process", default=False)


@contextmanager
def enter_command() -> Iterator[None]:
    """Mark a command as running during the block, so that all messages keep the words of the command line."""
    _COMMANDS.append(None)
    try:
        yield
    finally:
        _COMMANDS.pop()


def is_command_running() -> bool:
    """Return whether this process is executing a command."""
    return bool(_COMMANDS)
