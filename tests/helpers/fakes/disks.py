"""Disks that fail at a given step, because the process is killed or the disk is full."""

import errno
import os
import signal
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import BinaryIO

from edgetrain.clients.device.disk import Disk


@dataclass
class StumblingDisk(Disk):
    """Records every step. `stumble` replaces the step with the given number;
    a write is interrupted after half of its bytes.
    """

    stumble: Callable[[], None] = lambda: None
    at: int | None = None
    steps: list[str] = field(default_factory=list)

    def _step(self, name: str) -> None:
        self.steps.append(name)
        if len(self.steps) - 1 == self.at:
            self.stumble()

    def write(self, file: BinaryIO, piece: bytes) -> None:
        if len(self.steps) == self.at:
            super().write(file, piece[: len(piece) // 2])
            file.flush()
        self._step("write")
        super().write(file, piece)

    def sync(self, file: BinaryIO) -> None:
        self._step("sync")
        super().sync(file)

    def replace(self, source: Path, target: Path) -> None:
        self._step(f"replace {target.name}")
        super().replace(source, target)

    def sync_folder(self, folder: Path) -> None:
        self._step("sync_folder")
        super().sync_folder(folder)

    def remove(self, path: Path) -> None:
        self._step("remove")
        super().remove(path)


def killed() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def full() -> None:
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def killed_while(run: Callable[[], object]) -> bool:
    """Run a function in a separate process, and return whether it was killed."""
    child = os.fork()
    if child == 0:
        try:
            run()
        finally:
            os._exit(0)
    return os.WTERMSIG(os.waitpid(child, 0)[1]) == signal.SIGKILL
