"""Choose and recognise the folder that has a device's key and models."""

import os
from pathlib import Path
from typing import Final

from edgetrain.common.text.paths import from_home

FOLDER: Final = ".edgetrain-device"
IDENTITY_FILE: Final = "device.json"
FOLDER_VARIABLE: Final = "EDGETRAIN_DEVICE_DIR"


def belongs_to_device(path: Path) -> bool:
    """Return whether a path is the folder of a device, or that of one of its tasks."""
    above = path.resolve().parent
    return (path / IDENTITY_FILE).is_file() or (above.name == "tasks" and (above.parent / IDENTITY_FILE).is_file())


def choose_folder(option: str | Path | None) -> Path:
    """Return the device's folder: the given one, that of the environment, or the default in the user's home."""
    return from_home(option or os.environ.get(FOLDER_VARIABLE) or Path.home() / FOLDER).absolute()
