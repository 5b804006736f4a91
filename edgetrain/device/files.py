"""Cache the files that tickets name under their SHA-256, so that an unchanged program is downloaded once."""

import hashlib
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from edgetrain.contracts import TaskFile
from edgetrain.device.disk import Disk, replace_file
from edgetrain.device.http import checked
from edgetrain.support.pieces import pieces_of, sha256_of_file


class KeptFiles:
    """The cached files in one folder."""

    def __init__(self, folder: Path, disk: Disk, download: Callable[[str], Iterable[bytes]]) -> None:
        self._folder, self._disk, self._download = folder, disk, download
        folder.mkdir(parents=True, exist_ok=True)

    def read(self, file: TaskFile) -> bytes:
        """Return the file's bytes, from the disk or the network.

        Raises:
            ApiUnavailable: the download failed, or has other content.
        """
        body = self.find(file.sha256)
        if body is None:
            body = b"".join(self._downloaded(file))
            self.keep(file.sha256, body)
        return body

    def pieces(self, file: TaskFile) -> Iterator[bytes]:
        """Return the content of a file that may not fit in memory. It is downloaded unless the cached one is intact.

        Raises:
            ApiUnavailable: as `read`.
            OSError: the disk is full.
        """
        path = self._folder / file.sha256
        if not path.is_file() or sha256_of_file(path) != file.sha256:
            replace_file(self._disk, path, self._downloaded(file))
        return pieces_of(path)

    def _downloaded(self, file: TaskFile) -> Iterator[bytes]:
        return checked(self._download(file.url), "a file of the task", file.size, file.sha256)

    def find(self, sha256: str) -> bytes | None:
        """Return the cached bytes with this SHA-256, or None."""
        try:
            body = (self._folder / sha256).read_bytes()
        except FileNotFoundError:
            return None
        return body if hashlib.sha256(body).hexdigest() == sha256 else None

    def keep(self, sha256: str, body: bytes) -> None:
        """Cache bytes under their SHA-256 until the next sweep."""
        with suppress(OSError):  # if the disk is full, the file is downloaded or computed again next time
            replace_file(self._disk, self._folder / sha256, body)

    def sweep(self, keep: Iterable[TaskFile]) -> None:
        """Remove all files except these."""
        kept = {file.sha256 for file in keep}
        for path in self._folder.iterdir():
            if path.name not in kept:
                self._disk.remove(path)
