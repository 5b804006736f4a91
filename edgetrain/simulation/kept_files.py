"""The folder in which a simulation keeps its results.

With `save=`, the folder gets only the model and its report. With `folder=`, it also *keeps records*: the subfolders
`data`, `runs` and `models` are then the run's buckets. The folder is claimed before the rounds, so that a problem with
it shows before the work. A marker file shows that a simulation has not ended, and allows the next one to delete its
records.

`sdk/simulation/simulate.py` calls `claim_folder`, `preparing.py` sets the marker if records are kept, and
`sdk/simulation/finishing.py` calls `save_results` and removes the marker. *Records* are the objects that a deployment
would keep in its buckets. To *stage* a model is to write its files into an empty folder, from which they are then moved
or converted. A `ModelSource` is a model that can stage itself, and its `clients` are the personal models that are saved
beside it. A *trainer* is a task's own training code, which may have an `export` function.
"""

import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.cloud.registry import stage_files
from edgetrain.common.locks import locked
from edgetrain.common.whole_files import describe_write_error, explain_write_errors, save_file
from edgetrain.common.whole_folders import list_files, make_folder, recover_folder
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.errors import UsageError
from edgetrain.exporting.client_folders import copy_inner_models
from edgetrain.exporting.exports import Exporter, Weights
from edgetrain.exporting.model_source import ModelSource
from edgetrain.exporting.saved_files import (
    HISTORY_FILE,
    RECORD_FILE,
    REPORT_FILE,
    check_replaceable,
    find_own_files,
    update_model_folder,
)
from edgetrain.exporting.saving import Format, describe_move, save_clients, save_hashes, stage_model
from edgetrain.exporting.sources import find_architecture, personalize, stage_named_files
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.server.validation.run import CheckedRun
from edgetrain.simulation.personal_models import PersonalModels
from edgetrain.storage.base import ObjectStore
from edgetrain.tasks.base import Task

#: The large files that the folders of personal models do not repeat.
ONLY_SHARED: Final = (keys.PROGRAM_FILE,)
#: The marker: while this file is in a folder with a run's records, its simulation has not ended.
UNFINISHED_FILE: Final = "unfinished.txt"
UNFINISHED_TEXT: Final = "This simulation has not ended. The next one in this folder deletes data/, runs/ and models/"
BUCKETS: Final = ("data", "runs", "models")
#: A simulation warns if `estimate_kept_bytes` says that its records will be larger.
MAX_SILENT_BYTES: Final = 200_000_000


@dataclass(frozen=True)
class ClaimedFolder:
    """A folder that only this simulation uses.

    `is_new` says that it was created for the simulation.
    """

    path: Path
    is_new: bool
    keeps_records: bool = False

    def mark_unfinished(self) -> None:
        """Mark the folder, so that the next simulation may delete this run's records unless it ends."""
        save_file(self.path / UNFINISHED_FILE, f"{UNFINISHED_TEXT}.\n")

    def mark_finished(self) -> None:
        """Keep the next simulation from replacing the results."""
        with explain_write_errors(self.path):
            if _read_marker(self.path):
                (self.path / UNFINISHED_FILE).unlink()


@contextmanager
def claim_folder(folder: Path, *, keeps_records: bool = False) -> Iterator[ClaimedFolder]:
    """Create a folder, and keep other simulations out of it during the block. A new one that stays empty is removed.

    The records of an unfinished simulation are deleted. Its model stays until `save_results` replaces it.

    Raises:
        UsageError: it cannot be written, is in use, or has files in the way. If the simulation `keeps_records`, every
            file is in the way, except those of an unfinished simulation.
    """

    def refuse() -> None:
        raise UsageError(f"another simulation is using {folder}: choose a new or empty folder")

    with ExitStack() as claim:
        with explain_write_errors(folder):
            if folder.is_file():
                raise _refuse_used(folder)
            is_new = not folder.exists()
            make_folder(folder)
            claim.enter_context(locked(folder, refuse))
        # A folder that another simulation has locked must stay, even if this call has created it.
        if is_new:
            claim.callback(_remove_if_empty, folder)
        # An earlier save may have been interrupted in the middle of exchanging the files.
        recover_folder(folder)
        if keeps_records or _read_marker(folder):
            _clear_unfinished(folder)
            yield ClaimedFolder(folder, is_new, keeps_records)
        elif all((folder / bucket).is_dir() for bucket in BUCKETS):  # its records would be taken for the new model's
            raise _refuse_used(folder)
        else:
            check_replaceable(folder, (REPORT_FILE, HISTORY_FILE))
            yield ClaimedFolder(folder, is_new)


def _remove_if_empty(folder: Path) -> None:
    with suppress(OSError):  # it has results
        folder.resolve().rmdir()


@contextmanager
def explain_record_errors(folder: Path, *, is_temporary: bool) -> Iterator[None]:
    """Turn a failure to write a run's records below a folder into a `UsageError` with a remedy.

    `is_temporary` means that the folder is a temporary one, and not the user's. Errors about other paths pass through.
    """
    try:
        yield
    except OSError as error:
        if not str(error.filename).startswith(f"{folder}/"):
            raise
        sentence = describe_write_error(folder, error)
        raise UsageError(f"{sentence}, or set TMPDIR to another folder" if is_temporary else sentence) from error


