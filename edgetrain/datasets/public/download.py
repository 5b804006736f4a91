"""Download a public data set into the user's cache, from which only complete, verified copies are read.

A `PublicDataset` comes as one archive, and `PublicFiles` as separate files. Files are *pinned* by the checksums in
these descriptions, which `is_in` and `find_pinned` verify.
"""

import gzip
import io
import shutil
import tarfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from http import HTTPStatus
from pathlib import Path
from typing import BinaryIO, Final

from edgetrain.common.archives import unpack
from edgetrain.common.locks import locked
from edgetrain.common.user_cache import writable_folder
from edgetrain.common.whole_files import create_folder
from edgetrain.datasets.public.catalogue import PublicDataset, without_network
from edgetrain.datasets.public.files import PublicFiles
from edgetrain.errors import ApiUnavailable, DatasetUnavailable

KILOBYTE: Final = 1000
#: An archive, packed or unpacked, may have this many times the expected size.
SLACK: Final = 4

Progress = Callable[[int, int], None]
#: Shows a progress bar with a title, and yields a function that takes the done and the total number.
Counting = Callable[[str], AbstractContextManager[Progress]]


def fetch_folder(dataset: PublicDataset, counting: Counting) -> Path:
    """Return the folder with a data set's pinned files. They are downloaded if they are missing or were changed.

    A second process waits for the first. What a killed one leaves is removed by the next.

    Raises:
        DatasetUnavailable: the download fails, has other files, or cannot be stored.
    """
    with _alone(dataset, dataset.archive_folder) as (final, partial):
        _remove(partial)
        if not dataset.is_in(final / dataset.folder):
            body = io.BytesIO()
            with counting(f"Downloading {dataset.url} (kB)") as progress:
                _fetch(dataset, dataset.url, body, progress)
            try:
                with create_folder(final, scratch=partial) as unfinished:
                    _unpack(dataset, body.getvalue(), unfinished.parent)  # the archive has a folder of that name
                    _remove(final)
            finally:
                _remove(partial)
    return final / dataset.folder


def fetch_files(dataset: PublicFiles, counting: Counting) -> list[Path]:
    """Return a data set's pinned files. Those that are missing or were changed are downloaded.

    A second process waits for the first. An interrupted download continues where it ended, if the server can do that.

    Raises:
        DatasetUnavailable: a download fails, has other content, or cannot be stored.
    """
    with _alone(dataset, dataset.name) as (final, partial):
        final.mkdir(exist_ok=True)
        for name in dataset.digests:
            if dataset.find_pinned(final, name) != final / name:
                partial.mkdir(exist_ok=True)
                _complete(dataset, partial / name, counting)
                # Only a verified file is moved to its final place.
                (partial / name).replace(final / name)
        _remove(partial)
    return [final / name for name in dataset.digests]


@contextmanager
def _alone(dataset: PublicDataset | PublicFiles, name: str) -> Iterator[tuple[Path, Path]]:
    """Yield a data set's folder in the cache, and the one for unfinished work, while no other process changes them."""
    try:
        cache = writable_folder("datasets")
        final, partial, lock = (cache / f"{name}{ending}" for ending in ("", ".partial", ".lock"))
        lock.touch()
        with locked(lock):
            yield final, partial
    except OSError as error:
        raise _unavailable(dataset, f"cannot be stored in the cache ({error})") from error


def _complete(dataset: PublicFiles, file: Path, counting: Counting) -> None:
    """Download the rest of a file, and verify it.

    If a resumed download has the wrong checksum, its earlier part may be the cause, so it is repeated from the start.
    """
    url = f"{dataset.origin}/{file.name}"
    for _ in range(2 if file.exists() else 1):
        with counting(f"Downloading {url} (kB)") as progress, file.open("ab") as body:
            _fetch(dataset, url, body, progress)
        if dataset.find_pinned(file.parent, file.name):
            return
        file.unlink()
    raise _unavailable(dataset, f"arrived with a file {file.name} that does not match its checksum")


def _fetch(dataset: PublicDataset | PublicFiles, url: str, body: BinaryIO, progress: Progress) -> None:
    """Append to `body` what it lacks of an address's content."""
    from edgetrain.common.http import PIECE_BYTES, Connections  # slow to import, and the cache usually has the files

    try:
        with Connections().download(url, body.tell(), follows_redirects=True) as response:
            if body.tell() and response.status == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
                return  # nothing is lacking
            if response.status not in (HTTPStatus.OK, HTTPStatus.PARTIAL_CONTENT):
                raise _unavailable(dataset, f"cannot be downloaded ({response.reason or response.status})")
            # The server sends the whole file, so what was there is discarded.
            if response.status != HTTPStatus.PARTIAL_CONTENT:
                body.seek(0)
                body.truncate()
            elif not (sent := response.headers.get("Content-Range", "no range")).startswith(f"bytes {body.tell()}-"):
                wanted = body.tell()
                body.truncate(0)  # so that the next download needs no range
                raise _unavailable(dataset, f"cannot be downloaded (asked for bytes from {wanted}, and got {sent})")
            end = None if response.length_remaining is None else body.tell() + response.length_remaining
            # The checksums are those of the packed files, so nothing is unpacked on the way.
            for piece in response.stream(PIECE_BYTES, decode_content=False):
                body.write(piece)
                done = body.tell() // KILOBYTE
                if done > SLACK * dataset.kilobytes:
                    body.truncate(0)
                    raise _unavailable(dataset, f"is much larger than the expected {dataset.kilobytes:,} kB")
                progress(done, max(done, dataset.kilobytes if end is None else end // KILOBYTE))
    except ApiUnavailable as error:
        raise _unavailable(dataset, f"cannot be downloaded, because {error}") from error


def _unpack(dataset: PublicDataset, body: bytes, folder: Path) -> None:
    """Unpack an archive of a plausible size, and verify its files."""
    most = SLACK * dataset.kilobytes * KILOBYTE
    try:
        with gzip.open(io.BytesIO(body)) as unzipped:
            # One byte more than allowed shows an archive that is too large, without unpacking all of it.
            plain = unzipped.read(most + 1)
        with tarfile.open(fileobj=io.BytesIO(plain), mode="r:") as archive:
            # The members' sizes count too, because a sparse file is larger than its bytes in the archive.
            if len(plain) > most or sum(member.size for member in archive) > most:
                raise _unavailable(dataset, f"unpacks to more than {most:,} bytes")
        unpack(body, folder)
    except (tarfile.TarError, gzip.BadGzipFile, zlib.error, EOFError) as error:
        raise _unavailable(dataset, f"did not arrive as a complete, valid archive ({error})") from error
    if not dataset.is_in(folder / dataset.archive_folder / dataset.folder):
        raise _unavailable(dataset, "arrived with files that do not match their checksums")


def _remove(folder: Path) -> None:
    if folder.exists():
        shutil.rmtree(folder)


def _unavailable(dataset: PublicDataset | PublicFiles, what: str) -> DatasetUnavailable:
    return DatasetUnavailable(f"data set {dataset.name} {what}: {without_network(dataset)}")
