"""Keep a program's features in a folder, where other processes, later simulations and local trainings find them.

Features are the output of a model's frozen layers (`features.py`). The cache has a subfolder for each set of frozen
layers. All subfolders share one size limit, and the least recently used files are deleted first.

`features.py` is the only caller, and passes the features as bytes. A file is `CACHE/HASH_OF_LAYERS/KEY`, where the
`key` is an example's hash. It has a CRC-32 and then the features, and its modification time is the time of its last
use. Processes share the folder without a lock.
"""

import hashlib
import os
import shutil
import zlib
from contextlib import suppress
from pathlib import Path
from typing import Final, Self

#: The size of the CRC-32 at the start of each file.
CHECKSUM_BYTES: Final = 4
#: A process measures the cache again whenever it has added this fraction of its size, because others write to it, too.
MEASURED_SHARE: Final = 1 / 256
#: The cache takes at most this fraction of the space that other files leave on the disk.
DISK_SHARE: Final = 0.5


class SavedFeatures:
    """The saved features of one set of frozen layers: a file for each example, named by the example's hash.

    This is only a cache: what cannot be read or written is computed again.
    """

    def __init__(self, folder: Path, most_bytes: int) -> None:
        """Use `folder`, which together with the cache's other subfolders takes at most `most_bytes`."""
        self._folder = folder
        self._most_bytes = most_bytes
        # `open` has just touched the folder, so this is the current time by the same clock as the files' times.
        self._opened = folder.stat().st_mtime_ns
        # The bytes that may still be written before the cache is measured again.
        self._room = 0
        # Once a write has found no room or has failed, this object writes nothing more.
        self._is_full = False

    @classmethod
    def open(cls, cache: Path, identity: bytes, most_bytes: int) -> Self | None:
        """Open the subfolder of `cache` for the frozen layers with this `identity`; None if it is not writable."""
        folder = cache / hashlib.sha256(identity).hexdigest()
        try:
            cache.mkdir(mode=0o700, parents=True, exist_ok=True)  # features show much of the users' data
            folder.mkdir(exist_ok=True)
            os.utime(folder)
            return cls(folder, most_bytes)
        except OSError:
            return None

    def touch(self, key: bytes) -> bool:
        """Mark an example's features as in use, so that new ones do not replace them. Return whether they exist."""
        try:
            os.utime(self._folder / key.hex())
        except OSError:
            return False
        return True

    def read(self, key: bytes, size: int) -> bytes | None:
        """Return the `size` bytes of an example's features, or None if they are missing or damaged."""
        try:
            with (self._folder / key.hex()).open("rb") as file:
                checksum = file.read(CHECKSUM_BYTES)
                values = file.read(size)
        except OSError:
            return None
        return values if len(values) == size and checksum == _checksum(values) else None

    def write(self, key: bytes, values: bytes) -> bool:
        """Save an example's features, and return whether there was room."""
        size = CHECKSUM_BYTES + len(values)
        file = self._folder / key.hex()
        try:
            if self._room < size and not self._is_full:
                self._room = self._make_room(max(size, int(MEASURED_SHARE * self._most_bytes)))
                self._is_full = self._room < size
            if not self._is_full:
                # A reader takes an unfinished file for a damaged one, so no rename is needed.
                file.write_bytes(_checksum(values) + values)
                self._room -= size
        except OSError:  # the disk is full, or the folder was deleted
            self._is_full = True
            with suppress(OSError):
                file.unlink()
        return not self._is_full

    def _make_room(self, wanted: int) -> int:
        """Delete the files that were used longest ago, but none used since `open`, until `wanted` bytes fit.

        Return how many of these bytes then fit.
        """
        files = []
        for file in self._folder.parent.glob("*/*"):
            if file.is_dir():
                continue
            with suppress(FileNotFoundError):  # another process has deleted or renamed it
                status = file.stat()
                files.append((status.st_mtime_ns, status.st_size, file))
        total = sum(size for _, size, _ in files)
        # The space that other files leave is the free space plus the cache's own. `room` is negative if the cache is
        # over its limit.
        room = min(self._most_bytes, int(DISK_SHARE * (total + shutil.disk_usage(self._folder).free))) - total
        for used, size, file in sorted(files):
            if room >= wanted or used >= self._opened:
                break
            file.unlink(missing_ok=True)
            room += size
        return min(room, wanted)


def _checksum(values: bytes) -> bytes:
    return zlib.crc32(values).to_bytes(CHECKSUM_BYTES)
