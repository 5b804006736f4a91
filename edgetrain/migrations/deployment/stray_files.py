"""Read the sources in a task's stored archives, and remove the stray files in them.

A task's sources are uploaded as an archive, for central training. A *stray file* is one in that archive that the task's
code does not name. Releases 0.3 to 0.7 also uploaded a file from the task's folder if its path merely appeared in the
task as a class, as the value of a table's cell, or as a column. Such a file may have data that should not be stored.

In an archive, the sources are below `SOURCES`, and the member `ENTRY` has the name of the task's main file. `models` is
ModelsBucket, and a *version* here is an S3 version of an archive.
"""

import tarfile
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

from edgetrain import keys
from edgetrain.common.archives import pack, read_members
from edgetrain.common.text.python_sources import content_of, files_of, find_stray_files, read_sources
from edgetrain.contracts import ProgramPointer
from edgetrain.errors import DataInvalid
from edgetrain.server.state.current_task import find_job_archive
from edgetrain.storage.base import ObjectStore, StoredVersion
from edgetrain.tasks.files.job_archive import ENTRY, SOURCES, select_sources


@dataclass(frozen=True)
class StrayFile:
    """One copy of a stray file, by its path in the task's folder. `stored_at` is in seconds since 1970."""

    path: str
    size: int
    stored_at: float


class _StoredArchive:
    """A task's archive, downloaded and unpacked.

    `members` has the contents of all its files by name. `sources` has those of the task's own files, by their paths in
    the task's folder, and `strays` lists the paths of the stray ones among them.

    Raises:
        DataInvalid: the object is not an archive.
    """

    def __init__(self, models: ObjectStore, key: str, version_id: str | None = None) -> None:
        try:
            self.members = read_members(models.get(key, version_id=version_id))
        except (tarfile.TarError, OSError, EOFError) as error:
            raise DataInvalid(f"{key} in ModelsBucket is not a task's archive ({error}): delete it") from error
        self.sources = select_sources(self.members)
        self.strays = find_stray_files(self.sources, self.members[ENTRY].decode()) if self.sources else []


def is_built_from(models: ObjectStore, program: ProgramPointer, sha256: str | None, file: Path | None) -> bool:
    """Return whether a program was built from the sources with this checksum, or does not record its sources.

    `file` is the task's Python file, or None if it has none.

    The checksums of earlier releases covered stray files, which may have changed since.
    So if the checksums differ, the stored sources are compared.
    That is not possible if the task names a file outside its folder, because only the checksum covers those.
    """
    if program.task_sha256 in (None, sha256):
        return True
    if file is None or (key := find_job_archive(models, program)) is None:
        return False
    files = files_of(file)
    # `files_of` has only the sources inside the task's folder, and `read_sources` also has those outside it.
    if len(files) < len(read_sources(file)):
        return False
    archive = _StoredArchive(models, key)
    if archive.sources.keys() - archive.strays != files.keys():
        return False
    # A `body` is either bytes or a path to read them from.
    return all(archive.sources[path] == content_of(body) for path, body in files.items())


def list_stray_files(models: ObjectStore, task: str) -> Iterator[StrayFile]:
    """Yield the stray files of all archives of a task, also of noncurrent S3 versions."""
    for version in _list_versions(models, task):
        archive = _StoredArchive(models, version.key, version.version_id)
        for path in archive.strays:
            yield StrayFile(path, len(archive.sources[path]), version.stored_at)


def remove_stray_files(models: ObjectStore, task: str, paths: Collection[str] | None = None) -> list[StrayFile]:
    """Remove these stray files, or all, from a task's archives, and return the removed copies.

    The next call completes an interrupted one.

    An archive keeps its key, because programs and trainings refer to it.
    """
    removed = []
    for key, versions in groupby(_list_versions(models, task), lambda version: version.key):
        obsolete = []
        for version in versions:
            archive = _StoredArchive(models, key, version.version_id)
            going = [path for path in archive.strays if paths is None or path in paths]
            if not going:
                continue
            removed += [StrayFile(path, len(archive.sources[path]), version.stored_at) for path in going]
            for path in going:
                del archive.members[f"{SOURCES}/{path}"]
            # A noncurrent version is only deleted. The current one is first written again without the stray files.
            # In a bucket without versioning the new object replaces the old one, and has its id.
            if not version.is_latest or models.put(key, pack(archive.members)).version_id != version.version_id:
                obsolete.append(version)
        models.delete(obsolete)
    return removed


def _list_versions(models: ObjectStore, task: str) -> list[StoredVersion]:
    """Return the versions of a task's archives, sorted by key. Delete markers are left out: they have no content."""
    versions = (version for version in models.versions(keys.job_archives(task)) if version.size)
    return sorted(versions, key=lambda version: version.key)
