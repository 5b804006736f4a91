"""Read the folders of models that earlier releases have saved or downloaded.

Such a folder is the user's, and may be read-only, so opening it writes nothing. It gets today's form when a model is
next saved or converted into it (`exporting/saved_files.py`).

- Before 0.8, a folder had no *record* of the files that Edgetrain has written.
- Some simulations had their model only in a version's folder below `models`.
- Until 0.8, the clients' own models were *inner* ones: in the subfolder `clients`, next to their table.
"""

import json
from collections.abc import Callable, Collection, Iterable
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.pieces import sha256_of_file
from edgetrain.common.whole_folders import list_files
from edgetrain.contracts import Manifest
from edgetrain.errors import UsageError

INNER_CLIENTS: Final = "clients"
INNER_CHOICES_FILE: Final = "personal_models.csv"
#: What a trainer's `export` has written, and the list of it.
EXPORT_FOLDER: Final = "export"
EXPORTED_FILE: Final = "exported.json"


def guess_record(folder: Path, parts: Iterable[str], manifest: Manifest | None) -> dict[str, str]:
    """Return the checksums of a model's files in a folder without a record, by its manifest or else by their names."""
    names = [*parts, EXPORTED_FILE, *(f"{EXPORT_FOLDER}/{name}" for name in _list_export(folder))]
    if (folder / keys.ONNX_SPEC_FILE).is_file():
        names.append(keys.ONNX_FILE)
    present = {name: sha256_of_file(folder / name) for name in names if (folder / name).is_file()}
    entries = () if manifest is None else manifest.files
    # The manifest's checksums win, so that a listed file which the user has changed does not count as Edgetrain's.
    return present | {one.name: one.sha256 for one in entries if Path(one.name).name == one.name}


def list_replaceable(staged: Collection[str]) -> list[str]:
    """Return the new files that may replace those in a folder without a record, as each download did then."""
    return [name for name in (keys.KERAS_FILE, keys.ONNX_FILE) if name in staged]


def list_nested_versions(folder: Path) -> list[Path]:
    """Return the folders of the versions in a simulation that has no model at its top."""
    return [file.parent for file in folder.glob(f"models/{keys.models_prefix()}*/*/{keys.SPEC_FILE}")]


def is_inner(name: str) -> bool:
    """Return whether a file in a shared model's record is about single clients, and so no part of that model."""
    return name == INNER_CHOICES_FILE or name.startswith(f"{INNER_CLIENTS}/")


def is_outdated(name: str) -> bool:
    """Return whether a file goes even if the same model is saved again, because today's folders do not have it."""
    return name == EXPORTED_FILE or is_inner(name)


def list_inner_models(
    folder: Path, read_task_name: Callable[[Path], str | None], find_own_files: Callable[[Path], Iterable[str]]
) -> dict[Path, set[str]]:
    """Return the folders of the inner models, each with the names of the files that Edgetrain has written there."""
    models = {}
    if (folder / INNER_CLIENTS).is_dir() and (task := read_task_name(folder)) is not None:
        own = [Path(name) for name in find_own_files(folder)]
        for model in (folder / INNER_CLIENTS).iterdir():
            place = model.relative_to(folder)
            names = {name.relative_to(place).as_posix() for name in own if place in name.parents}
            # Only a shared model has a manifest.
            if names or (read_task_name(model) == task and not (model / keys.MANIFEST_FILE).exists()):
                models[model] = {*names, *find_own_files(model)}
    return models


def list_unrecorded_files(folder: Path) -> dict[str, Path]:
    """Return the files of a saved model that its record lacks, by name.

    An architecture may be stored with the simulation's program. An inner model has that of its simulation, and only the
    simulation's record lists its `keys.CLIENT_FILE`.
    """
    stored = f"models/{keys.program_file('*', '*', keys.ARCHITECTURE_FILE)}"
    found = [*folder.glob(stored)]
    if folder.resolve().parent.name == INNER_CLIENTS:
        shared = folder.resolve().parent.parent
        found = [folder / keys.CLIENT_FILE, shared / keys.ARCHITECTURE_FILE, *found, *shared.glob(stored)]
    # The first file of each name counts.
    return {file.name: file for file in reversed(found) if file.is_file()}


def _list_export(folder: Path) -> list[str]:
    listing = folder / EXPORTED_FILE
    if not listing.is_file():
        return []
    try:
        names = set(json.loads(listing.read_bytes()))
    except (ValueError, TypeError) as error:
        raise UsageError(f"{listing} is not the list of an earlier export: choose another folder") from error
    return [name for name in list_files(folder / EXPORT_FOLDER) if name in names]
