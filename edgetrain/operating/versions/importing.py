"""Make a saved simulation a version in a deployment, for `Models.import_pretrained`.

The folder comes from the user's machine, so its files and its self-test are checked first. The version's *lineage*, the
manifest's account of its origin, is rewritten to say that it was simulated.

A *simulation* is a run on the user's machine. To *stage* its model is to copy the files into a temporary folder, so
that they cannot change between the check and the upload. The *self-test* compares the model's answers with those that
were saved with it.
"""

import hashlib
import tempfile
from collections.abc import Mapping
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from typing import Any

from edgetrain import keys
from edgetrain.cloud.session import Session
from edgetrain.common.quiet import quiet
from edgetrain.common.text.option_words import option
from edgetrain.contracts import Lineage, Manifest, TaskSpec
from edgetrain.contracts.detectors import PRETRAINED_TASK
from edgetrain.contracts.lineage import Epsilons
from edgetrain.documents.models import PretrainedDocument
from edgetrain.errors import DataInvalid, SelfTestFailed, UsageError
from edgetrain.exporting.example_hashes import ExampleHashes, name_hashes_file
from edgetrain.exporting.saved_files import BUCKET, enter_job_folder
from edgetrain.exporting.sources import open_saved_folder
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.federated.privacy.budgets import refuse_without_privacy
from edgetrain.ids import is_id
from edgetrain.importing.side_history import SideHistory
from edgetrain.importing.task_data import make_current
from edgetrain.importing.trained_tests import describe_trained_tests, store_marked
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.models.inference.self_test import load_tested
from edgetrain.server.setup.pretrained import store_version_file
from edgetrain.server.state.current_task import find_index
from edgetrain.server.state.deleted_versions import read_deletion_time
from edgetrain.server.state.trainer_files import delivery_from, store_files
from edgetrain.storage.base import find_record, write_record
from edgetrain.storage.folder import FolderStore


def import_simulation(session: Session, folder: Path, name: str | None) -> PretrainedDocument:
    """Check a saved simulation, and publish it as the next version of its task, or of the task `name`.

    A repeated call adds no second version, and its result has `imported` false.

    Raises:
        UsageError: the folder is not a simulation's, or has changed since it was saved.
        SelfTestFailed: its model does not give the answers that it gave then.
        InvalidRunInput: the task's data have a privacy budget.
    """
    folder = enter_job_folder(folder)
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as temporary:
        # Both calls get None for the task's code, which is needed only to convert a model into other formats.
        model = StagedModel(Path(temporary), None, session.reporter.note)
        open_saved_folder(session, folder, None).stage(model.folder)
        saved = _check_simulation(model, folder)
        task = _choose_task(saved.task if name is None else name)
        spec = model.spec.model_copy(update={"task": task})
        federation = session.federation
        # A simulation is charged to no budget, so it may not become a version of a task that has one.
        refuse_without_privacy(
            federation.state_table.privacy_budget(task), "a private run in the deployment, which is charged to it"
        )
        # A task's own training code may name further files. A simulation saves them in its subfolder `BUCKET`, and they
        # are stored with the task, not with the version.
        store_files(federation.models, spec, delivery_from(FolderStore(model.folder / BUCKET), saved.task))
        # The description of the Keras model is copied too if it exists, even if the manifest does not list it.
        names = (*(entry.name for entry in saved.files), keys.ARCHITECTURE_FILE)
        files = {one: body for one in names if (body := model.read(one)) is not None}
    lineage = _record_examples(session, task, folder, _describe_origin(saved.lineage))
    if task != saved.task:
        files[keys.SPEC_FILE] = (spec.model_dump_json(indent=2) + "\n").encode()
        lineage = lineage.model_copy(update={"program_id": None})  # it is a checksum that includes the name
    source = f"simulation {lineage.simulation}"
    version = _claim_version(session, task, source, files)
    key = keys.model_file(task, version, keys.MANIFEST_FILE)
    # The manifest is written last, so if it exists, an earlier call has stored all files.
    manifest = earlier = find_record(federation.models, key, Manifest)
    if manifest is None:
        entries = (store_version_file(federation.models, task, version, *file, source) for file in files.items())
        now = datetime.now(UTC).isoformat(timespec="milliseconds")
        changes = {"task": task, "version": version, "created_at": now, "files": tuple(entries), "lineage": lineage}
        manifest = write_record(federation.models, key, saved.model_copy(update=changes))
    return PretrainedDocument(
        task=task,
        version=version,
        imported=earlier is None,
        manifest_key=key,
        source=source,
        # This is SPDX's value for a licence about which nothing is claimed.
        licence="NOASSERTION",
        files=manifest.files,
        verdict=verdict_on(manifest),
    )


