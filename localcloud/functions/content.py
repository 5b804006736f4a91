"""Deployment packages on disk.

Each zip file is unpacked once, identified by its SHA-256, and shared by all functions.
"""

import hashlib
import io
import os
import shutil
import stat
import tempfile
import threading
import time
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path, PurePosixPath
from typing import IO, Final

from localcloud import limits
from localcloud.functions.interface import InvocationError, LayerContent, hex_digest

CHUNK: Final = 1024 * 1024
#: The most bytes that are read of a symbolic link's target, which a zip file stores as the entry's content.
LINK_TARGET_BYTES: Final = 4096
#: A finished folder is removed if it has not been used for this long.
KEPT_SECONDS: Final = 30 * 86_400
#: A temporary folder that is older than this is left from an interrupted unpacking, and is removed.
HALF_DONE_SECONDS: Final = 3_600
READABLE: Final = 0o444


class ContentStore:
    """Unpacked zip files (`code/<sha256>`) and merged layers (`opt/<sha256 over the layers>`).

    A folder appears atomically and never changes afterwards. Threads and processes can share a store.
    Content that was unused for a month is removed when a process opens the store.
    """

    def __init__(self, root: Path) -> None:
        self._code = root / "code"
        self._opt = root / "opt"
        for folder in (self._code, self._opt):
            folder.mkdir(parents=True, exist_ok=True)
            for path in folder.iterdir():
                with suppress(FileNotFoundError):  # another process has finished or removed it
                    self._sweep(path)
        self._locks: dict[Path, threading.Lock] = {}
        self._guard = threading.Lock()

    def unpacked(self, sha256: str, read: Callable[[], bytes]) -> Path:
        """Return the folder of the zip file with this SHA-256. `read` is called if it has to be unpacked.

        Raises:
            InvocationError: InvalidZipFileException: not a valid zip file, a different hash,
                or an entry outside the folder.
        """
        digest = _digest(sha256)
        return self._once(self._code / digest, lambda new: unpack(_verified(digest, read()), new))

    def opt(self, layers: Sequence[LayerContent]) -> Path:
        """Return the folder that corresponds to /opt for these layers, in order. Its files are links to unpacked ones.

        Raises:
            InvocationError: InvalidZipFileException: see `unpacked`, or two layers conflict.
        """
        key = hashlib.sha256("\n".join(_digest(layer.sha256) for layer in layers).encode()).hexdigest()

        def merge(new: Path) -> None:
            for layer in layers:
                overlay(self.unpacked(layer.sha256, layer.read), new)

        return self._once(self._opt / key, merge)

    def _sweep(self, folder: Path) -> None:
        """Remove a folder that is too old. The name of an unfinished one begins with a dot (`appearing_whole`)."""
        kept = HALF_DONE_SECONDS if folder.name.startswith(".") else KEPT_SECONDS
        if folder.stat().st_mtime < time.time() - kept:
            shutil.rmtree(folder, ignore_errors=True)

    def _once(self, folder: Path, fill: Callable[[Path], None]) -> Path:
        """Return `folder`, after creating it with `fill` if it is missing, and mark it as used for `_sweep`."""
        with self._guard:
            lock = self._locks.setdefault(folder, threading.Lock())
        with lock:
            if not folder.exists():
                with appearing_whole(folder) as new:
                    fill(new)
            os.utime(folder)
        return folder


@contextmanager
def appearing_whole(destination: Path) -> Iterator[Path]:
    """Create an empty folder to fill. At the end of the block it is renamed to `destination`.

    If another process was faster, its identical content is kept and ours is deleted.
    """
    scratch = Path(tempfile.mkdtemp(dir=destination.parent, prefix=f".{destination.name[:16]}."))
    try:
        # `mkdtemp` makes a folder that only its owner may read.
        scratch.chmod(0o755)
        yield scratch
        try:
            scratch.rename(destination)
        except OSError:
            if not destination.is_dir():
                raise
    finally:
        shutil.rmtree(scratch, ignore_errors=True)


def unpack(archive: bytes, folder: Path) -> None:
    """Extract a zip file into the empty `folder`.

    Raises:
        InvocationError: InvalidZipFileException: damaged, too large, or an entry outside the folder.
    """
    try:
        with zipfile.ZipFile(io.BytesIO(archive)) as opened:
            _extract(opened, folder)
    except (zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError, UnicodeDecodeError) as error:
        raise _invalid(f"it cannot be unpacked: {error}") from error


