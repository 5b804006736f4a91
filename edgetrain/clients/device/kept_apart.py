"""Keep the folder of `--keep` out of the training data.

With `edgetrain device run --keep`, a device stores the inputs that its model was unsure of, for the owner to correct
(`keeping.py`). Their labels are the model's own guesses, and a model that learns from those only confirms its errors.

Running and training may be separate processes that never run at the same time, so each leaves a file that the other
reads when it starts (`starting.py`):

- Running puts a *mark* into the kept folder (`mark`). Training refuses data with such a folder (`require_corrected`).
- Training leaves a *note* with the path of its data (`claim_for_training`). Running refuses to keep inputs below that
  path (`require_outside_training`).

The note is in the task's *training folder*, which is `training/TASK` in the device's own folder. Personal models and
`Device` in the Python API also read it, to find the owner's examples.
"""

import os
from contextlib import suppress
from pathlib import Path
from typing import Final

from pydantic import ValidationError

from edgetrain.common.whole_files import remove_path, replace_file
from edgetrain.contracts import SiteData
from edgetrain.errors import UsageError

#: A file that marks a folder of `--keep`. It holds the folder's own path, so the mark ends when the owner copies or
#: moves the corrected folder.
MARK: Final = ".edgetrain-keep"
#: A file in a task's training folder on the device, with the path of its data.
DATA_NOTE: Final = "data_folder"
#: The file next to it with the owner's settings for reading the data (`SiteData`). It is absent for the defaults.
SETTINGS_NOTE: Final = "data_settings.json"
#: The explanation in both refusals.
REASON: Final = "the model would learn from labels that nobody has corrected"


def mark(kept: Path) -> None:
    """Mark a folder as one that receives uncorrected images.

    Raises:
        OSError: it cannot be written.
    """
    _note(kept / MARK, kept)


def require_outside_training(kept: Path, trainings: Path) -> None:
    """Check that a folder of `--keep` is outside the data on which this device last trained any task.

    `trainings` is the device's folder with a training folder for each task.

    Raises:
        UsageError: it is inside such data.
    """
    for note in trainings.glob(f"*/{DATA_NOTE}"):
        if (data := _read_noted_path(note)) is not None and kept.resolve().is_relative_to(data):
            raise UsageError(
                f"--keep {kept} is inside {data}, on which this device trains task {note.parent.name}: {REASON}. "
                "Choose a folder outside it"
            )


def require_corrected(data: Path) -> None:
    """Raise `UsageError` if a folder of `--keep` is in `data`."""
    seen = set[Path]()
    for name, folders, files in os.walk(data, followlinks=True):
        if (folder := Path(name).resolve()) in seen:  # links may form a circle
            folders.clear()
        seen.add(folder)
        # A mark with another folder's path was copied or moved here, and no longer applies.
        if MARK in files and _read_noted_path(folder / MARK) == folder:
            raise UsageError(
                f"the training data {data} include {folder}, the folder of `device run --keep`: {REASON}. "
                "Move the corrected files to a separate folder, and train on that; if nothing is kept there any more, "
                f"delete {folder / MARK}"
            )


def claim_for_training(data: Path, training: Path, settings: SiteData | None = None) -> None:
    """Check `data` as `require_corrected` does, and note it and its `settings` in the task's folder `training`."""
    require_corrected(data)
    with suppress(OSError):  # on a full disk the mark still protects the next start
        _note(training / DATA_NOTE, data)
        if settings is None or settings == SiteData():
            remove_path(training / SETTINGS_NOTE)
        else:
            replace_file(training / SETTINGS_NOTE, settings.model_dump_json().encode())


def read_claimed_data(training: Path) -> tuple[Path, SiteData] | None:
    """Return the data's folder and settings that `claim_for_training` has last noted in `training`, or None.

    Raises:
        UsageError: the file with the settings is damaged.
    """
    data = _read_noted_path(training / DATA_NOTE)
    file = training / SETTINGS_NOTE
    if data is None:
        return None
    try:
        return data, SiteData.model_validate_json(file.read_bytes()) if file.exists() else SiteData()
    except ValidationError as error:
        raise UsageError(f"{file} is damaged: start the device's training again, which writes it") from error


def _note(file: Path, folder: Path) -> None:
    """Store the absolute path of `folder` in `file`. Nothing is written if the file already has that path."""
    if _read_noted_path(file) != folder.resolve():
        replace_file(file, os.fsencode(folder.resolve()))


def _read_noted_path(file: Path) -> Path | None:
    """Return the path that `_note` has stored in a file, or None if the file does not exist."""
    try:
        return Path(os.fsdecode(file.read_bytes()))
    except FileNotFoundError:
        return None
