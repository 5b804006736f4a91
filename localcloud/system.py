"""Choose between Linux's mechanisms and the portable ones that macOS needs, and query processes with either.

On Linux, processes are read from /proc. The portable mechanism is psutil (docs/adr/0021).

The embedded cloud's other modules read `PORTABLE` to choose how they start, watch and measure processes. `running.py`
compares `started_at` with a recorded value, to tell the cloud's process from a later one with the same id. `found.py`
searches the `command_lines` for running clouds.
"""

import os
import sys
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from localcloud.psutil_internals import monotonic_start

#: Set to 1, this variable selects the portable mechanisms on Linux, too.
VARIABLE: Final = "LOCALCLOUD_PORTABLE"
#: Whether the portable mechanisms are used.
PORTABLE: Final = sys.platform != "linux" or os.environ.get(VARIABLE, "") not in {"", "0"}
PROCESSES: Final = Path("/proc")
#: The most files that a process may open on macOS, where the default limit is only 256.
OPEN_FILES: Final = 10_240


def started_at(pid: int) -> float | None:
    """Return the start of a process as the kernel has recorded it, or None if it does not run or is a zombie.

    The value stays the same when the clock is adjusted. On Linux both mechanisms return the same seconds after boot.
    """
    if PORTABLE:
        return _started_at_by_psutil(pid)
    try:
        # The process's name is in parentheses, and may contain any character, so the last `)` ends it.
        _, _, after_name = (PROCESSES / str(pid) / "stat").read_text().rpartition(")")
    except FileNotFoundError, ProcessLookupError:
        return None
    # After the name come the state, which is field 3 of proc(5), and later `starttime`, field 22, in clock ticks.
    state, *fields = after_name.split()
    return None if state == "Z" else int(fields[18]) / os.sysconf("SC_CLK_TCK")


def _started_at_by_psutil(pid: int) -> float | None:
    import psutil

    try:
        process = psutil.Process(pid)
        if process.status() == psutil.STATUS_ZOMBIE:
            return None
        return monotonic_start(process)
    except psutil.Error, ValueError:  # the latter for a negative id
        return None


def command_lines() -> Iterator[list[str]]:
    """Yield the command line of each of this user's processes, as a list of arguments."""
    return _command_lines_by_psutil() if PORTABLE else _command_lines_in(PROCESSES)


def _command_lines_in(processes: Path) -> Iterator[list[str]]:
    for folder in processes.glob("[0-9]*"):
        try:
            if folder.stat().st_uid != os.getuid():
                continue
            words = (folder / "cmdline").read_bytes().split(b"\0")
        except OSError:  # the process has ended in the meantime
            continue
        yield [os.fsdecode(word) for word in words]


def _command_lines_by_psutil() -> Iterator[list[str]]:
    if find_spec("psutil") is None:  # a device's installation, which cannot start a cloud
        return
    import psutil

    for process in psutil.process_iter():
        try:
            if process.uids().effective != os.getuid():
                continue
            words = process.cmdline()
        except psutil.Error:  # the process has ended in the meantime, or is protected
            continue
        yield words


def allow_many_files() -> None:
    """Raise this process's limit of open files to `OPEN_FILES`, as far as the system allows it."""
    import resource

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = OPEN_FILES if hard == resource.RLIM_INFINITY else min(OPEN_FILES, hard)
    if soft != resource.RLIM_INFINITY and soft < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
