"""Write a simulation's model, a published version or a saved folder into a user's folder, in any format.

This is the only exporter. A `ModelSource` first *stages* its files: it writes them into a temporary folder. Each format
is then made from that `StagedModel`, whatever its source was, and the result replaces the model in the user's folder.

`Result.save`, `Models.download` and the other ways to save a model call `save_model`. The formats are `files`, which
has only the model's own files, and `keras`, `onnx` and `int8`. A *trainer* is a task's own training code, whose
function `export` writes its model; an `Exporter` calls it. A *personal* model is one client's own, and is saved beside
the shared one (`client_folders.py`).
"""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal, get_args

from edgetrain import keys
from edgetrain.common.quiet import quiet
from edgetrain.common.random_state import random_state_kept
from edgetrain.common.text.option_words import option
from edgetrain.contracts import FileEntry, TaskSpec
from edgetrain.contracts.learners import describe_missing_network
from edgetrain.contracts.trainers import without_keras, without_onnx
from edgetrain.documents.models import Int8Document
from edgetrain.errors import DataInvalid, TaskInvalid, UsageError
from edgetrain.exporting import client_folders
from edgetrain.exporting.model_source import ModelSource
from edgetrain.exporting.saved_files import update_model_folder
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.exporting.stated_thresholds import state_thresholds
from edgetrain.storage.base import parse_record

if TYPE_CHECKING:
    from edgetrain.exporting.exports import Exporter

FormatName = Literal["files", "keras", "onnx", "int8"]
FORMATS: Final[tuple[str, ...]] = get_args(FormatName)
#: For the advice of `check_folder_name`: a file's extension -> the format that writes such a file (None: any does), and
#: the file's name in the folder.
FILE_ENDINGS: Final[Mapping[str, tuple[str | None, str]]] = {
    ".keras": ("keras", keys.KERAS_FILE),
    ".h5": ("keras", keys.KERAS_FILE),
    ".onnx": ("onnx", keys.ONNX_FILE),
    ".tflite": (None, keys.MODEL_FILE),
    ".safetensors": (None, keys.WEIGHTS_FILE),
}


@dataclass(frozen=True)
class Format:
    """The format in which a model is saved: its `name`, which is one of `FORMATS`, and its options.

    `columns` says whether `model.onnx` has one input for each column of a table. With None it has, if the model allows
    that. `images` is a folder of images on which int8 is calibrated.
    """

    name: str = "files"
    columns: bool | None = None
    images: Path | None = None

    def __post_init__(self) -> None:
        if self.name not in FORMATS:
            raise UsageError(f'format is {self.name!r}: expected files, keras, onnx or int8, as in format="onnx"')
        if self.images is not None and self.name != "int8":
            raise UsageError(
                f"images are for calibrating the format int8, and the format is {self.name}: "
                "leave them out, or choose int8"
            )
        if self.columns and self.name != "onnx":
            raise UsageError(f"{option('columns')} is for the format onnx, and the format is {self.name}: choose onnx")


@dataclass(frozen=True)
class Saved:
    """What the exporter has made: the model's own `files`, and for the format int8, how good the converted model is.

    `failure` is the error of a trainer's `export`. `save_model` raises it only after the weights are in the folder, so
    that they are not lost.
    """

    files: tuple[FileEntry, ...]
    int8: Int8Document | None = None
    failure: TaskInvalid | None = None


def save_model(source: ModelSource, folder: Path, wanted: Format) -> Saved:
    """Write a model into a user's folder, in place of an earlier one: all of its files, or none.

    The personal models of the source's clients then go into a folder beside it. The format int8 leaves them out.

    Raises:
        UsageError: the model has no such format, the folder cannot be written, or a file of the user's is in the way.
        TaskInvalid: a trainer's `export` fails. The other files are saved.
    """
    check_folder_name(folder)
    has_clients = bool(source.clients) and wanted.name != "int8"
    if has_clients:
        client_folders.check_clients_folder(folder)
    moved = client_folders.copy_inner_models(folder)
    with update_model_folder(folder) as update:
        saved = stage_model(source, update.staged, folder, wanted)
        # A client's model that is there already may still get another format.
        if (update.staged / keys.CLIENT_FILE).is_file() and not (folder / keys.CLIENT_FILE).is_file():
            client_folders.check_outside_shared(folder)
    failure = saved.failure
    if wanted.name != "int8":
        save_hashes(source, folder)
    if has_clients:
        failure = save_clients(source, folder) or failure
    elif moved is not None:
        source.note(describe_move(folder, moved))
    if failure is not None:
        raise failure
    return saved


