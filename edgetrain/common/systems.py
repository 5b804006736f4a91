"""Refuse the systems on which Edgetrain does not run.

On those, the markers in `pyproject.toml` leave out Edgetrain's dependencies, so this module may import only Python's
standard library. `import edgetrain` makes the check, which is why the error is an `ImportError`.
"""

import os
import sys
from types import TracebackType
from typing import Final

SUPPORTED: Final = "it runs on Linux (on Windows: in WSL2), and on Macs with Apple silicon and a Python for arm64"


class SystemNotSupported(ImportError):
    """Edgetrain does not run on this system. The message names those on which it does."""


def refuse_other_systems() -> None:
    """Raise `SystemNotSupported` on systems other than Linux and macOS on arm64.

    If nothing catches it, Python prints no traceback.
    """
    if sys.platform == "linux" or (sys.platform == "darwin" and os.uname().machine == "arm64"):
        return
    names = {"win32": "Windows", "cygwin": "Windows", "darwin": "macOS for Intel processors"}
    print_traceback = sys.excepthook

    def print_error(kind: type[BaseException], error: BaseException, traceback: TracebackType | None) -> None:
        if isinstance(error, SystemNotSupported):
            sys.stderr.write(f"{error}\n")
        else:
            print_traceback(kind, error, traceback)

    # The program `edgetrain` imports this package before any of its own code can catch an error.
    sys.excepthook = print_error
    raise SystemNotSupported(f"Edgetrain does not run on {names.get(sys.platform, sys.platform)}: {SUPPORTED}.")
