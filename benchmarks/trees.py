"""Measure a program together with all the processes that it starts. Linux only."""

import json
import os
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import psutil

from benchmarks.peers import ROOT

LOOK_SECONDS: Final = 0.25
MIB: Final = 2**20
#: On some processors TensorFlow does not enable oneDNN by default, and is then up to twice as slow.
VARIABLES: Final = {"TF_ENABLE_ONEDNN_OPTS": "1"}


class Tree:
    """Measures a process and all its descendants. A process that starts and ends between two samples is missed."""

    def __init__(self, pid: int, *, memory: bool) -> None:
        self._memory = memory
        self._cpu: dict[tuple[int, float], float] = {}
        self._known: dict[int, psutil.Process] = {pid: psutil.Process(pid)}
        self.peak_mb = 0.0

    def look(self) -> bool:
        """Take a sample; return whether any process still runs.

        Processes that left the tree (daemons) are included until they end.
        """
        for process in psutil.process_iter(["ppid"]):  # by id, so parents usually come first
            if process.info["ppid"] in self._known:
                self._known[process.pid] = process
        memory = 0
        alive = False
        for process in self._known.values():
            with suppress(psutil.NoSuchProcess, psutil.AccessDenied):
                if process.status() == psutil.STATUS_ZOMBIE:
                    continue
                used = process.cpu_times()
                self._cpu[process.pid, process.create_time()] = used.user + used.system
                memory += process.memory_full_info().pss if self._memory else 0
                alive = True
        self.peak_mb = max(self.peak_mb, memory / MIB)
        return alive

    @property
    def cpu_seconds(self) -> float:
        """Return the CPU seconds of all processes seen."""
        return sum(self._cpu.values())


def run_watched(command: Sequence[str | Path], *, memory: bool = True) -> dict[str, Any]:
    """Run a program whose last line is a JSON document.

    Return it with the run time, CPU time and peak memory of all its processes.

    Sampling memory takes processor time from the program, and stops each of its processes meanwhile.
    Without `memory`, the peak is 0.

    Raises:
        SystemExit: the program failed.
    """
    began = time.perf_counter()
    with subprocess.Popen(
        command, cwd=ROOT, env={**os.environ, **VARIABLES}, stdout=subprocess.PIPE, text=True
    ) as process:
        tree = Tree(process.pid, memory=memory)
        while process.poll() is None:
            tree.look()
            time.sleep(LOOK_SECONDS)
        while tree.look():
            time.sleep(LOOK_SECONDS)
        seconds = time.perf_counter() - began
        output = process.stdout.read() if process.stdout is not None else ""
    if process.returncode:
        raise SystemExit(f"{' '.join(map(str, command))} ended with {process.returncode}: see its output above")
    report: dict[str, Any] = json.loads(output.strip().splitlines()[-1])
    return {**report, "wall_seconds": seconds, "cpu_seconds": tree.cpu_seconds, "peak_mb": tree.peak_mb}