def _check_simulation(model: StagedModel, folder: Path) -> Manifest:
    """Return the manifest of a staged simulation, after checking its origin, its weights and its self-test."""
    manifest = model.manifest
    if manifest is None:
        raise UsageError(
            f"{folder} has no {keys.MANIFEST_FILE}, so nothing says how good its model is: "
            "expected a simulation's shared model"
        )
    lineage = manifest.lineage
    # A simulation has no execution, and puts its own id in that place.
    if lineage.run_id is None or lineage.execution_arn != lineage.run_id:
        raise UsageError(
            f"{folder} has a version of a deployment, whose rules of access a copy would lose: "
            "expected the folder of a simulation"
        )
    # Only a converted model, such as one in int8, has this entry.
    if lineage.format is not None:
        raise UsageError(f"{folder} has the format {lineage.format}: expected the folder that it was made from")
    _check_weights(model.spec, model.weights, folder)
    # `frozen` is the `model.tflite`, which not every model has. Loading it runs the self-test.
    if model.frozen is not None:
        try:
            with quiet():  # LiteRT prints a greeting
                load_tested(model.folder, None)
        except SelfTestFailed as error:
            raise SelfTestFailed(f"{folder} is not imported, because {error}") from error
    return manifest


def _check_weights(spec: TaskSpec, weights: Mapping[str, Any], folder: Path) -> None:
    """Raise `DataInvalid` unless the weights have every tensor of the task, in its shape."""
    for tensor in spec.weights:
        if tensor.name not in weights:
            raise DataInvalid(f"{folder / keys.WEIGHTS_FILE} lacks {tensor.name}: save the model again")
        # A standalone model, such as a forest, grows during training, and `spec` has only its first shapes.
        if not spec.is_standalone and weights[tensor.name].shape != tensor.shape:
            raise DataInvalid(f"{tensor.name} in {folder / keys.WEIGHTS_FILE} has another shape: save the model again")


def _choose_task(name: str) -> str:
    """Return the name, after checking that it is valid, and not the one reserved for the pretrained detectors."""
    if not is_id(name) or name == PRETRAINED_TASK:
        raise UsageError(
            f"a simulation cannot become a version of task {name!r}: "
            f"choose a name with {option('task')}, such as {option('task', 'my_model')}"
        )
    return name


def _describe_origin(saved: Lineage) -> Lineage:
    """Return the lineage of an imported simulation.

    It names no run of the deployment, and claims no privacy, because no budget was charged for it here.
    """
    stated = Epsilons(**{name: getattr(saved, name) for name in Epsilons.model_fields})
    simulated = {
        "architecture": "simulated",
        "simulation": saved.run_id,
        "simulated_privacy": stated if saved.is_private else None,
    }
    dropped = dict.fromkeys(("run_id", "execution_arn", "privacy", "example_uses"))
    return saved.without_epsilons().model_copy(update=simulated | dropped)


def _record_examples(session: Session, task: str, folder: Path, lineage: Lineage) -> Lineage:
    """Store what a simulation has trained on, and enter it in the task's data. Return its lineage with that."""
    federation = session.federation
    data = federation.data
    dataset_id = lineage.dataset_id
    if (hashes := ExampleHashes.find(folder)) is not None:
        hashes.store(data, task)
        dataset_id = hashes.index.dataset_id
    # Without hashes, only an import of the same files with the same options shows its examples.
    if dataset_id is None or data.find(keys.dataset_index(task, dataset_id)) is None:
        session.reporter.note(
            f"{name_hashes_file(folder)} does not show what the model has trained on, so on imported data it is "
            "comparable only if they are the simulation's, with its options and seed."
        )
        return lineage
    # This comes before the version exists, so that nobody can measure it on what it knows.
    if (current := find_index(data, task)) is not None:
        marked = store_marked(
            federation, current, SideHistory().with_dataset(data, task, dataset_id, is_simulated=True)
        )
        if marked != current:
            make_current(data, marked)
            for sentence in describe_trained_tests(marked):
                session.reporter.note(sentence)
    return lineage.model_copy(update={"dataset_id": dataset_id, "has_example_hashes": True})


def _claim_version(session: Session, task: str, source: str, files: Mapping[str, bytes]) -> int:
    """Return the version for these files. It is the same for each attempt, unless that version was deleted."""
    federation = session.federation
    digest = hashlib.sha256(b"".join(files[name] for name in sorted(files))).hexdigest()
    # `claim_version` gives the same number for the same text. If that version was deleted, the next `attempt` makes
    # another text, and so gets a new number.
    claims = (federation.state_table.claim_version(task, f"{source}#{digest}#{attempt}") for attempt in count())
    return next(version for version in claims if read_deletion_time(federation.models.get, task, version) is None)
