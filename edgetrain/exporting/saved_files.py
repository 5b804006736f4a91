"""Write a model into a user's folder without harming the user's files.

`edgetrain models download` and `edgetrain simulate --save` write through `update_model_folder`. The code that later
loads such a folder takes the files' names from here, and finds the model with `find_version_folder`.

Only files that Edgetrain has written there, and that the user has not changed, are replaced or removed. They are called
its *own* files here. The *record*, the hidden `RECORD_FILE`, maps their relative paths to their SHA-256 checksums, and
is replaced together with them.

New files are first *staged*: written to a hidden folder, from which `update_folder` moves them into place. A *trainer*
is a user's own training code, whose `export` function writes further files, such as a `model.onnx`.
"""

import json
import os
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.pieces import sha256_of_file
from edgetrain.common.text.names import listed
from edgetrain.common.whole_files import explain_write_errors, write_files
from edgetrain.common.whole_folders import FolderUpdate, list_files, update_folder
from edgetrain.contracts import FileEntry, Lineage, Manifest, TaskSpec, TrainedModel
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.migrations.folders import saved_models
from edgetrain.storage.base import Record, parse_record

RECORD_FILE: Final = ".edgetrain-saved.json"
REPORT_FILE: Final = "report.html"
HISTORY_FILE: Final = "history.csv"
#: The table that says which model each client has (`client_folders.py`).
CHOICES_FILE: Final = "personal_models.csv"
#: The subfolder in which a saved simulation keeps what a deployment keeps in ModelsBucket, with the keys as paths.
BUCKET: Final = "models"
#: The subfolder in which `edgetrain train --local` leaves its model, next to the job's input.
JOB_MODEL: Final = "model"
#: The subfolder for what a trainer's `export` writes.
EXPORT_FOLDER: Final = "export"
#: The files with which the predictor runs a trainer's `model.onnx`, besides `task.json`.
ONNX_FILES: Final = (keys.ONNX_FILE, keys.SELF_TEST_FILE, keys.ONNX_SPEC_FILE)
#: Two folders have the same model if these files are equal.
DEFINING_FILES: Final = (keys.SPEC_FILE, keys.WEIGHTS_FILE, keys.MODEL_FILE)
#: Edgetrain would take a file with one of these names for a part of the model, so none may remain from another model.
PARTS: Final = (
    *DEFINING_FILES,
    keys.MANIFEST_FILE,
    keys.PROGRAM_FILE,
    keys.TRAINER_FILE,
    keys.DETECTOR_FILE,
    keys.SELF_TEST_FILE,
    keys.REFERENCE_FILE,
    keys.THRESHOLDS_FILE,
    keys.ARCHITECTURE_FILE,
    keys.STATE_DICT_FILE,
    keys.ONNX_SPEC_FILE,
)


@contextmanager
def update_model_folder(folder: Path, *, is_placeholder: bool = False) -> Iterator[FolderUpdate]:
    """Yield an update of a user's folder to fill with a model. It replaces the model that is there, and no other file.

    The block writes into the update's `staged` folder, whose files go into the user's folder when the block has ended.
    `is_placeholder` means that the caller has created the folder empty, so that it may be replaced as a whole.

    Raises:
        UsageError: the folder cannot be written, or a file of the user's is in the way.
    """
    with update_folder(folder, is_placeholder=is_placeholder, prepare=partial(spare_users_files, folder)) as update:
        yield update
        record_files(update.staged)


def record_files(staged: Path, names: Iterable[str] | None = None) -> None:
    """Write the record of a staged folder's files. By default it has all of them."""
    _write_record(staged, _hash_present(staged, list_files(staged) if names is None else names))


def check_replaceable(folder: Path, names: Collection[str]) -> None:
    """Refuse a folder early, before any work is done, if saving a model there would replace a file of the user's.

    `names` are the files that will be saved in addition to the model's `PARTS`.

    Raises:
        UsageError: a file of the user's is in the way.
    """
    with explain_write_errors(folder):
        own = find_own_files(folder)
        _refuse_users_files(folder, (name for name in (*PARTS, *names) if name not in own))


