"""Refuse a saved or downloaded model whose files have changed, before it gives wrong answers.

A model's folder may have two lists of checksums. Its *record* is the hidden file in which saving lists what it has
written. Its *manifest* is that of the published version. If both list a file, the record counts. A *trainer* is a
task's own training code; its model is run as ONNX, and only its folder has `keys.ONNX_SPEC_FILE`.
"""

from collections.abc import Collection
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.pieces import sha256_of_file
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.exporting.saved_files import ONNX_FILES, read_checksums, read_folder_manifest

#: The files that a prediction may read, and those that an evaluation may.
FOR_PREDICTIONS: Final = (
    keys.SPEC_FILE,
    keys.MODEL_FILE,
    keys.WEIGHTS_FILE,
    keys.DETECTOR_FILE,
    keys.REFERENCE_FILE,
)
FOR_EVALUATIONS: Final = (*FOR_PREDICTIONS, keys.PROGRAM_FILE, keys.TRAINER_FILE)


def check_model_files(folder: Path, names: Collection[str]) -> None:
    """Compare a model's files with the checksums in its folder's record and in its manifest.

    The files `names` are checked, and also the manifest and a trainer's ONNX files. A file that neither lists is not
    checked, so a folder that has neither still opens. A missing file is left to its reader, which may not need it.

    Raises:
        UsageError: a file has changed. The message names it.
    """
    recorded = read_checksums(folder) or {}
    _check_file(folder / keys.MANIFEST_FILE, recorded.get(keys.MANIFEST_FILE))
    checksums = _read_manifest_checksums(folder) | recorded
    # Only a trainer's model.onnx is run. Any other is an export, which is the user's to change.
    exported = ONNX_FILES if (folder / keys.ONNX_SPEC_FILE).is_file() else ()
    for name in (*names, *exported):
        _check_file(folder / name, checksums.get(name))


def make_changed_error(file: Path) -> UsageError:
    """Return the error for a model's file that is not as it was saved."""
    return UsageError(f"{file} is missing, or has changed since it was saved: save the model again, or download it")


def _read_manifest_checksums(folder: Path) -> dict[str, str]:
    try:
        manifest = read_folder_manifest(folder)
    except DataInvalid as error:
        raise UsageError(f"{error}: save the model again, or download it") from error
    return {} if manifest is None else {entry.name: entry.sha256 for entry in manifest.files}


def _check_file(file: Path, sha256: str | None) -> None:
    if sha256 is not None and file.is_file() and sha256_of_file(file) != sha256:
        raise make_changed_error(file)
