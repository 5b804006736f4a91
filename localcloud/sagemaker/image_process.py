"""Run a container image's program as a process of this machine, and collect its output.

The embedded cloud starts no real containers. An `ImageProcess` stands in for one, for SageMaker's endpoints
(`container.py`) and training jobs (`training/life.py`). `image.py` finds the Python program in the image's Dockerfile.

The process starts in a new process group, so that all its children can be killed with it. One thread for each process
passes its output on to the log, enforces the memory limit, and cleans up at the end.
"""

import os
import select
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from localcloud import limits
from localcloud.children import spawn
from localcloud.functions.logs import Event, ProcessLog
from localcloud.functions.memory import Usage

#: The script that the process runs first. It ties the process's life to the cloud's, and then runs the program.
BOOTSTRAP: Final = Path(__file__).with_name("bootstrap.py")
#: Number of output lines that are included in the failure reason.
LAST_LINES: Final = 3
#: The longest time between two measurements of a container whose memory is limited.
TICK_MILLISECONDS: Final = 250


@dataclass(frozen=True, kw_only=True)
class Program:
    """A container's program: Python's arguments, its working directory and its environment variables."""

    arguments: Sequence[str]
    folder: Path
    variables: Mapping[str, str]
    #: The container is killed if its processes use more memory than this. None means no limit.
    memory_mb: int | None = None


class ImageProcess:
    """The first process of a container. All of its child processes end with it. Thread-safe."""

    def __init__(
        self,
        program: Program,
        write_log: Callable[[Sequence[Event]], None],
        when_ended: Callable[[], None] = lambda: None,
    ) -> None:
        """Start the process.

        Args:
            program: What to run.
            write_log: Gets lines of the output, each as (milliseconds since 1970, text).
            when_ended: Called after the process has ended and all of its output was read.

        Both functions are called on the reading thread.
        """
        self._last: list[str] = []
        self._write_log = write_log
        self._when_ended = when_ended
        # The lifeline is a pipe's descriptor, with which bootstrap.py makes the process end when the cloud does.
        child = spawn(
            lambda lifeline: [sys.executable, BOOTSTRAP, str(lifeline), *program.arguments],
            folder=program.folder,
            variables=program.variables,
        )
        self._child = child
        self._process = child.process
        #: Readable once the process has ended. It is opened before anything can wait for the process and free its id.
        self._ending = child.open_ending()
        self._memory_mb = program.memory_mb
        self._usage = Usage(child.process.pid)
        self._log = ProcessLog(child.output, self._printed)
        self._reader = threading.Thread(target=self._read, name=f"container-{self._process.pid}", daemon=True)
        self._reader.start()

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def last_words(self) -> str:
        """Return the end of its output, as one line."""
        return " ".join(self._last[-LAST_LINES:])

    def has_ended(self) -> bool:
        return self._process.poll() is not None

    def ends_within(self, seconds: float) -> bool:
        """Return whether it ends within the given time."""
        try:
            self._process.wait(seconds)
        except subprocess.TimeoutExpired:
            return False
        return True

    def wait(self) -> int:
        """Wait until it has ended and all output was read.

        Return its exit status (for a signal: the negative number).
        """
        status = self._process.wait()
        self._reader.join()
        return status

    def close(self, seconds: float) -> None:
        """Terminate the process, and kill it if it has not ended after `seconds`. Further calls have no effect."""
        self.terminate()
        if not self.ends_within(seconds):
            self.kill()
        self.wait()

    def terminate(self) -> None:
        """Send SIGTERM."""
        with suppress(ProcessLookupError):
            self._process.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        """Kill the process and all of its child processes."""
        if not self.has_ended():
            self._child.kill_group()

    def _printed(self, events: Sequence[Event]) -> None:
        """Keep the last lines for `last_words`, and pass all on to the log."""
        self._last = [*self._last, *(text for _, text in events)][-LAST_LINES:]
        self._write_log(events)

    def _limit_memory(self) -> None:
        """Kill the container if it has ever used more than its memory."""
        if self._memory_mb is None:
            return
        if max(self._usage.resident_bytes(), self._usage.peak_bytes()) > self._memory_mb * limits.MIB:
            self._log.write(f"The container was killed: it used more than its {self._memory_mb} MB of memory.")
            # Removing the limit ends the measurements, so that the message is written once.
            self._memory_mb = None
            self.kill()

    def _read(self) -> None:
        """Read the output until the process ends, and then end its child processes, as a container would."""
        poll = select.poll()
        for stream in (self._log, self._ending):
            poll.register(stream, select.POLLIN)
        while True:
            self._limit_memory()
            ready = poll.poll(None if self._memory_mb is None else TICK_MILLISECONDS)
            if any(descriptor == self._ending for descriptor, _ in ready):
                self._child.kill_group()
                # It would stay readable, and make every further poll return at once.
                poll.unregister(self._ending)
            # `drain` returns false at the end of the pipe, which comes only when the child processes have ended, too.
            if not self._log.drain():
                break
        # Without arguments, this passes on a last line that has no line end.
        self._log.write()
        self._log.close()
        self._process.wait()
        os.close(self._ending)
        self._child.close()
        self._when_ended()
