"""Pack and unpack archives such as SageMaker's `model.tar.gz`.

An archive that is read may come from anyone, so only regular files and folders are accepted from it.
"""

import gzip
import io
import tarfile
from collections.abc import Mapping
from pathlib import Path, PurePosixPath


def pack(files: Mapping[str, bytes]) -> bytes:
    """Return a `.tar.gz` with these files, by their paths.

    Equal files give equal bytes everywhere: it has no times and no owner.
    """
    packed = io.BytesIO()
    with (  # level 0 keeps gzip's format without compressing, because weights would shrink only by a tenth
        gzip.GzipFile(filename="", mode="wb", compresslevel=0, fileobj=packed, mtime=0) as compressed,
        tarfile.open(fileobj=compressed, mode="w", format=tarfile.PAX_FORMAT) as archive,
    ):
        for name, body in sorted(files.items()):
            entry = tarfile.TarInfo(name)
            entry.size = len(body)
            entry.mode = 0o644
            archive.addfile(entry, io.BytesIO(body))
    return packed.getvalue()


def read_members(body: bytes) -> dict[str, bytes]:
    """Return the regular files of a `.tar.gz`, by their paths. Other members are skipped, and nothing is written.

    Raises:
        tarfile.TarError, OSError, EOFError: it is not a gzip-compressed tar archive.
    """
    with tarfile.open(fileobj=io.BytesIO(body), mode="r:gz") as archive:
        opened = ((member.name, archive.extractfile(member)) for member in archive if member.isfile())
        return {name: file.read() for name, file in opened if file is not None}


def unpack(body: bytes, folder: Path) -> None:
    """Write the archive's files below `folder`.

    After an error, the files before it stay.

    Raises:
        tarfile.TarError, OSError, EOFError: it is not a gzip-compressed tar archive, a path leads outside `folder`, or
            a member is neither a file nor a folder.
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
