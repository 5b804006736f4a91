"""Unpack `model.tar.gz` archives, as SageMaker writes them."""

import io
import tarfile
from pathlib import Path, PurePosixPath


def unpack(body: bytes, folder: Path) -> None:
    """Write the archive's files below `folder`, and refuse members that would end up outside it.

    Raises:
        tarfile.TarError, OSError, EOFError: the body is not a gzip-compressed tar archive, or has members other than
            files and folders.
    """
    with tarfile.open(fileobj=io.BytesIO(body), mode="r:gz") as archive:
        archive.extractall(folder, filter=_check_member)  # noqa: S202 (the filter includes tarfile's `data`)


def _check_member(member: tarfile.TarInfo, folder: str) -> tarfile.TarInfo:
    """Return a member without its mode, owner and time, or raise `tarfile.TarError`.

    The filter `data` alone accepts links, absolute paths, and paths that leave the folder and return to it.
    """
    path = PurePosixPath(member.name)
    if path.is_absolute() or ".." in path.parts or not (member.isfile() or member.isdir()):
        raise tarfile.TarError(f"{member.name} is not a file or folder inside the archive")
    return tarfile.data_filter(member, folder).replace(mode=None, mtime=None)  # type: ignore[arg-type] # None skips them
