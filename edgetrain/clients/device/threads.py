"""Start a device's threads so that none can die unnoticed.

A device that had lost the thread which calls the operator's API would still predict, but never get a new version.
So a thread's error is raised again in the thread that calls `check`. The process then ends, and the system's service
manager starts it again.
"""

import threading
from collections.abc import Callable

from edgetrain.errors import EdgetrainError, ThreadDied, UsageError


def describe_error(error: BaseException) -> str:
    """Return an error's message, with its class unless it is one of Edgetrain's."""
    return str(error) if isinstance(error, EdgetrainError) else f"{type(error).__name__}: {error}"


class WatchedThreads:
    """Threads whose owner calls `check`. A dying one calls `wake`, which has to end any wait of the owner."""

    def __init__(self, wake: Callable[[], None] = lambda: None) -> None:
        self._wake = wake
        # The name and the error of the first thread that has died.
        self._death: tuple[str, BaseException] | None = None

    @property
    def has_failed(self) -> bool:
        """Whether a watched thread has died."""
        return self._death is not None

    def start(self, name: str, work: Callable[[], None]) -> threading.Thread:
        """Do the work in a new thread, for which the end of the process does not wait."""
        thread = threading.Thread(target=self._run, args=(name, work), name=name, daemon=True)
        thread.start()
        return thread

    def check(self) -> None:
        """Raise in the calling thread if a watched thread has died.

        Raises:
            UsageError: the first to die has raised it.
            ThreadDied: it has died of another error.
        """
        if self._death is None:
            return
        name, error = self._death
        # A watched thread may itself watch others. Its `ThreadDied` already names the cause, and is not wrapped again.
        if isinstance(error, UsageError | ThreadDied):
            raise error
        raise ThreadDied(f"the device stops, because its {name} thread has died: {describe_error(error)}") from error

    def _run(self, name: str, work: Callable[[], None]) -> None:
        try:
            work()
        except BaseException as error:  # also `SystemExit`, and the panic of a compiled library
            self._death = self._death or (name, error)
            self._wake()
