"""Keep a program's features in a folder, where other processes and later simulations find them."""

import hashlib
import os
import shutil
import zlib
from contextlib import suppress
from pathlib import Path
from typing import Final, Self

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.contracts import TaskSpec
from edgetrain.support.whole_files import replace_file

CHECKSUM_BYTES: Final = 4


class SavedFeatures:
    """One file for each example, named by its hash. This is only a cache: what cannot be read or written is computed again."""

    def __init__(self, folder: Path, room: int) -> None:
        """Use a program's own `folder`, and add at most `room` bytes to it."""
        self._folder, self._room = folder, room

    @classmethod
    def open(cls, cache: Path, program: bytes, spec: TaskSpec) -> Self | None:
        """Return a program's features in a cache that all programs share, and make room by deleting those that were used longest ago.

        Return None if the program has none, if they are so large that they would fill the cache, or if it is not writable.
        """
        if spec.features is None or 4 * spec.features.size > limits.SAVED_EXAMPLE_BYTES:
            return None
        folder = cache / hashlib.sha256(program).hexdigest()
        try:
            cache.mkdir(mode=0o700, parents=True, exist_ok=True)  # features show much of the users' data
            folder.mkdir(exist_ok=True)
            os.utime(folder)
        except OSError:
            return None
        return cls(folder, limits.SAVED_FEATURES_BYTES - _prune(cache, folder))

    def read(self, key: bytes, size: int) -> npt.NDArray[np.float32] | None:
        """Return an example's `size` numbers, or None if they are missing or damaged."""
        try:
            body = (self._folder / key.hex()).read_bytes()
        except OSError:
            return None
        checksum, values = body[:CHECKSUM_BYTES], body[CHECKSUM_BYTES:]
        return np.frombuffer(values, "<f4") if len(values) == 4 * size and checksum == _checksum(values) else None

    def write(self, key: bytes, features: npt.NDArray[np.float32]) -> None:
        """Save an example's features, if there is room."""
        values = features.astype("<f4", copy=False).tobytes()
        self._room -= CHECKSUM_BYTES + len(values)
        if self._room >= 0:
            try:
                replace_file(self._folder / key.hex(), _checksum(values) + values)
            except OSError:  # the disk is full, or another process has deleted the folder
                self._room = 0


def _checksum(values: bytes) -> bytes:
    return zlib.crc32(values).to_bytes(CHECKSUM_BYTES)


def _prune(cache: Path, own: Path) -> int:
    """Delete the other programs' folders that do not fit into half of the cache, the oldest first. Return the bytes that remain."""
    folders = []
    for folder in cache.iterdir():
        with suppress(OSError):  # another process is deleting it
            folders.append((folder.stat().st_mtime_ns, sum(file.stat().st_size for file in folder.iterdir()), folder))
    total = sum(size for _, size, _ in folders)
    for _, size, folder in sorted(folders):
        if folder != own and total > limits.SAVED_FEATURES_BYTES // 2:
            shutil.rmtree(folder, ignore_errors=True)
            total -= size
    return total
