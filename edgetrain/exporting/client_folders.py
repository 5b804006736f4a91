"""Keep the clients' own models apart from the shared model's folder, which a user hands on.

For a shared model in `NAME`, they are in the *clients' folder* `NAME-clients`. It has a table of the clients, and for
each of them a saved model with its own record (`saved_files.py`), which can be handed to that client by itself.
"""

import csv
import io
import os
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.pieces import sha256_of_file
from edgetrain.common.whole_files import explain_write_errors, write_files
from edgetrain.common.whole_folders import FolderUpdate, check_folder, recover_folder, update_folder
from edgetrain.errors import UsageError
from edgetrain.exporting.model_source import ClientModel
from edgetrain.exporting.saved_files import (
    CHOICES_FILE,
    RECORD_FILE,
    find_own_files,
    list_inner_models,
    read_checksums,
    read_task_name,
    record_files,
    spare_users_files,
)
from edgetrain.migrations.folders.saved_models import INNER_CLIENTS
from edgetrain.storage.base import parse_record

ENDING: Final = "-clients"


def name_clients_folder(shared: Path) -> Path:
    """Return the clients' folder for a shared model's. Raises `UsageError` if it cannot lie outside that."""
    # `.` and `..` have no name to extend.
    named = shared.resolve() if shared.name in ("", "..") else shared
    folder = named.parent / f"{named.name}{ENDING}"
    if Path(os.path.realpath(folder)).is_relative_to(os.path.realpath(shared)):
        raise UsageError(f"{folder} is for the clients' own models, and lies inside {shared}: choose another folder")
    return folder


def check_clients_folder(shared: Path) -> None:
    """Refuse a shared model's folder before any work is done, if the clients' folder beside it cannot be used.

    Raises:
        UsageError: that cannot be written, has something else, or lies inside another shared model's folder.
    """
    folder = name_clients_folder(shared)
    check_outside_shared(folder)
    try:
        check_folder(folder)
    except UsageError as error:
        raise UsageError(f"the clients' own models go beside {shared}, but {error}") from error
    recover_folder(folder)
    with explain_write_errors(folder):
        is_ours = CHOICES_FILE in (read_checksums(folder) or {}) and read_task_name(folder) is None
        if not is_ours and folder.is_dir() and any(folder.iterdir()):
            raise UsageError(
                f"the clients' own models go beside {shared}, but {folder} has other files: "
                "move that away, or choose another folder"
            )


def check_outside_shared(folder: Path) -> None:
    """Raise `UsageError` if a folder for clients' own models lies inside that of a shared model.

    The current folder and its parents do not count: whatever was saved there, they are a place to work in.
    """
    for parent in Path(os.path.realpath(folder)).parents:
        is_saved = (parent / RECORD_FILE).is_file() and read_task_name(parent) is not None
        if is_saved and not (parent / keys.CLIENT_FILE).exists() and not Path.cwd().is_relative_to(parent):
            raise UsageError(
                f"{folder} lies inside {parent}, so a client's own model would be handed on with that shared one: "
                "choose a folder outside it"
            )


@contextmanager
def update_clients_folder(folder: Path) -> Iterator[Path]:
    """Yield an empty folder to fill with a subfolder for each client. They replace all earlier models, or none.

    Raises:
        UsageError: the folder cannot be written, or a file of the user's is in the way.
    """
    with update_folder(folder, prepare=partial(_replace_models, folder)) as update:
        yield update.staged
        models = sorted(update.staged.iterdir())
        for model in models:
            record_files(model)
        write_files(update.staged, {CHOICES_FILE: _format_choices(models)})
        record_files(update.staged, [CHOICES_FILE])


def copy_inner_models(shared: Path) -> Path | None:
    """Copy the clients' models that a shared model's folder has inside to the clients' folder, and return that.

    Saving a model into `shared` then removes the originals. The result is None if there are none.
    """
    with explain_write_errors(shared):
        models = list_inner_models(shared)
    if not models:
        return None
    check_clients_folder(shared)
    folder = name_clients_folder(shared)
    # A save that has failed after this step has left the same models there. Any others must not be lost.
    copied = {model.name: _hash_weights(model) for model in models}
    if any(copied.get(file.parent.name) != _hash_weights(file.parent) for file in folder.glob(f"*/{RECORD_FILE}")):
        raise UsageError(
            f"{shared / INNER_CLIENTS} has clients' own models, which belong in {folder}, and that has others: "
            "move one of the two away"
        )
    with update_clients_folder(folder) as staged:
        for model, names in models.items():
            # Inside, the models had only the architecture of the shared one.
            files = {keys.ARCHITECTURE_FILE: shared / keys.ARCHITECTURE_FILE}
            files |= {name: model / name for name in names}
            write_files(
                staged / model.name, {name: file.read_bytes() for name, file in files.items() if file.is_file()}
            )
    return folder


def _hash_weights(model: Path) -> str | None:
    file = model / keys.WEIGHTS_FILE
    return sha256_of_file(file) if file.is_file() else None


def _replace_models(folder: Path, update: FolderUpdate) -> None:
    """Let a filled update replace the table and each client's model, and remove the models of all other clients."""
    spare_users_files(folder, update)
    for name in {path.name for path in (*folder.iterdir(), *update.staged.iterdir()) if path.is_dir()}:
        part = FolderUpdate(update.staged / name)
        if part.staged.is_dir():
            spare_users_files(folder / name, part)
        elif (folder / name / RECORD_FILE).is_file() and not (folder / name / keys.MANIFEST_FILE).exists():
            part.obsolete.extend([*find_own_files(folder / name), RECORD_FILE])
        update.obsolete.extend(f"{name}/{file}" for file in part.obsolete)


def _format_choices(models: list[Path]) -> bytes:
    """Return as CSV which model each of these clients' folders has."""
    table = csv.writer(text := io.StringIO())
    table.writerow(["client", "choice", "description"])
    for model in models:
        about = ClientModel(client=model.name, description="")
        if (file := model / keys.CLIENT_FILE).is_file():
            about = parse_record(file.read_bytes(), keys.CLIENT_FILE, ClientModel)
        table.writerow([about.client, about.choice, about.description])
    return text.getvalue().encode()
