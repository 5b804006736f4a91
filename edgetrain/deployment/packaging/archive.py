"""Zip files whose bytes depend only on their entries, not on times, owners, modes or folder order.

The CDK identifies an asset by its hash. With equal bytes for equal content, unchanged code is not deployed again.

The synthesis uses this module for the packages of Lambda functions (`zip_folder`) and for layers (`write_zip`). It
checks them against Lambda's size limit with `unpacked_bytes`.
"""

import hashlib
import io
import zipfile
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import Final

from edgetrain.common.whole_files import replace_file

#: The oldest date that a zip file can hold.
EPOCH: Final = (1980, 1, 1, 0, 0, 0)
#: A regular file that every user may read. A zip file has the Unix mode in the upper 16 bits of `external_attr`.
READABLE: Final = 0o100644 << 16


def write_zip(entries: Mapping[str, bytes], destination: Path, level: int | None = None) -> None:
    """Write `entries` (path in the archive -> content) to `destination`, with this `level` of compression.

    The file is written atomically. Of two concurrent writers the later one wins, with the same bytes.
    """
    body = io.BytesIO()
    with zipfile.ZipFile(body, "w", zipfile.ZIP_DEFLATED) as archive:
        for path in sorted(entries):
            info = zipfile.ZipInfo(path, EPOCH)
            info.external_attr = READABLE
            info.compress_type = zipfile.ZIP_DEFLATED
            archive.writestr(info, entries[path], compresslevel=level)
    destination.parent.mkdir(parents=True, exist_ok=True)
    replace_file(destination, body.getvalue(), 0o644)  # whatever the umask is


def zip_folder(folder: Path, cache: Path) -> Path:
    """Return a zip file in `cache` with a folder's files, without bytecode.

    The file is named after its content, so an existing one is reused. The CDK could zip the folder itself, but its
    archive would have the modes of the builder's umask, and Lambda cannot read a file that only its owner may read.
    """
    files = (path for path in folder.rglob("*") if path.is_file() and path.suffix != ".pyc")
    entries = {path.relative_to(folder).as_posix(): path.read_bytes() for path in files}
    archive = cache / f"{digest(entries)[:16]}.zip"
    if not archive.exists():
        write_zip(entries, archive)
    return archive


def digest(entries: Mapping[str, bytes]) -> str:
    """Return the SHA-256 (hex) over paths and contents."""
    total = hashlib.sha256()
    for path in sorted(entries):
        for part in (path.encode(), entries[path]):
            total.update(len(part).to_bytes(8, "big"))  # the length separates each part from the next
            total.update(part)
    return total.hexdigest()


def unpacked_bytes(archive: Path) -> int:
    """Return the total unpacked size of the files in a zip file."""
    status = archive.stat()
    return _sum_sizes(archive, (status.st_ino, status.st_size, status.st_ctime_ns))


@lru_cache(maxsize=64)
def _sum_sizes(archive: Path, _state: tuple[int, ...]) -> int:
    """Add up the unpacked sizes of the files in a zip file.

    The result is cached, because a synthesis asks for a layer's size for each of its functions. `_state` is only a part
    of the cache's key, so that a changed file is read again.
    """
    with zipfile.ZipFile(archive) as file:
        return sum(info.file_size for info in file.infolist())