def enter_job_folder(folder: Path) -> Path:
    """Return the model's subfolder if `folder` is the `--out` of `edgetrain train --local`, and otherwise `folder`."""
    has_model = any((folder / name).is_file() for name in DEFINING_FILES)
    is_job = (folder / "input" / "config").is_dir() and (folder / JOB_MODEL / keys.SPEC_FILE).is_file()
    return folder / JOB_MODEL if is_job and not has_model else folder


def read_folder_manifest(folder: Path) -> Manifest | None:
    """Return the manifest in a model's folder, or None if it has none. That of a training job is converted.

    Raises:
        DataInvalid: the file is damaged.
    """
    file = folder / keys.MANIFEST_FILE
    if not file.is_file():
        return None
    try:
        return parse_record(file.read_bytes(), str(file), Manifest)
    except DataInvalid:
        if (trained := _parse(file, TrainedModel)) is None:
            raise
        return describe_job_output(trained)


def describe_job_output(trained: TrainedModel) -> Manifest:
    """Return a training job's manifest as that of a first version, which has only the files at the folder's top."""
    files = (one for one in trained.files if "/" not in one.name)
    return Manifest(
        task=trained.task,
        version=1,
        created_at=datetime.now(UTC).isoformat(timespec="milliseconds"),
        files=tuple(FileEntry(name=one.name, key="", sha256=one.sha256, size=one.size) for one in files),
        metrics=trained.metrics,
        lineage=Lineage(architecture="central").with_results(trained.quality),
    )


def find_version_folder(folder: Path) -> Path:
    """Return the folder that has a saved model's files, which is usually `folder` itself.

    Raises:
        UsageError: there is no model, or there are several versions and none at the top.
    """
    if any((folder / name).is_file() for name in (keys.WEIGHTS_FILE, keys.MODEL_FILE)):
        return folder
    found = saved_models.list_nested_versions(folder) or [file.parent for file in folder.glob(keys.SPEC_FILE)]
    if len(found) != 1:
        raise UsageError(
            f"{folder} has no {keys.SPEC_FILE}: "
            "expected the folder of `edgetrain models download` or `edgetrain simulate --save`"
        )
    return found[0]


def read_task_name(folder: Path) -> str | None:
    """Return the task whose model is in a folder, or None if it has no model."""
    found = _parse(folder / keys.SPEC_FILE, TaskSpec) or _parse(folder / keys.MANIFEST_FILE, Manifest)
    return None if found is None else found.task


def find_own_files(folder: Path) -> dict[str, str]:
    """Return the checksums of a folder's files that Edgetrain has written, and that are unchanged since."""
    recorded = read_checksums(folder)
    if recorded is None and read_task_name(folder) is not None:
        recorded = saved_models.guess_record(folder, PARTS, _parse(folder / keys.MANIFEST_FILE, Manifest))
    return {name: sha256 for name, sha256 in (recorded or {}).items() if _has_content(folder / name, sha256)}


def list_inner_models(folder: Path) -> dict[Path, set[str]]:
    """Return the folders of the clients' own models inside a shared model's, each with the names of its own files."""
    return saved_models.list_inner_models(folder, read_task_name, find_own_files)


def list_staying_files(folder: Path, staged: Path) -> list[str]:
    """Return the folder's own files if it already has the model that is in `staged`, and otherwise none.

    Saving the same model again keeps the files of its other formats, so `USAGE.md` has to describe these too.
    """
    own = find_own_files(folder)
    defining = _hash_present(staged, DEFINING_FILES)
    return [*own] if all(own.get(name) == defining.get(name) for name in DEFINING_FILES) else []


def read_checksums(folder: Path) -> dict[str, str] | None:
    """Return the checksums with which a folder's files were written, by relative path. None: it has no record.

    Raises:
        UsageError: the record is damaged.
    """
    file = folder / RECORD_FILE
    if not file.is_file():
        return None
    damaged = UsageError(f"{file} is not the record of a saved model: delete it, or choose another folder")
    try:
        recorded = json.loads(file.read_bytes())
    except ValueError as error:
        raise damaged from error
    # Recorded files may be deleted, so no name may lead out of the folder.
    if not isinstance(recorded, dict) or any(Path(name).is_absolute() or ".." in Path(name).parts for name in recorded):
        raise damaged
    return recorded


