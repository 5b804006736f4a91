"""The pool of function processes: reuses idle ones, and ends those that are outdated or idle for too long.

The embedded cloud runs each Lambda function in processes of its own, which handle one *event* (an invocation) at a
time. Reusing one is a warm start. For each event, `executor.py` calls `take`, or starts a process and calls `add`.
Afterwards it calls `give_back`, or `discard` if the process cannot continue. A background thread calls `reap`.

A function's `revision` changes when the function is updated, which makes its existing processes *outdated*. The pool is
thread-safe. It closes processes only after it has released its lock.
"""

import threading
import time
from collections.abc import Callable
from typing import Final, Protocol

from localcloud.functions.interface import FunctionConfiguration

#: Maximum idle time of a process in seconds.
IDLE_SECONDS: Final = 300.0
#: Maximum age of a process in seconds. An older one gets no further event.
AGE_SECONDS: Final = 45 * 60.0
#: Maximum number of idle processes. Beyond it, the least recently used one ends.
IDLE_ALTOGETHER: Final = 24


class Pooled(Protocol):
    """The pool's view of a process."""

    configuration: FunctionConfiguration
    # When the process was started, by the pool's clock.
    started: float

    @property
    def has_exited(self) -> bool:
        """Return True if the process ended by itself."""
        ...

    def kill(self) -> None:
        """Kill the process. Thread-safe."""
        ...

    def close(self) -> None:
        """Kill the process and release its resources."""
        ...


class PoolClosed(Exception):
    """The pool is closed and accepts no more processes."""


class Pool[Process: Pooled]:
    """Busy processes, and idle ones that wait for an event, in order of last use.

    `idle_per_function` is the maximum number of idle processes for each function. `clock` returns monotonic time.
    """

    def __init__(self, idle_per_function: int, clock: Callable[[], float] = time.monotonic) -> None:
        self._idle_per_function = idle_per_function
        self._clock = clock
        self._lock = threading.Lock()
        # (The time since which it is idle, the process), the least recently used first.
        self._idle: list[tuple[float, Process]] = []
        self._busy: set[Process] = set()
        # Function's ARN -> its revision at the last `take`. A process of any other revision is outdated.
        self._revisions: dict[str, str] = {}
        self._closed = False

    def take(self, configuration: FunctionConfiguration) -> Process | None:
        """Return the function's most recently used idle process, marked as busy; None if a new one is needed.

        This also ends all idle processes that cannot be reused, such as those of an earlier revision of the function.
        """
        idle: Process | None = None
        with self._lock:
            self._revisions[configuration.arn] = configuration.revision
            leaving = self._remove_idle(lambda _, process: not self._is_reusable(process))
            for entry in reversed(self._idle):
                if entry[1].configuration.arn == configuration.arn:
                    self._idle.remove(entry)
                    idle = entry[1]
                    self._busy.add(idle)
                    break
        _close(leaving)
        return idle

    def add(self, process: Process) -> None:
        """Add a process that was just started, as busy.

        Raises:
            PoolClosed: the pool is closed; the process is closed, too.
        """
        with self._lock:
            if not self._closed:
                self._busy.add(process)
                return
        process.close()
        raise PoolClosed

    def give_back(self, process: Process) -> None:
        """Take a process back after its response. It becomes idle if it can be reused, and is ended otherwise."""
        with self._lock:
            self._busy.discard(process)
            keep = not self._closed and self._is_reusable(process)
            if keep:
                self._idle.append((self._clock(), process))
            leaving = [] if keep else [process]
            leaving += self._remove_excess_idle(process.configuration.arn)
        _close(leaving)

    def discard(self, process: Process) -> None:
        """Remove a process that has ended or must end."""
        with self._lock:
            self._busy.discard(process)
        process.close()

    def reap(self) -> None:
        """End the idle processes that have waited for too long, or that cannot be reused."""
        with self._lock:
            oldest = self._clock() - IDLE_SECONDS
            leaving = self._remove_idle(lambda since, process: since <= oldest or not self._is_reusable(process))
        _close(leaving)

    def busy(self) -> list[Process]:
        """Return the busy processes."""
        with self._lock:
            return list(self._busy)

    def close(self) -> None:
        """End all processes. Threads that use one notice it, and call `give_back` or `discard` as usual."""
        with self._lock:
            self._closed = True
            busy = list(self._busy)
            leaving = self._remove_idle(lambda *_: True)
        # A busy process is only killed. The thread that uses it releases its resources.
        for process in busy:
            process.kill()
        _close(leaving)

    def _is_reusable(self, process: Process) -> bool:
        """Return whether a process has its function's current revision, is not too old, and is still running."""
        current = self._revisions.get(process.configuration.arn) == process.configuration.revision
        return current and self._clock() - process.started < AGE_SECONDS and not process.has_exited

    def _remove_idle(self, leaves: Callable[[float, Process], bool]) -> list[Process]:
        """Remove and return the idle processes for which `leaves(idle since, process)` is true.

        The caller holds the lock, and closes them after releasing it.
        """
        leaving = [process for since, process in self._idle if leaves(since, process)]
        self._idle = [entry for entry in self._idle if entry[1] not in leaving]
        return leaving

    def _remove_excess_idle(self, arn: str) -> list[Process]:
        """Remove and return the oldest idle processes beyond the limit for this function, or for all functions."""
        same = [process for _, process in self._idle if process.configuration.arn == arn]
        leaving = same[: max(0, len(same) - self._idle_per_function)]
        # `give_back` adds one process at a time, so removing one is enough.
        if not leaving and len(self._idle) > IDLE_ALTOGETHER:
            leaving = [self._idle[0][1]]
        self._idle = [entry for entry in self._idle if entry[1] not in leaving]
        return leaving


def _close[Process: Pooled](processes: list[Process]) -> None:
    for process in processes:
        process.close()
