"""The pool of worker processes in which a simulation trains and measures its clients (`clients.py`).

A *job* is one call of a function in a worker, such as training a batch of clients. The function, the job and the result
are pickled. The jobs share the simulation's cores: `limited_to` lowers the number of threads that each one starts.
"""

import os
import re
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures.process import BrokenProcessPool
from contextlib import contextmanager
from itertools import repeat
from typing import Any, Final

from edgetrain.common.cores import limited_to
from edgetrain.errors import WorkerKilled

#: Seconds between a worker's checks that the simulation's process still runs.
WATCH_SECONDS: Final = 1.0


class Processes:
    """A pool of at most `most` processes, which share `cores` cores and get the environment `variables`.

    It starts processes only when the jobs need them, because each holds its own program, the cached outputs of the
    frozen layers, and the memory of its threads.
    """

    def __init__(self, cores: int, most: int, variables: Mapping[str, str]) -> None:
        self._cores = cores
        self.most = most
        self._variables = variables
        self._pool: Any = None
        #: The number of processes in the current pool.
        self._started = 0

    def map[Job, Result](self, function: Callable[[Job], Result], jobs: Sequence[Job]) -> Iterator[Result]:
        """Yield the results of the jobs in their order. Each job is limited to its share of the cores.

        Raises:
            WorkerKilled: a process has ended while it was needed.
        """
        if self._started < min(self.most, len(jobs)):
            # Growing restarts all processes. The pool at least doubles, so that this happens seldom.
            self._start(min(self.most, max(len(jobs), 2 * self._started)))
        if jobs:
            with _report_killed_workers():
                yield from self._pool.map(_within, shares(self._cores, self.most, len(jobs)), repeat(function), jobs)

    def close(self) -> None:
        """End the processes after their jobs."""
        if self._pool is not None:
            self._pool.shutdown()

    def _start(self, count: int) -> None:
        """Replace the pool by one with `count` processes."""
        from loky import ProcessPoolExecutor  # unlike Python's own, its processes do not run the caller's script again

        self.close()
        self._pool = ProcessPoolExecutor(
            count, initializer=_exit_with_parent, initargs=(os.getpid(),), env=self._variables
        )
        self._started = count


def shares(cores: int, processes: int, jobs: int) -> list[int]:
    """Return the number of cores for each job, which is at least 1.

    The cores are divided among the jobs that run at once. If all run at once, the first jobs also get the remainder,
    because the batches for training come largest first.
    """
    each, more = divmod(cores, max(1, min(processes, jobs)))
    # The condition counts as 1 for a job that gets one of the remaining cores.
    return [max(1, each + (number < more and jobs <= processes)) for number in range(jobs)]


def _within[Job, Result](cores: int, function: Callable[[Job], Result], job: Job) -> Result:
    """Run a job in a worker, on its share of the cores."""
    with limited_to(cores):
        return function(job)


def _exit_with_parent(parent: int) -> None:
    """Make this process end if its simulation is killed.

    It would otherwise wait for work forever, and keep its memory.
    """

    def watch() -> None:
        # A process gets another parent when its own one dies.
        while os.getppid() == parent:
            time.sleep(WATCH_SECONDS)
        os._exit(1)

    threading.Thread(target=watch, daemon=True).start()


@contextmanager
def _report_killed_workers() -> Iterator[None]:
    """Raise `WorkerKilled` if a process has ended while it was needed."""
    try:
        yield
    except BrokenProcessPool as error:
        # loky names the signal in its message, such as SIGKILL.
        how = re.search(r"SIG[A-Z]+", str(error))
        raise WorkerKilled(
            f"a process that trains clients was killed{f' by {how[0]}' if how else ''}. "
            "The system does that when memory runs out: close other programs, or use a smaller model, "
            "or fewer processes (processes=1 in Python)"
        ) from error
