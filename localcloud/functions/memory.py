"""Measure the memory and processor time of a function process and its descendants.

`system.PORTABLE` is true on systems other than Linux, or on request. Linux's /proc is then not read directly.
"""

import re
import time
from pathlib import Path
from typing import Final

import psutil

from localcloud import limits, system

#: Seconds between searches for child processes, which read the whole process table.
FAMILY_SECONDS: Final = 1.0
#: In /proc/PID/status. A zombie has no such line.
HIGH_WATER_MARK: Final = re.compile(rb"^VmHWM:\s*(\d+) kB", re.MULTILINE)


class Usage:
    """Measures a process and its descendants from outside. Ended processes count as zero."""

    def __init__(self, pid: int) -> None:
        self._process = psutil.Process(pid)
        self._status = Path(f"/proc/{pid}/status")
        self._tasks = Path(f"/proc/{pid}/task")
        self._family: list[psutil.Process] = []
        self._family_seen = time.monotonic()
        self.seen_bytes = 0  # the maximum so far

    def resident_bytes(self) -> int:
        """Return the current resident memory of all these processes."""
        if time.monotonic() - self._family_seen >= FAMILY_SECONDS:
            self._family = self.descendants() if self._may_have_children() else []
            self._family_seen = time.monotonic()
        total = sum(_resident(process) for process in (self._process, *self._family))
        self.seen_bytes = max(self.seen_bytes, total)
        return total

    def peak_bytes(self) -> int:
        """Return the highest measured total, or the process's own peak if that is higher (Linux records it)."""
        if system.PORTABLE:
            self.resident_bytes()
            return self.seen_bytes
        try:
            status = self._status.read_bytes()
        except OSError:  # it has ended; the measured maximum remains valid
            return self.seen_bytes
        if match := HIGH_WATER_MARK.search(status):
            self.seen_bytes = max(self.seen_bytes, int(match[1]) * limits.KIB)
        return self.seen_bytes

    def processor_seconds(self) -> float:
        """Return the processor time of the process and its known descendants, with that of their ended children."""
        total = 0.0
        for process in (self._process, *self._family):
            try:
                # The four fields are the user and system time of the process, and those of its ended children.
                total += sum(process.cpu_times()[:4])
            except psutil.Error:
                continue
        return total

    def descendants(self) -> list[psutil.Process]:
        """Return the children of the process, and their descendants."""
        try:
            return self._process.children(recursive=True)
        except psutil.Error:
            return []

    def _may_have_children(self) -> bool:
        """Return False if the kernel lists no children of any thread, which is quicker than a search."""
        if system.PORTABLE:
            return True
        lists = list(self._tasks.glob("*/children"))  # some kernels have no such files
        try:
            return not lists or any(path.read_bytes() for path in lists)
        except OSError:  # a thread has ended
            return True


def _resident(process: psutil.Process) -> int:
    try:
        return int(process.memory_info().rss)
    except psutil.Error:
        return 0
