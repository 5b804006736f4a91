"""The archive with the parts of a task that the training image lacks: the user's source files, and the pretrained detector."""

import os
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.support.archives import pack, unpack
from edgetrain.tasks import objects
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler.built_programs import BuiltProgram
from edgetrain.tasks.own import file_of_task
from edgetrain.tasks.sources import files_of

#: Its folders, and the file that names the task's own file among the sources.
SOURCES: Final = "sources"
PRETRAINED: Final = "pretrained"
ENTRY: Final = "entry.txt"


def job_archive(task: Task, built: BuiltProgram) -> bytes | None:
    """Return the archive for a task with this build, or None if a job needs none.

    Raises:
        PackageMissing: the pretrained detector is not installed.
    """
    files, file = dict[str, bytes](), file_of_task(task)
    if file is not None:
        files |= {f"{SOURCES}/{name}": body for name, body in files_of(file).items()} | {ENTRY: file.name.encode()}
    # A detector's frozen layers may have been read from `objects` by the task itself.
    if keys.LICENSE_FILE in built.files or (built.spec.kind == "detection" and built.spec.constants):
        files |= {f"{PRETRAINED}/{name}": body for name, body in objects.pretrained_files().items()}
    return pack(files) if files else None


def use_archive(body: bytes, folder: Path) -> Path | None:
    """Unpack an archive, and let this process use its content. Return the task's file, if it has one.

    The folder with the sources becomes the current one, because a task may name files relative to it.

    Raises:
        tarfile.TarError, OSError, EOFError: it is not such an archive.
    """
    unpack(body, folder)
    if (folder / PRETRAINED).is_dir():
        os.environ[objects.FOLDER_VARIABLE] = str(folder / PRETRAINED)
    if not (folder / ENTRY).is_file():
        return None
    os.chdir(folder / SOURCES)
    return folder / SOURCES / (folder / ENTRY).read_bytes().decode()
