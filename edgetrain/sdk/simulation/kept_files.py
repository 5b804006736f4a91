"""The folder in which a simulation keeps its results."""

import fcntl
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.pieces import pieces_of
from edgetrain.common.whole_files import replace_file
from edgetrain.contracts import TaskSpec
from edgetrain.errors import UsageError
from edgetrain.server.validation.run import CheckedRun

REPORT_FILE: Final = "report.html"
HISTORY_FILE: Final = "history.csv"
#: A simulation warns before it keeps more.
MAX_SILENT_BYTES: Final = 200_000_000


@contextmanager
def claim_folder(folder: Path) -> Iterator[None]:
    """Create a folder, and keep other simulations out of it during the block. A new one that stays empty is removed.

    Raises:
        UsageError: it has files, cannot be written, or is in use.
    """
    if folder.is_file() or any(path.is_symlink() or not path.is_dir() for path in folder.rglob("*")):
        raise UsageError(f"{folder} is not empty: choose a new or empty folder")
    is_new = not folder.exists()
    try:
        folder.mkdir(parents=True, exist_ok=True)
        handle = os.open(folder, os.O_RDONLY)
    except OSError as error:
        raise UsageError(f"{folder} cannot be written ({error.strerror}): choose another folder") from error
    try:
        if not os.access(folder, os.W_OK):
            raise UsageError(f"{folder} cannot be written: choose another folder")
        if _is_locked(handle):
            is_new = False
            raise UsageError(f"another simulation is using {folder}: choose a new or empty folder")
        yield
    finally:
        os.close(handle)
        if is_new:
            with suppress(OSError):  # it has results
                folder.rmdir()


def _is_locked(handle: int) -> bool:
    """Lock a folder, or return True if another process has. Some network file systems lock no folders."""
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def copy_version(models: Path, spec: TaskSpec, version: int, folder: Path) -> None:
    """Copy a version's files from the bucket `models`. A trainer needs the whole bucket, which has the files that it names."""
    manifest = models / keys.model_file(spec.task, version, keys.MANIFEST_FILE)
    if spec.trainer is not None:
        shutil.copytree(models, folder / "models", dirs_exist_ok=True)
        shutil.copyfile(manifest, folder / manifest.name)  # `device run --model` reads it next to the exported model
        return
    for file in manifest.parent.iterdir():
        shutil.copyfile(file, folder / file.name)


def move_results(staged: Path, folder: Path) -> UsageError | None:
    """Move a temporary folder's content into `folder`. If that fails, it all stays where it is, and the returned error says so."""
    copies = {file: folder / file.relative_to(staged) for file in staged.rglob("*") if file.is_file()}
    try:
        for file, copy in copies.items():
            copy.parent.mkdir(parents=True, exist_ok=True)
            replace_file(copy, pieces_of(file))
    except OSError as error:
        for copy in filter(Path.exists, copies.values()):
            copy.unlink()
        return UsageError(f"{folder} cannot be written ({error.strerror}): the results are in {staged}")
    shutil.rmtree(staged)
    return None


def estimate_kept_bytes(run: CheckedRun) -> int:
    """Return about how large a run's data, updates, sums and models are together."""
    given, spec = run.input, run.spec.exchanged(run.client)
    update = spec.parameters * (1 if given.update_format == "int8" else 4)
    if given.secure_aggregation:
        update = spec.parameters * 8
    sums = 8 * spec.parameters * -(-given.clients_per_round // given.updates_per_tile)
    examples = sum(member.num_examples for member in (*run.index.clients, *run.index.client_tests))
    data = run.index.test.size * examples // max(run.index.test_examples, 1)
    return data + given.rounds * (given.clients_per_round * update + sums + spec.model_bytes)