def spare_users_files(folder: Path, update: FolderUpdate) -> None:
    """Decide which files a filled update removes, and complete its record; or refuse the update.

    This runs while the folder is locked, so no other process can save a model there in between.

    Raises:
        UsageError: a file of the user's is in the way.
    """
    # `staged` has the checksums of the new files, and `own` those of the folder's own files, by relative path.
    staged = read_checksums(update.staged) or {}
    own = find_own_files(folder)
    if read_checksums(folder) is None and read_task_name(folder) is not None:
        own |= _hash_present(folder, saved_models.list_replaceable(staged))
    # Any other file under a name that is written, or that would count as a part of the model, is the user's. It is in
    # the way unless it has the very content that would be written.
    others = (name for name in (*staged, *PARTS) if name not in own and name not in update.obsolete)
    _refuse_users_files(folder, (name for name in others if not _has_content(folder / name, staged.get(name))))
    # Own files that are not replaced are removed, unless they still belong to the model.
    left = {name: sha256 for name, sha256 in own.items() if name not in staged}
    kept = {}
    if all(own.get(name) == staged.get(name) for name in DEFINING_FILES):  # such as another format of the same model
        kept = {name: sha256 for name, sha256 in left.items() if _may_stay(name, staged)}
    update.obsolete.extend(left.keys() - kept.keys())
    for model, names in list_inner_models(folder).items():  # `save_model` has copied them out
        update.obsolete.extend(f"{model.relative_to(folder).as_posix()}/{name}" for name in {*names, RECORD_FILE})
    _write_record(update.staged, staged | kept)


def is_exported(name: str) -> bool:
    """Return whether a file in a trainer's folder comes from its `export`, or describes the result."""
    described = (keys.TOKENIZER_FILE, keys.USAGE_FILE, keys.USAGE_FACTS_FILE)
    return name in (*ONNX_FILES, *described) or EXPORT_FOLDER in Path(name).parts[:-1]


def _may_stay(name: str, staged: Collection[str]) -> bool:
    """Return whether a file stays when the same model is saved again.

    One from or about a trainer's `export` does not, because that code may change while the weights stay. Nor does the
    one about a client: a client that keeps the shared model has the same model in a folder that says whose it is.
    """
    if name == keys.CLIENT_FILE or saved_models.is_outdated(name):
        return False
    return not (is_exported(name) and keys.TRAINER_FILE in staged)


def _refuse_users_files(folder: Path, names: Iterable[str]) -> None:
    """Raise `UsageError` if the folder has one of these files."""
    present = [name for name in dict.fromkeys(names) if os.path.lexists(folder / name)]
    if present:
        raise UsageError(
            f"{folder} has {listed(present)}, which Edgetrain has not written, or which you have changed since: "
            "move that away, or choose another folder"
        )


def _parse(file: Path, kind: type[Record]) -> Record | None:
    """Return a JSON file as the pydantic model `kind`, or None if the file is missing or is another program's."""
    try:
        return kind.model_validate_json(file.read_bytes()) if file.is_file() else None
    except ValueError:
        return None


def _hash_present(folder: Path, names: Iterable[str]) -> dict[str, str]:
    """Return the SHA-256 of each of the named files that exists, by name."""
    return {name: sha256_of_file(folder / name) for name in names if (folder / name).is_file()}


def _has_content(file: Path, sha256: str | None) -> bool:
    """Return whether the file exists and has this checksum. With None, the answer is False."""
    return sha256 is not None and file.is_file() and sha256_of_file(file) == sha256


def _write_record(staged: Path, checksums: Mapping[str, str]) -> None:
    """Write the record into the staged folder, so that it reaches the user's folder together with the files."""
    write_files(staged, {RECORD_FILE: (json.dumps(checksums, indent=2, sort_keys=True) + "\n").encode()})