def save_hashes(source: ModelSource, folder: Path) -> None:
    """Write the hashes of a simulation's examples beside its folder. A failure is only noted: the model is saved."""
    if source.hashes is not None and source.client is None:
        try:
            source.hashes.write_beside(folder)
        except UsageError as error:
            source.note(f"A deployment will not know what the model has trained on, because {error}.")


def save_clients(source: ModelSource, shared: Path) -> TaskInvalid | None:
    """Write the personal models of a source's clients beside its folder. Return the error of a trainer's `export`."""
    folder = client_folders.name_clients_folder(shared)
    failure = None
    with client_folders.update_clients_folder(folder) as staged:
        for client, personal in source.clients.items():
            failure = stage_model(personal, staged / client, folder / client, Format()).failure or failure
    source.note(f"The clients' own models are in {folder}, one subfolder for each. The shared model is in {shared}.")
    return failure


def describe_move(shared: Path, moved: Path) -> str:
    """Return the note that the clients' models have left a shared model's folder."""
    return f"The clients' own models that were inside {shared} are now in {moved}."


def check_folder_name(folder: Path) -> None:
    """Refuse a new folder with the name of a model's file, whose user expects that file.

    Raises:
        UsageError: it has such a name. The message has the right call.
    """
    ending = folder.suffix.lower()
    if ending not in FILE_ENDINGS or folder.is_dir():
        return
    name, file = FILE_ENDINGS[ending]
    right = folder.with_suffix("")
    call = f'save("{right.as_posix()}")' if name is None else f'save("{right.as_posix()}", format="{name}")'
    raise UsageError(
        f"{folder} is the name of a file, and a model is saved as a folder: use one without {folder.suffix}, "
        f"as in `result.{call}`, which writes {right / file}"
    )


def stage_model(source: ModelSource, staged: Path, folder: Path, wanted: Format) -> Saved:
    """Write a model in the `wanted` format into the temporary folder `staged`, which will become `folder`."""
    source.stage(staged)
    model = StagedModel(staged, source.task, source.note)
    files = model.list_own_files()
    failure = None
    if wanted.name == "int8":
        from edgetrain.exporting.int8_download import convert_to_int8

        files, int8 = convert_to_int8(model, source, wanted.images)
        return Saved(files, int8)
    # A trainer's model is known by its `Exporter`, or by the trainer's file among the staged ones.
    if source.trainer is not None or (staged / keys.TRAINER_FILE).is_file():
        failure = _export_with_trainer(model, source.trainer, folder, wanted)
    elif wanted.name == "keras":
        _write_keras(model)
    elif wanted.name == "onnx":
        from edgetrain.exporting.onnx_forms import write_onnx

        write_onnx(model, by_column=wanted.columns)
    describe_for_other_programs(model, folder)
    return Saved(files, failure=failure)


def describe_for_other_programs(model: StagedModel, folder: Path) -> None:
    """Write what a program needs to know to run the model without Edgetrain."""
    from edgetrain.exporting.usage.writing import write_usage

    if (body := model.read(keys.SPEC_FILE)) is not None:
        try:
            parse_record(body, keys.SPEC_FILE, TaskSpec)
        except DataInvalid as error:  # such as that of a later release, whose files can still be downloaded
            model.note(f"The folder gets no description of the model: {error}")
            return
    # A program that runs the model's files itself has to apply the thresholds, so they get a file with their rule.
    state_thresholds(model.folder)
    write_usage(model, folder)


def _write_keras(model: StagedModel) -> None:
    """Write `model.keras`, unless it is there: a central training publishes it."""
    if model.spec.is_standalone:
        raise UsageError(describe_missing_network(model.spec.task, model.spec.kind))
    if (model.folder / keys.KERAS_FILE).is_file():
        return
    network = model.load_network()
    with quiet(), random_state_kept():
        from edgetrain.tasks.export.keras_files import write_keras_file

        write_keras_file(model.folder / keys.KERAS_FILE, network, model.spec, model.frozen)


def _export_with_trainer(
    model: StagedModel, trainer: "Exporter | None", folder: Path, wanted: Format
) -> TaskInvalid | None:
    """Let a trainer export its weights, and return the error of its `export` if that fails.

    `trainer` is None if its code is not at hand. The folder then has a `model.onnx` only if the source has staged one.
    """
    name = model.spec.task
    if wanted.name == "keras":
        raise UsageError(without_keras(name))
    if wanted.columns:
        raise UsageError(
            f"task {name} has its own trainer, whose export decides the inputs: {option('columns')} cannot be used"
        )
    if trainer is not None:
        return trainer.stage(model.weights, model.folder, folder, needs_onnx=wanted.name == "onnx")
    if wanted.name == "onnx" and not (model.folder / keys.ONNX_SPEC_FILE).is_file():
        raise UsageError(without_onnx(f"task {name}", f"name its file with {option('task', 'FILE')}"))
    return None
