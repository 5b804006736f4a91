"""Unpack `model.tar.gz` archives, as SageMaker writes them."""

import io
import shutil
import tarfile
from pathlib import Path


def unpack(body: bytes, folder: Path) -> None:
    """Write the archive's files below `folder`, and refuse members that would end up outside it.

    The members are checked here, because `tarfile`'s own filters are missing from some releases of Python 3.11.

    Raises:
        tarfile.TarError, OSError, EOFError: the body is not a gzip-compressed tar archive, or has members other than
            files and folders.
    """
    root = folder.resolve()
    with tarfile.open(fileobj=io.BytesIO(body), mode="r:gz") as archive:
        for member in archive:
            path = (root / member.name).resolve()
            if not path.is_relative_to(root) or not (member.isfile() or member.isdir()):
                raise tarfile.TarError(f"{member.name} is not a file or folder inside the archive")
            if member.isdir():
                path.mkdir(parents=True, exist_ok=True)
                continue
            path.parent.mkdir(parents=True, exist_ok=True)
            with archive.extractfile(member) as content, path.open("wb") as written:  # type: ignore[union-attr] # it is a file
                shutil.copyfileobj(content, written)
