"""Track whether Edgetrain was entered through a command or from a Python program.

Messages are written for the command line, and advise options such as `--test-share`. For a Python program they are
reworded to name keywords such as `test_share=` (`edgetrain.sdk.wording`). Commands call the Python API, too, so it has
to know when to leave the words as they are.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

#: Rewords a message for the program's call that is running, if there is one.
REWORDING: Final = ContextVar[Callable[[str], str] | None]("rewording", default=None)
#: An item for each running command. It is not a context variable, because a command's threads belong to it, too.
_COMMANDS: Final[list[None]] = []
#: Whether this process is the program `edgetrain`, so that no code of a caller runs after its command.
IS_OWN_PROCESS: Final = ContextVar("is_own_process", default=False)


@contextmanager
def enter_command() -> Iterator[None]:
    """Keep the words of the command line in all messages during the block."""
    _COMMANDS.append(None)
    try:
        yield
    finally:
        _COMMANDS.pop()


def is_command_running() -> bool:
    """Return whether this process is executing a command."""
    return bool(_COMMANDS)
