"""Open a published version, a client's own model or a saved folder as a `ModelSource`.

A source knows how to write a model's files into an empty folder. `saving.py` makes each format from those files.

Writing those files is called *staging*. A version's `Manifest` lists its files. A *trainer* is a task's own training
code, such as PyTorch's, and a source's field `trainer` is the `Exporter` that converts its weights. The *architecture*
is a Keras model stored as data, from which other formats can be made without the task's code. `BUCKET` is the subfolder
of a saved model that has objects of ModelsBucket, under their keys.
"""

import shutil
from collections.abc import Callable, Collection
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import numpy as np

from edgetrain import keys
from edgetrain.cloud.registry import stage_version
from edgetrain.common.pieces import sha256_of_file, verified
from edgetrain.common.whole_files import write_files
from edgetrain.common.whole_folders import list_files
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.contracts.trainers import contents_of
from edgetrain.errors import TaskChanged, UsageError
from edgetrain.exporting.exports import Weights, open_exporter, open_saved_exporter
from edgetrain.exporting.folder_checks import make_changed_error
from edgetrain.exporting.model_source import ClientModel, ModelSource
from edgetrain.exporting.saved_files import (
    BUCKET,
    ONNX_FILES,
    PARTS,
    find_own_files,
    find_version_folder,
    is_exported,
    read_checksums,
    read_folder_manifest,
    read_task_name,
)
from edgetrain.exporting.saving import Format, save_model
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.federated.templates import replace_weights
from edgetrain.federated.weights import encode
from edgetrain.migrations.folders import saved_models
from edgetrain.models.delivery import Delivery
from edgetrain.server.state.version_interfaces import locate_architecture
from edgetrain.storage.base import ObjectStore
from edgetrain.tasks.registry import task_names

if TYPE_CHECKING:
    from edgetrain.cloud.federation import Federation
    from edgetrain.cloud.session import Session
    from edgetrain.exporting.int8_images import Images

#: The files that describe or test the shared weights, or were made from them. A client's own model must not have them.
OF_SHARED_WEIGHTS: Final = (keys.MANIFEST_FILE, keys.KERAS_FILE, keys.ARCHIVE_FILE, *ONNX_FILES)


def open_version(session: "Session", manifest: Manifest, typed: str) -> ModelSource:
    """Return a published version. `typed` is its task's name or file, as the user gave it."""
    federation = session.federation

    # These images calibrate an export to int8. Their readers are imported only for such an export.
    def fetch_images(spec: TaskSpec) -> "Images":
        from edgetrain.exporting.int8_images import fetch_imported_images

        return fetch_imported_images(federation.data, manifest, spec)

    trainer = open_exporter(session, manifest, typed) if manifest.has_trainer else None
    stage = partial(_stage_published, federation, manifest)
    task = partial(session.task, typed)
    return ModelSource(stage, session.reporter.note, task, trainer, fetch_images, shared_manifest=manifest)


def download_model(federation: "Federation", manifest: Manifest, folder: Path) -> Path:
    """Write a version's own files into a user's folder, and return it, for a caller without a session.

    Raises as `save_model` does.
    """
    save_model(ModelSource(partial(_stage_published, federation, manifest), lambda _note: None), folder, Format())
    return folder


def _stage_published(federation: "Federation", manifest: Manifest, folder: Path) -> None:
    """Write a version's files and its manifest into a folder, with its program's architecture if it needs that."""
    stage_version(federation, manifest, folder)
    if (architecture := find_architecture(federation.models, manifest)) is not None:
        write_files(folder, {keys.ARCHITECTURE_FILE: architecture})


def find_architecture(models: ObjectStore, manifest: Manifest) -> bytes | None:
    """Return the architecture that is stored with a version's program, if the version needs it."""
    file = locate_architecture(models.find, manifest)
    return None if file is None else models.get(file.key)


def remake_model_file(shared: bytes, spec: TaskSpec, weights: Weights) -> bytes:
    """Return a version's `model.tflite` with other weights.

    Trees are exported anew, because their number can differ.
    """
    # A standalone model is a forest, and not a network.
    if spec.is_standalone:
        from edgetrain.models.runtime.learners import StandaloneProgram

        return StandaloneProgram(spec).learner.export(weights)
    return replace_weights(shared, spec, weights)


def are_equal(weights: Weights, others: Weights) -> bool:
    """Return whether two models have the same weights."""
    return weights.keys() == others.keys() and all(np.array_equal(weights[name], others[name]) for name in weights)


