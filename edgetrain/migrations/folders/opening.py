"""Record a folder's format in a file, and run the steps that are due when the folder is opened."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from pydantic import TypeAdapter, ValidationError

from edgetrain.common.locks import locked
from edgetrain.common.whole_files import replace_file
from edgetrain.errors import DataInvalid
from edgetrain.migrations.steps import Progress, Step, find_due, migrate

FORMAT_FILE: Final = "format.json"


def migrate_folder(folder: Path, steps: Sequence[Step[Path]]) -> None:
    """Bring an existing folder to today's format. A folder that has it is neither locked nor written.

    Raises:
        DataInvalid: a later release has written the folder, or its record of the format is damaged.
    """
    if not find_due(steps, read_progress(folder), str(folder)):
        return
    with locked(folder):
        # Another process may have run the steps while this one waited.
        for progress in migrate(folder, steps, read_progress(folder), str(folder)):
            replace_file(folder / FORMAT_FILE, TypeAdapter(Progress).dump_json(progress))


def read_progress(folder: Path) -> Progress:
    """Return how far a folder has been migrated."""
    file = folder / FORMAT_FILE
    if not file.exists():
        return Progress()
    try:
        return TypeAdapter(Progress).validate_json(file.read_bytes())
    except ValidationError as error:
        raise DataInvalid(f"{file} is damaged: remove it, and the folder is checked again") from error
