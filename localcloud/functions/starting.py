"""Choose how function processes start: as forks, or as new interpreters.

The executor of Lambda functions calls `starter` once, and `process.py` starts each function's process with the result.
On Linux, a *fork server* (`forking.py`) has already imported the common modules, so its forks start faster. Elsewhere,
or with `LOCALCLOUD_PORTABLE`, `system.PORTABLE` is true, and each process is a new interpreter.

`runtime` is the virtual environment that stands for Lambda's Python, and its `bootstrap` is the main program of a
function's process. A `Tied` is a child process that ends with the cloud (`localcloud/children.py`).
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Protocol

from localcloud import system
from localcloud.children import Tied, spawn
from localcloud.functions.forking import ForkServers
from localcloud.functions.runtime import Runtime


class Starter(Protocol):
    """Starts function processes."""

    def start(self, runtime: Runtime, opt: Path, variables: Mapping[str, str]) -> Tied:
        """Start a function process with these environment variables. `opt` has its layers, as /opt has in Lambda."""
        ...

    def close(self) -> None:
        """Release what was kept for later starts, such as fork servers. The started processes continue."""
        ...


class Interpreters:
    """Starts Python for each process. On macOS, system libraries abort in a fork that does not load a new program."""

    def start(self, runtime: Runtime, opt: Path, variables: Mapping[str, str]) -> Tied:
        # `spawn` calls the lambda with the descriptor that the bootstrap takes as its first argument: that of the
        # *lifeline*, a pipe that closes when the cloud ends. The process starts in the folder of the function's code.
        return spawn(
            lambda lifeline: [runtime.python, runtime.bootstrap, str(lifeline), opt],
            folder=Path(variables["LAMBDA_TASK_ROOT"]),
            variables=variables,
        )

    def close(self) -> None:
        """Do nothing: the starts share nothing."""


def starter(preloaded: Sequence[str]) -> Starter:
    """Return this system's starter. `preloaded` are modules that fork servers import for their forks."""
    return Interpreters() if system.PORTABLE else ForkServers(preloaded)
