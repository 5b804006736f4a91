"""Import Keras, if possible without the libraries that it only offers adapters for. They take two fifths of its import (ADR 72)."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

from edgetrain.common.entrances import IS_OWN_PROCESS

#: Keras imports each of these if it is installed, and works without it.
OPTIONAL_LIBRARIES: Final = ("IPython", "matplotlib", "pandas", "scipy", "sklearn")
_IS_GENERATED: Final = ContextVar("is_generated", default=False)


@contextmanager
def loading_generated_task() -> Iterator[None]:
    """Declare that the block loads only a task's file that Edgetrain has just written."""
    token = _IS_GENERATED.set(True)
    try:
        yield
    finally:
        _IS_GENERATED.reset(token)


def import_keras() -> None:
    """Import Keras. It gets its optional libraries unless no code of the user's can need them: in a command, for a generated task."""
    is_lean = _IS_GENERATED.get() and IS_OWN_PROCESS.get()
    hidden = [name for name in OPTIONAL_LIBRARIES if is_lean and name not in sys.modules]
    # None makes an import raise `ModuleNotFoundError`.
    sys.modules.update(dict.fromkeys(hidden))  # type: ignore[arg-type]
    try:
        import keras  # noqa: F401
    finally:
        for name in hidden:
            del sys.modules[name]
