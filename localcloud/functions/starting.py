"""Choose how function processes start: as forks, or as new interpreters."""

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
        """Start a function process. `opt` corresponds to /opt in Lambda."""
        ...

    def close(self) -> None:
        """Release what the starts share. The processes continue."""
        ...


class Interpreters:
    """Starts Python for each process. On macOS, system libraries abort in a fork that does not load a new program."""

    def start(self, runtime: Runtime, opt: Path, variables: Mapping[str, str]) -> Tied:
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
