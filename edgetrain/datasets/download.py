"""Download a public data set into the user's cache, which only ever has complete, verified copies."""

import gzip
import io
import shutil
import tarfile
import zlib
from collections.abc import Callable
from contextlib import AbstractContextManager
from http.client import HTTPException
from pathlib import Path
from typing import Final
from urllib.request import Request

from edgetrain.datasets.public import PublicDataset
from edgetrain.errors import DatasetUnavailable
from edgetrain.support.archives import unpack
from edgetrain.support.locks import locked
from edgetrain.support.proxies import urlopen
from edgetrain.support.user_cache import writable_folder

#: Seconds to wait for a connection, and for each piece.
TIMEOUT: Final = 10
PIECE: Final = 65_536
KILOBYTE: Final = 1000
#: An archive, packed or unpacked, may have this many times the expected size.
SLACK: Final = 4

Progress = Callable[[int, int], None]
#: Shows a progress bar with a title, and yields a function that takes the done and the total number.
Counting = Callable[[str], AbstractContextManager[Progress]]


def downloaded(dataset: PublicDataset, counting: Counting) -> Path:
    """Return the folder with a data set's pinned files. They are downloaded if they are missing or were changed.

    A second process waits for the first. What a killed one leaves is removed by the next.

    Raises:
        DatasetUnavailable: the download fails, has other files, or cannot be stored.
    """
    try:
        cache = writable_folder("datasets")
        final, partial, lock = (cache / f"{dataset.unpacked}{ending}" for ending in ("", ".partial", ".lock"))
        lock.touch()
        with locked(lock):
            _remove(partial)
            if not dataset.is_in(final / dataset.folder):
                with counting(f"Downloading {dataset.url} (kB)") as progress:
                    body = _fetch(dataset, progress)
                try:
                    _unpack(dataset, body, partial)
                    _remove(final)
                    (partial / dataset.unpacked).rename(final)
                finally:
                    _remove(partial)
    except OSError as error:
        raise _unavailable(dataset, f"cannot be stored in the cache ({error})") from error
    return final / dataset.folder


def _fetch(dataset: PublicDataset, progress: Progress) -> bytes:
    body = io.BytesIO()
    try:
        with urlopen(Request(dataset.url), TIMEOUT) as response:  # noqa: S310 (the URL is a constant)
            while piece := response.read(PIECE):
                body.write(piece)
                done = body.tell() // KILOBYTE
                if done > SLACK * dataset.kilobytes:
                    raise _unavailable(dataset, f"is much larger than the expected {dataset.kilobytes:,} kB")
                progress(done, max(done, dataset.kilobytes))
    except (OSError, HTTPException, ValueError) as error:
        raise _unavailable(dataset, f"cannot be downloaded ({getattr(error, 'reason', error)})") from error
    return body.getvalue()


def _unpack(dataset: PublicDataset, body: bytes, folder: Path) -> None:
    """Unpack an archive of a plausible size, and verify its files."""
    most = SLACK * dataset.kilobytes * KILOBYTE
    try:
        with gzip.open(io.BytesIO(body)) as unzipped:
            plain = unzipped.read(most + 1)
        with tarfile.open(fileobj=io.BytesIO(plain), mode="r:") as archive:
            if (
                len(plain) > most or sum(member.size for member in archive) > most
            ):  # a sparse file is larger than its bytes
                raise _unavailable(dataset, f"unpacks to more than {most:,} bytes")
        unpack(body, folder)
    except (tarfile.TarError, gzip.BadGzipFile, zlib.error, EOFError) as error:
        raise _unavailable(dataset, f"did not arrive as a complete, valid archive ({error})") from error
    if not dataset.is_in(folder / dataset.unpacked / dataset.folder):
        raise _unavailable(dataset, "arrived with files that do not match their checksums")


def _remove(folder: Path) -> None:
    if folder.exists():
        shutil.rmtree(folder)


def _unavailable(dataset: PublicDataset, what: str) -> DatasetUnavailable:
    return DatasetUnavailable(f"data set {dataset.name} {what}: {dataset.remedy()}")