def _clear_unfinished(folder: Path) -> None:
    """Delete the records of an unfinished simulation.

    Raises:
        UsageError: the folder has other files.
    """
    marker = folder / UNFINISHED_FILE
    text = _read_marker(folder)
    # Without a marker, no file is its own, so the folder has to be empty.
    own = {UNFINISHED_FILE, *BUCKETS} if text else set()
    # A saved model has a hidden record of its files' checksums. Those that are unchanged may be replaced, too.
    recorded = {RECORD_FILE, *find_own_files(folder)} if text else set()
    if any(Path(name).parts[0] not in own and name not in recorded for name in list_files(folder)):
        raise _refuse_used(folder)
    if not text:
        return
    for bucket in BUCKETS:
        if (folder / bucket).exists():
            shutil.rmtree(folder / bucket)
    if [*folder.iterdir()] == [marker]:
        marker.unlink()


def _read_marker(folder: Path) -> str:
    """Return the text that marks a folder as unfinished.

    It is empty if there is none, or if a file of the user's has that name.
    """
    marker = folder / UNFINISHED_FILE
    text = marker.read_text(errors="replace") if marker.is_file() else ""
    return text if text.startswith(UNFINISHED_TEXT) else ""


def _refuse_used(folder: Path) -> UsageError:
    return UsageError(f"{folder} is not empty: choose a new or empty folder")


def open_simulation(
    models: ObjectStore,
    manifest: Manifest,
    spec: TaskSpec,
    task: Task,
    trainer: Exporter | None,
    personal_models: PersonalModels,
    note: Callable[[str], None],
) -> ModelSource:
    """Return a simulation's version, with its clients' personal models, in the form in which it is saved or exported.

    Its files are read into memory, because the simulation's buckets may be temporary. `models` is its ModelsBucket,
    `manifest` lists the version's files, and `note` gets messages for the user.
    """
    files = {entry.name: models.get(entry.key) for entry in manifest.files}
    if (architecture := find_architecture(models, manifest)) is not None:
        files[keys.ARCHITECTURE_FILE] = architecture

    def stage(folder: Path) -> None:
        stage_files(folder, files.items(), manifest)

    def stage_with_named_files(folder: Path) -> None:
        """Stage the shared model with the files that a trainer names."""
        stage(folder)
        if trainer is not None:
            stage_named_files(folder, spec, trainer.delivery, note)

    def read_own_weights(client: str, model: StagedModel) -> Weights:
        return personal_models.weights(client, spec, model.weights)

    shared = ModelSource(stage, note, lambda: task, trainer, shared_manifest=manifest)
    clients = {
        client: personalize(
            shared,
            client,
            partial(read_own_weights, client),
            partial(personal_models.describe, client),
            without=ONLY_SHARED,
        )
        for client in personal_models.clients
    }
    return replace(shared, stage=stage_with_named_files, clients=clients)


def save_results(source: ModelSource, folder: ClaimedFolder) -> UsageError | KeyboardInterrupt | None:
    """Put a simulation's model and report into `folder`: all of it, or nothing.

    A trainer's `export` and the clients' own models are left for later. After a failure or Ctrl-C, the results are
    written to a temporary folder instead, with the source's clients, and the error is returned for the caller to raise.
    """
    clients = {client: replace(own, trainer=None) for client, own in source.clients.items()}
    source = replace(source, trainer=None, clients=clients)
    try:
        moved = copy_inner_models(folder.path)
        with update_model_folder(
            folder.path, is_placeholder=folder.is_new and not any(folder.path.iterdir())
        ) as update:
            stage_model(source, update.staged, folder.path, Format())
    except UsageError as error:
        return UsageError(f"{error}. {_rescue_results(source)}")
    except KeyboardInterrupt as interrupt:
        source.note(f"Saving to {folder.path} was interrupted. {_rescue_results(source)}")
        return interrupt
    save_hashes(source, folder.path)
    if moved is not None:
        source.note(describe_move(folder.path, moved))
    return None


def _rescue_results(source: ModelSource) -> str:
    """Write the models into a temporary folder that stays, and return a sentence with its path, or with the failure."""
    try:
        with ExitStack() as unless_complete:
            temporary = Path(tempfile.mkdtemp(prefix="edgetrain-results-"))
            unless_complete.callback(shutil.rmtree, temporary)
            # Only its owner can read the temporary folder, so the clients' folder has to lie in it, too.
            folder = temporary / "model" if source.clients else temporary
            stage_model(source, folder, folder, Format())
            if source.clients:
                save_clients(source, folder)
            unless_complete.pop_all()
    except (OSError, UsageError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        return f"The results are lost, because the temporary folder cannot take them either ({reason})"
    return f"The results are in {folder}"


def estimate_kept_bytes(run: CheckedRun) -> int:
    """Return about how large a run's data, updates, sums and models are together."""
    run_input = run.input
    spec = run.spec.exchanged(run.client)
    # A number of an update has 4 bytes, 1 in int8, and 8 with masks. Each tile stores a sum with 8 bytes for each.
    update = spec.parameters * (1 if run_input.update_format == "int8" else 4)
    if run_input.secure_aggregation:
        update = spec.parameters * 8
    # `-(-a // b)` divides and rounds up, which gives the number of tiles.
    sums = 8 * spec.parameters * -(-run_input.clients_per_round // run_input.updates_per_tile)
    examples = sum(member.num_examples for member in (*run.index.clients, *run.index.client_tests))
    # The bytes of all examples are estimated by those of the test set.
    data = run.index.test.size * examples // max(run.index.test_examples, 1)
    return data + run_input.rounds * (run_input.clients_per_round * update + sums + spec.model_bytes)