def personalize(
    shared: ModelSource,
    client: str,
    weights: Callable[[StagedModel], Weights],
    describe: Callable[[], ClientModel],
    without: Collection[str] = (),
) -> ModelSource:
    """Return a client's own model: the files of the `shared` one, `without` some, with the result of `weights`.

    `weights` gets the staged shared model. `describe` is called after it, and returns the content of
    `keys.CLIENT_FILE`, which marks the folder as this client's.
    """

    def stage(folder: Path) -> None:
        shared.stage(folder)
        model = StagedModel(folder, None, shared.note)
        personal_weights = weights(model)
        files = {keys.CLIENT_FILE: f"{describe().model_dump_json(indent=2)}\n".encode()}
        if not are_equal(personal_weights, model.weights):  # exporting trees takes longer than making them personal
            files[keys.WEIGHTS_FILE] = encode(personal_weights)
            # `frozen` is the content of the shared `model.tflite`, which some models lack.
            if model.frozen is not None:
                files[keys.MODEL_FILE] = remake_model_file(model.frozen, model.spec, personal_weights)
        for name in (*OF_SHARED_WEIGHTS, *without):
            (folder / name).unlink(missing_ok=True)
        write_files(folder, files)

    # An attached `model.onnx` has the shared weights, so `attached` now returns an empty dict, and `export` runs again.
    trainer = shared.trainer and replace(shared.trainer, attached=dict)
    # `clients` are the personal models that are saved with a shared one. A personal model has none.
    return replace(shared, stage=stage, trainer=trainer, client=client, clients={})


def stage_named_files(folder: Path, spec: TaskSpec, delivery: Delivery, note: Callable[[str], None]) -> None:
    """Write the files that a trainer names into a staged folder, where `edgetrain evaluate` finds them.

    One that has changed since the training is left out with a `note`, because the trained weights matter more.

    `delivery` returns a file's content by its checksum, and `verified` raises `changed` if that content does not match.
    """
    for name, file in contents_of(spec.trainer).items():
        path = folder / BUCKET / keys.trainer_file(spec.task, file.sha256)
        path.parent.mkdir(parents=True, exist_ok=True)
        changed = TaskChanged(f"{name} has changed since task {spec.task} was trained")
        try:
            with path.open("wb") as copy:
                copy.writelines(verified(delivery.pieces(file.sha256), file.size, file.sha256, changed))
        except TaskChanged as error:
            path.unlink()
            note(
                f"The folder lacks {name}, so `edgetrain evaluate` cannot use it: {error}. "
                "Restore the file, and save again."
            )


def open_saved_folder(session: "Session", folder: Path, typed: str | None) -> ModelSource:
    """Return the model in a saved or downloaded folder.

    `typed` is its task's file, if the user has named one. No cloud is needed.

    Raises:
        UsageError: the folder has no model.
    """
    version = find_version_folder(folder)
    task = None if typed is None else partial(session.task, typed)
    name = read_task_name(version)
    # Other formats need the task's code only if the folder has no architecture.
    if task is None and name in task_names() and not (version / keys.ARCHITECTURE_FILE).is_file():
        task = partial(session.task, name)  # an installed task needs no file
    trainer = None
    if typed is not None and (version / keys.TRAINER_FILE).is_file():
        trainer = open_saved_exporter(session, StagedModel(version, None, session.reporter.note), folder, typed)

    def stage(staged: Path) -> None:
        for name, (file, sha256) in _list_saved_files(folder, version).items():
            # The trainer's `export` will write these files again.
            if trainer is not None and is_exported(name):
                continue
            (staged / name).parent.mkdir(parents=True, exist_ok=True)
            if file.is_file():
                shutil.copyfile(file, staged / name)
            # The copy is checked, because another process may be saving into the folder.
            if not file.is_file() or sha256 not in (None, sha256_of_file(staged / name)):
                raise make_changed_error(file)

    return ModelSource(stage, session.reporter.note, task, trainer)


def _list_saved_files(folder: Path, version: Path) -> dict[str, tuple[Path, str | None]]:
    """Return the files that belong to a saved model by name, with the checksums that they have to have.

    The user's files are left out.
    """
    # `find_own_files` has the files that Edgetrain has written and that are unchanged, because a changed file is
    # usually the user's. But a changed part of the model itself (`PARTS`) is listed, too, so that the caller refuses
    # it. None as a checksum means that the file is not checked.
    checksums: dict[str, str | None] = {
        name: sha256 for name, sha256 in find_own_files(folder).items() if not saved_models.is_inner(name)
    }
    checksums |= {name: sha256 for name, sha256 in (read_checksums(folder) or {}).items() if name in PARTS}
    files = {name: (folder / name, sha256) for name, sha256 in checksums.items()}
    if (manifest := read_folder_manifest(version)) is not None:
        if any(Path(entry.name).name != entry.name for entry in manifest.files):
            raise UsageError(f"{version / keys.MANIFEST_FILE} names a file in another folder: save the model again")
        files |= {entry.name: (version / entry.name, entry.sha256) for entry in manifest.files}
        files.setdefault(keys.MANIFEST_FILE, (version / keys.MANIFEST_FILE, None))
        # This is the folder of the files that a trainer names; "any" only completes the key. Each of them has its
        # checksum as its name.
        named = Path(BUCKET, keys.trainer_file(manifest.task, "any")).parent
        files |= {f"{named}/{name}": (folder / named / name, name) for name in list_files(folder / named)}
    return {name: (file, None) for name, file in saved_models.list_unrecorded_files(folder).items()} | files
