"""Child processes that end with the cloud, even if the cloud is killed: those of functions and of containers.

Each child has a *lifeline*: a pipe whose writing end only the cloud holds. The operating system closes that end when
the cloud ends for any reason, and this kills the child's process group. On Linux, the child arranges that itself
(`die_with_parent` in functions/bootstrap.py). The portable mechanism, for macOS, is a *guard*: a shell in the child's
group that reads the pipe (docs/adr/0021).

`system.PORTABLE` selects the guard. It is true on every system but Linux, where a variable can also set it.
"""

import ctypes
import os
import signal
import subprocess
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from localcloud import system

#: Waits for the end of its input, then kills its process group.
#: Unlike a thread of the child, it cannot be blocked by the child's code. The `trap` lets it survive signals that are
#: sent to the whole group, and the last word is its name in lists of processes.
GUARD: Final = ("/bin/sh", "-c", "trap '' HUP INT TERM; read -r _; kill -s KILL 0", "localcloud-guard")
#: In place of the lifeline's descriptor, for a child that has a guard.
NO_LIFELINE: Final = -1
#: Without a variable about proxies, Python on macOS uses the system's proxy, also for requests to the cloud.
NO_PROXY: Final = {"no_proxy": "*"}
#: The number of Linux's system call `pidfd_open`, on both x86-64 and arm64.
PIDFD_OPEN: Final = 434


def open_pidfd(pid: int) -> int:
    """Do what `os.pidfd_open` does, which a Python lacks if it was compiled for older kernels, as conda-forge's is."""
    arguments = map(ctypes.c_long, (PIDFD_OPEN, pid, 0))
    descriptor: int = ctypes.CDLL(None, use_errno=True).syscall(*arguments)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor


@dataclass(frozen=True)
class Pipes:
    """The file descriptors of a child's two pipes.

    Attributes:
        theirs: The child's end of the lifeline.
        lifeline: The cloud's end. Closing it kills the child.
        output: The end from which the cloud reads what the child prints.
        printing: The child's standard output and standard error.
    """

    theirs: int
    lifeline: int
    output: int
    printing: int


# A process whose life is tied to the cloud's. `Forked` in functions/forking.py is the kind that is not our own child.
@dataclass
class Tied(ABC):
    """A process, our end of its lifeline (closing it kills the process's group), and the reading end of its output."""

    pid: int
    lifeline: int
    output: int

    @abstractmethod
    def wait(self) -> int:
        """Wait for the process, and return its exit status as `subprocess.Popen.wait` does."""

    def open_ending(self) -> int:
        """Return a descriptor that becomes readable when the process has ended.

        Call it once, and close it later. Call it before `wait`, after which another process may get the same id.
        """
        return open_pidfd(self.pid)

    def kill_group(self) -> None:
        """Kill the process, and those of its descendants that have not left its group."""
        with suppress(ProcessLookupError):
            os.killpg(self.pid, signal.SIGKILL)

    def close(self) -> None:
        """Close the lifeline."""
        os.close(self.lifeline)


@dataclass
class Child(Tied):
    """A child of this process."""

    process: "subprocess.Popen[bytes]"

    def wait(self) -> int:
        return self.process.wait()


@dataclass
class GuardedChild(Child):
    """A child in the process group of a `GUARD`, which reads the lifeline. It needs nothing that only Linux has."""

    guard: "subprocess.Popen[bytes]"
    _waiter: threading.Thread | None = field(default=None, init=False)

    def open_ending(self) -> int:
        # Only Linux has `pidfd_open`, so a thread waits for the process instead.
        reading, writing = os.pipe()

        def report_end() -> None:
            self.process.wait()
            # Closing the writing end makes `reading` readable.
            os.close(writing)

        self._waiter = threading.Thread(target=report_end, name=f"ending-{self.pid}", daemon=True)
        self._waiter.start()
        return reading

    def kill_group(self) -> None:
        if self.guard.returncode is None:  # until `close`, no other group can get the guard's id
            with suppress(ProcessLookupError, PermissionError):  # macOS raises the latter for a group of zombies
                os.killpg(self.guard.pid, signal.SIGKILL)

    def close(self) -> None:
        self.kill_group()
        super().close()
        self.guard.wait()
        if self._waiter is not None:
            self._waiter.join()


@contextmanager
def pipes() -> Iterator[Pipes]:
    """Open the pipes for a process that is started in this block.

    The caller closes `lifeline` and `output` afterwards.
    """
    theirs, lifeline = os.pipe()
    output, printing = os.pipe()
    try:
        yield Pipes(theirs, lifeline, output, printing)
    except BaseException:
        for descriptor in (lifeline, output):
            os.close(descriptor)
        raise
    finally:
        # The child has its own copies by now. With ours open, reading its output would never reach the end.
        for descriptor in (theirs, printing):
            os.close(descriptor)


def spawn(command: Callable[[int], Sequence[str | Path]], *, folder: Path, variables: Mapping[str, str]) -> Child:
    """Start a process in a new process group. `command` receives the descriptor of the child's end of the lifeline.

    The program must pass that descriptor to `die_with_parent` (functions/bootstrap.py).
    """
    with pipes() as descriptors:
        streams: dict[str, Any] = {
            "stdin": subprocess.DEVNULL,
            "stdout": descriptors.printing,
            "stderr": descriptors.printing,
        }
        if not system.PORTABLE:
            process = subprocess.Popen(
                command(descriptors.theirs),
                cwd=folder,
                env=variables,
                pass_fds=(descriptors.theirs,),
                start_new_session=True,
                **streams,
            )
            return Child(process.pid, descriptors.lifeline, descriptors.output, process)
        # The guard starts first, so that the child is never without it.
        guard = subprocess.Popen(
            GUARD,
            env={},
            stdin=descriptors.theirs,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            process_group=0,
        )
        # If the child cannot be started, the guard is killed and then waited for. `pop_all` cancels that on success.
        with ExitStack() as undo:
            undo.callback(guard.wait)
            undo.callback(guard.kill)
            process = subprocess.Popen(
                command(NO_LIFELINE), cwd=folder, env={**NO_PROXY, **variables}, process_group=guard.pid, **streams
            )
            undo.pop_all()
        return GuardedChild(process.pid, descriptors.lifeline, descriptors.output, process, guard)
