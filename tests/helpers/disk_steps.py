"""Watch each change that this process makes below a folder, so that a test can fill the disk,
interrupt or kill at that step.
"""

import os
import resource
import shutil
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import cache
from itertools import count
from pathlib import Path
from typing import Any

from edgetrain.common.scratch_folders import is_scratch
from edgetrain.common.whole_folders import list_files

#: Python's audit events that come just before a change.
CHANGES = frozenset({"open", "os.mkdir", "os.rename", "os.link", "os.remove", "os.rmdir", "os.chmod"})
#: Folders of a simulation or a training with many files that are all written alike.
UNWATCHED = frozenset({"data", "runs"})
#: On the full disk, a file can have this many bytes.
ROOM_BYTES = 4


@cache
def _get_watchers() -> list[tuple[Path, Callable[[str], None]]]:
    """Return the folders that are being watched, with their callbacks.

    An audit hook cannot be removed, so there is only one.
    """
    watchers: list[tuple[Path, Callable[[str], None]]] = []

    def hear(event: str, arguments: tuple[Any, ...]) -> None:
        if not watchers or event not in CHANGES or not isinstance(arguments[0], str | Path):
            return
        if event == "open" and not arguments[2] & (os.O_WRONLY | os.O_RDWR):
            return
        if event in ("os.remove", "os.rmdir") and arguments[1] != -1:  # relative to a descriptor of any folder
            return
        folder, call = watchers.pop()  # the callback's own changes are not steps
        try:
            path = Path(arguments[0]).absolute()
            if path.is_relative_to(folder) and UNWATCHED.isdisjoint(path.relative_to(folder).parts):
                call(event)
        finally:
            watchers.append((folder, call))

    sys.addaudithook(hear)
    return watchers


@contextmanager
def watch_steps(folder: Path, call: Callable[[str], None]) -> Iterator[None]:
    """Call a function with the audit event before each change below a folder."""
    _get_watchers().append((folder, call))
    try:
        yield
    finally:
        _get_watchers().clear()


@contextmanager
def fill_disk(folder: Path) -> Iterator[None]:
    """Let no file grow, from the first one that is opened below a folder until the block ends."""
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)

    def call(event: str) -> None:
        if event == "open":
            resource.setrlimit(resource.RLIMIT_FSIZE, (ROOM_BYTES, limits[1]))

    try:
        with watch_steps(folder, call):
            yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)


def raise_at(folder: Path, step: int, error: BaseException) -> AbstractContextManager[None]:
    """Raise an error in place of one change below a folder. Steps count from 0."""
    steps = count()

    def call(_event: str) -> None:
        if next(steps) == step:
            raise error

    return watch_steps(folder, call)


@contextmanager
def copy_each_step(folder: Path, copies: Path) -> Iterator[list[Path]]:
    """Yield a list that gets a copy of a folder before each change: what `kill -9` would leave at that step."""
    made: list[Path] = []

    def call(_event: str) -> None:
        made.append(shutil.copytree(folder, copies / str(len(made)), symlinks=True))

    with watch_steps(folder, call):
        yield made


def restore(copy: Path, folder: Path) -> None:
    """Give a folder the content of a copy. The folder itself stays, because it may be the current one."""
    for path in folder.iterdir():
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()
    shutil.copytree(copy, folder, symlinks=True, dirs_exist_ok=True)


def read_visible(path: Path) -> dict[str, bytes]:
    """Return the content of a file, or of a folder's files outside scratch folders, by relative path."""
    if path.is_file():
        return {".": path.read_bytes()}
    names = (name for name in list_files(path) if not any(map(is_scratch, Path(name).parts)))
    return {name: (path / name).read_bytes() for name in names}


def list_leftovers(folder: Path) -> list[Path]:
    """Return the scratch folders and the trial files below a folder."""
    return [*folder.rglob(".edgetrain-unfinished*"), *folder.rglob("edgetrain-trial-*")]


@contextmanager
def set_umask(mask: int) -> Iterator[None]:
    before = os.umask(mask)
    try:
        yield
    finally:
        os.umask(before)