def overlay(source: Path, target: Path) -> None:
    """Add the files in `source` to `target`, replacing existing ones. They are hard links, not copies.

    Raises:
        InvocationError: InvalidZipFileException: one has a file where the other has a folder.
    """
    try:
        for name, folders, files in os.walk(source):
            source_folder = Path(name)
            target_folder = target / source_folder.relative_to(source)
            target_folder.mkdir(parents=True, exist_ok=True)
            # `os.walk` lists a link to a folder among the folders, and does not enter it, so it is linked like a file.
            for file in (*files, *(folder for folder in folders if (source_folder / folder).is_symlink())):
                (target_folder / file).unlink(missing_ok=True)
                os.link(source_folder / file, target_folder / file, follow_symlinks=False)
    except (FileExistsError, IsADirectoryError, NotADirectoryError, PermissionError) as error:
        raise _invalid(f"two layers do not fit on each other: {error}") from error


def _extract(archive: zipfile.ZipFile, folder: Path) -> None:
    """Extract all entries: files and folders first, symbolic links last, so that nothing is written through a link."""
    links: list[tuple[Path, str]] = []
    total = 0
    for entry in archive.infolist():
        path = folder / _inside(entry.filename)
        # The upper 16 bits are the file's type and mode on Unix.
        mode = entry.external_attr >> 16
        if entry.is_dir():
            path.mkdir(parents=True, exist_ok=True)
            continue
        if stat.S_IMODE(mode) and not mode & stat.S_IROTH:  # an archive from Windows has no modes
            raise _invalid(
                f"{entry.filename} has the mode {stat.S_IMODE(mode):o}, so Lambda's user may not read it: expected 644"
            )
        path.parent.mkdir(parents=True, exist_ok=True)
        with archive.open(entry) as content:
            if stat.S_ISLNK(mode):
                links.append((path, content.read(LINK_TARGET_BYTES).decode()))
            else:
                total += _write(content, path, limits.LAMBDA_UNPACKED_BYTES - total)
                # The file is read-only, as in Lambda, and keeps only its bits for execution.
                path.chmod(READABLE | (mode & 0o111))
    for path, target in links:
        _link(path, target, folder)


def _write(content: IO[bytes], path: Path, allowed: int) -> int:
    """Copy an entry of at most `allowed` bytes, and return its real size, regardless of its header."""
    written = 0
    path.unlink(missing_ok=True)
    with path.open("wb") as file:
        while chunk := content.read(CHUNK):
            written += len(chunk)
            if written > allowed:
                raise _invalid(f"unpacked it has more than {limits.LAMBDA_UNPACKED_BYTES} bytes")
            file.write(chunk)
    return written


def _inside(name: str) -> PurePosixPath:
    """Return an entry's path, if it stays inside the folder."""
    path = PurePosixPath(name)
    if path.is_absolute() or ".." in path.parts or "\\" in name or not path.parts:
        raise _invalid(f"its entry {name!r} leads outside of the package")
    return path


def _link(path: Path, target: str, folder: Path) -> None:
    """Create a symbolic link, if it stays inside the package."""
    reached = Path(os.path.normpath(path.parent / target))
    if PurePosixPath(target).is_absolute() or not reached.is_relative_to(folder):
        raise _invalid(f"its link {path.relative_to(folder)} leads outside of the package")
    path.unlink(missing_ok=True)
    path.symlink_to(target)
    # The check above only reads the text. The target may still leave the package through another link.
    if not path.resolve().is_relative_to(folder.resolve()):
        raise _invalid(f"its link {path.relative_to(folder)} leads outside of the package")


def _digest(sha256: str) -> str:
    """Return a SHA-256 in hexadecimal digits, from those or from the base64 form of Lambda's API."""
    try:
        return hex_digest(sha256)
    except ValueError as error:
        raise _invalid(f"its SHA-256 cannot be read: {error}") from error


def _verified(digest: str, archive: bytes) -> bytes:
    sha256 = hashlib.sha256(archive).hexdigest()
    if sha256 != digest:
        raise _invalid(f"its bytes have SHA-256 {sha256}, expected {digest}")
    return archive


def _invalid(what: str) -> InvocationError:
    return InvocationError("InvalidZipFileException", 502, f"Lambda could not unzip the deployment package: {what}.")
