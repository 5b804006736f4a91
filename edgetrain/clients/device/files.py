"""Download files to the disk, and cache the files that tickets name.

A ticket gives a device its work in a round. It names the program, the weights and other files, each as a `TaskFile`: a
URL, a size and a SHA-256. `training.py` reads them through `KeptFiles`. That cache is by SHA-256, so a program that
stays the same over many rounds is downloaded once. `releases.py` and `personalising.py` call `download_file` directly.

A download is written under its name plus the suffix `UNFINISHED`, and is renamed when its hash has been checked.
"""

import hashlib
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Final

from edgetrain.clients.device.http import TASK_FILE, may_be_message, require_whole, verify_pieces
from edgetrain.common.pieces import pieces_of, sha256_of_file
from edgetrain.common.whole_files import remove_path, sync_names, sync_to_disk
from edgetrain.contracts import TaskFile
from edgetrain.errors import ApiUnavailable

#: Gets a file's URL, its whole size, and the byte at which to start. It yields the rest of the file in pieces.
Download = Callable[[str, int, int], Iterable[bytes]]

#: Suffix of a file that is not complete yet.
UNFINISHED: Final = ".part"


def download_file(path: Path, file: TaskFile, download: Download, name: str) -> None:
    """Download a file to `path`, unless it is there already.

    An interrupted download is continued by the next call, also after a restart. Content with the wrong hash is removed.

    Raises:
        ApiUnavailable: the download has failed, or has other content. The error names the file by `name`.
        OSError: the disk is full or broken. No part of the file remains.
    """
    if path.is_file() and sha256_of_file(path) == file.sha256:
        return
    unfinished = path.with_name(path.name + UNFINISHED)
    try:
        with unfinished.open("ab") as target:
            # The file is opened for appending, so its position is the number of bytes from earlier attempts.
            start = target.tell()
            for piece in download(file.url, file.size, start):
                target.write(piece)
                # An answer that is too long must not fill the disk. The check of the hash below refuses it.
                if target.tell() > file.size:
                    break
            end = target.tell()
            # A short, incomplete answer may be a proxy's message. It is dropped, so that no later attempt continues
            # after it.
            if may_be_message(start, end, file.size):
                target.truncate(start)
        sync_to_disk(unfinished)
    except OSError:
        remove_path(unfinished)
        raise
    # If nothing usable has arrived, no empty file is left behind. `require_whole` raises for any download that has
    # ended early. The bytes that it has brought stay for the next attempt.
    if file.size and not unfinished.stat().st_size:
        remove_path(unfinished)
    require_whole(end, name, file.size, file.sha256)
    if sha256_of_file(unfinished) != file.sha256:
        remove_path(unfinished)
        raise ApiUnavailable(f"{name} does not match its SHA-256 {file.sha256}")
    unfinished.replace(path)
    sync_names(path.parent)


class KeptFiles:
    """The cached files in one folder, each named by its SHA-256."""

    def __init__(self, folder: Path, download: Download) -> None:
        self._folder = folder
        self._download = download
        folder.mkdir(parents=True, exist_ok=True)

    def read(self, file: TaskFile) -> bytes:
        """Return the file's bytes, from the disk or the network.

        Raises:
            ApiUnavailable: the download failed, or has other content.
        """
        body = self.find(file.sha256)
        if body is not None:
            return body
        try:
            return self._fetch_file(file).read_bytes()
        except OSError:  # a device with a full disk still trains
            return b"".join(verify_pieces(self._download(file.url, file.size, 0), TASK_FILE, file.size, file.sha256))

    def pieces(self, file: TaskFile) -> Iterator[bytes]:
        """Return the content of a file that may not fit in memory. It is downloaded unless the cached one is intact.

        Raises:
            ApiUnavailable: as `read`.
            OSError: the disk is full.
        """
        return pieces_of(self._fetch_file(file))

    def _fetch_file(self, file: TaskFile) -> Path:
        """Download the file unless an intact copy is cached, and return its path."""
        path = self._folder / file.sha256
        download_file(path, file, self._download, TASK_FILE)
        return path

    def find(self, sha256: str) -> bytes | None:
        """Return the cached bytes with this SHA-256, or None if they are missing or damaged."""
        try:
            body = (self._folder / sha256).read_bytes()
        except FileNotFoundError:
            return None
        return body if hashlib.sha256(body).hexdigest() == sha256 else None

    def sweep(self, keep: Iterable[TaskFile]) -> None:
        """Remove all cached files except those in `keep`, whose unfinished downloads stay, too."""
        kept = {file.sha256 for file in keep}
        for path in self._folder.iterdir():
            if path.name.removesuffix(UNFINISHED) not in kept:
                remove_path(path)
