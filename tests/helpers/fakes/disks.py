"""Disks that fail at a given step, because the process is killed or the disk is full."""

import errno
import io
import os
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

#: The functions of `os` that change a folder, or wait for the disk.
CHANGES = ("mkdir", "fsync", "replace", "unlink", "rmdir")


@contextmanager
def _watch_disk(step: Callable[[str], None]) -> Iterator[None]:
    """Call `step` with the name of each change before it happens. A write has half of its bytes on the disk by then."""
    open_path = Path.open

    class WatchedFile(io.FileIO):
        def write(self, piece: Any) -> int:
            half = len(piece) // 2
            super().write(piece[:half])
            step("write")
            return half + super().write(piece[half:])

    def open_watched(path: Path, mode: str = "r", *arguments: Any, **options: Any) -> Any:
        return WatchedFile(path, mode) if mode in ("wb", "ab") else open_path(path, mode, *arguments, **options)

    def watched(change: Callable[..., None]) -> Callable[..., None]:
        def call(*arguments: Any, **options: Any) -> None:
            step(change.__name__)
            change(*arguments, **options)

        return call

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Path, "open", open_watched)
        for name in CHANGES:
            patch.setattr(os, name, watched(getattr(os, name)))
        yield


@contextmanager
def stumbling_disk(stumble: Callable[[], None] = lambda: None, at: int | None = None) -> Iterator[list[str]]:
    """Yield the list of the block's steps. `stumble` is called in place of the step with the number `at`."""
    steps: list[str] = []

    def step(name: str) -> None:
        steps.append(name)
        if len(steps) - 1 == at:
            stumble()

    with _watch_disk(step):
        yield steps


@contextmanager
def full_disk(after: int = 0) -> Iterator[list[str]]:
    """Yield the list of the block's steps. After so many, nothing can be written, but files can be deleted."""
    steps: list[str] = []

    def step(name: str) -> None:
        steps.append(name)
        if len(steps) > after and name == "write":
            full()

    with _watch_disk(step):
        yield steps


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


def killed_at(step: int, run: Callable[[], object]) -> bool:
    """Run a function in a separate process that is killed at this step, and return whether it got that far."""
    return killed_while(stumbling_disk(killed, step)(run))
