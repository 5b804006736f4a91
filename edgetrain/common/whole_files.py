"""Atomic writes of files and folders."""

import os
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path


def replace_file(path: Path, body: bytes | Iterable[bytes], mode: int = 0o644) -> None:
    """Replace a file atomically. After a failure, the old file is unchanged.

    Raises:
        OSError: the file cannot be written.
    """
    handle, name = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    try:
        with os.fdopen(handle, "wb") as file:
            file.writelines([body] if isinstance(body, bytes) else body)
        Path(name).chmod(mode)
        Path(name).replace(path)
    except BaseException:
        Path(name).unlink(missing_ok=True)
        raise


@contextmanager
def create_folder(folder: Path, *, scratch: Path | None = None) -> Iterator[Path]:
    """Yield an empty folder to fill, which becomes `folder` if the block ends without an error.

    This is for caches, in which a name determines the content: if another process has created `folder` meanwhile, that one is kept.
    The unfinished folder has the same name, in a hidden folder below `scratch`, or else next to `folder`.

    Raises:
        OSError: the folder cannot be written.
    """
    scratch = scratch or folder.parent
    scratch.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=scratch, prefix=".new-") as hidden:
        unfinished = Path(hidden, folder.name)
        unfinished.mkdir()
        yield unfinished
        try:
            unfinished.rename(folder)
        except OSError:
            if not folder.is_dir():
                raise


def write_files(folder: Path, files: Mapping[str, bytes]) -> None:
    """Write files into a folder by their relative paths, in the given order, and create the folders that they need."""
    for name, body in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(body)
