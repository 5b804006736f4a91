"""Import the data and the training program of a task into a deployment.

`import_task` is behind `edgetrain data import`, `Deployment.import_data` and simulations. It builds the program first,
because the examples are checked against the model. Storing the data is left to `task_data.py` (a task's own data),
`client_data.py` (the user's files and arrays) or `client_folders.py` (a trainer that reads for itself).

A task's *program* is its compiled model. The data arrive as a `Split` (how to divide the task's own data among
clients), a `ClientSource` (the user's files or arrays), or `ClientFolders`. A stored data set's *index* lists its
files. New runs use the data set and the program that are *current*.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.registry import list_models
from edgetrain.common.reporter import Counter
from edgetrain.common.text.option_words import option
from edgetrain.contracts import DataIndex, ProgramPointer, TaskSpec
from edgetrain.contracts.detectors import COCO_TASK
from edgetrain.datasets.boxes.images import MODEL
from edgetrain.datasets.sources import ClientSource
from edgetrain.documents.general import ImportDocument
from edgetrain.errors import DataNotFound, TaskChanged, TaskNotBuilt, UsageError
from edgetrain.importing.client_data import TEST_EXAMPLES, store_clients
from edgetrain.importing.client_folders import ClientFolders, store_folders
from edgetrain.importing.task_data import make_current, store_split
from edgetrain.importing.tasks.programs import complete_build, current_program, store_build, use_program
from edgetrain.importing.trained_tests import describe_trained_tests
from edgetrain.models.detection.model_choice import DINOV2, LARGE, MODEL_REASON, PRETRAINED
from edgetrain.server.state.current_task import file_of, find_index, read_index, read_program
from edgetrain.server.state.version_interfaces import find_live
from edgetrain.server.validation.workload import count_measurable
from edgetrain.storage.base import find_record, read_record
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.calls import models_of
from edgetrain.tasks.compiler.built_programs import BuiltProgram
from edgetrain.tasks.compiler.frozen_cost import find_frozen_cost
from edgetrain.tasks.label_signs import fit_to_signs
from edgetrain.tasks.partition import Split
from edgetrain.tasks.pretrained.detr.description import is_detr

Progress = Callable[[str], None]


def import_task(
    federation: Federation,
    task: Task,
    split: Split | ClientSource | ClientFolders,
    *,
    seed: int = 0,
    model: str | None = None,
    progress: Progress,
    stored: Counter | None = None,
    counting: AbstractContextManager[Counter | None] | None = None,
    built: BuiltProgram | None = None,
    afresh: bool = False,
) -> ImportDocument:
    """Build the program, store the data, and make both current when everything is stored.

    An interrupted import does not affect runs.

    Args:
        federation: the deployment's stores.
        task: the task that gets the data.
        split: a split of the task's own data, a source of clients' data, or the folders of a simulation's clients.
        seed: draws the common test set from a source of clients' data.
        model: the task's model to build. It defaults to the current one, or to the task's first. For `detection`, it
            defaults to the one that was chosen by name, or else to that of its versions with such classes, or else to
            the one that suits the data.
        progress: receives sentences for the user.
        stored: receives the number of stored objects and the total.
        counting: gives such a function in place of `stored`, and is entered after the build.
        built: the result of `build_first_program`, if the caller has it.
        afresh: whether the test set is drawn anew, whichever sides the examples had.

    Raises:
        UsageError: the number of clients, alpha or the model is invalid.
        DataFileInvalid: a file does not have the expected layout.
        LayerNotSupported: the model has an unsupported layer.
        DataInvalid: a stored object of this data set or program was modified.
    """
    from edgetrain.tasks.compiler.building import load_or_build

    if isinstance(split, ClientSource):
        split.starts_afresh = afresh
    elif afresh:
        raise UsageError(f"{option('afresh')} is for your own data, and task {task.name} brings its data: leave it out")
    # `model_for` is None unless the task's default model depends on its data, as that of `detection` does.
    if task.model_for(is_generated=False) is None:
        model = model or model_in_use(federation, task)
    elif model is None:
        earlier = find_index(federation.data, task.name)
        model = None if earlier is None else earlier.source.get(MODEL)
        if model is not None:
            progress(f"Model {model}, because an earlier import named it. {option('model')} chooses another.")
        elif isinstance(split, ClientSource):
            # The source then keeps that version's model, and does not choose one from the data.
            split.earlier_version = _find_pretrained_version(federation, task.name, split.labels)
    task = fit_task_to_data(task, split, model, progress)
    built = built or load_or_build(task, model, progress=progress)
    # `check_ids` refuses examples with an id for which one of the model's embeddings has no row.
    with counting or nullcontext(stored) as count:
        if isinstance(split, Split):
            index = store_split(federation, task, split, count, built.check_ids)
        elif isinstance(split, ClientFolders):
            index = store_folders(federation.data, built, split, count)
        else:
            # `cost` is None unless the frozen layers are heavy. Then the test set is cut to what a function can measure
            # in its time.
            cost = find_frozen_cost(built)
            max_tests = TEST_EXAMPLES if cost is None else min(TEST_EXAMPLES, count_measurable(cost, built.spec))
            has_tokens = (columns := columns_of(task)) is not None and columns.tokenizer is not None
            limit = {"long_tests" if has_tokens else "test_examples": max_tests}
            index = store_clients(federation, task, split, seed=seed, progress=count, check=built.check_ids, **limit)
            max_tests = int(max_tests / (index.token_share or 1))
            if cost is not None and index.test_examples == max_tests:
                progress(
                    f"This model is slow, so it is measured on at most {max_tests:,} test examples, drawn at random."
                )
            if split.import_options:  # files that were imported before are not read again
                split.notes = split.notes or index.read_notes()
    task, changes = fit_to_signs(task, index.source)
    if changes:
        progress(" ".join(changes))
        built = load_or_build(task, built.model, progress=progress)
    # Add the names by which clients read tables. They may come from the data, so this has to follow their import.
    built = complete_build(federation.models, task, built, index)
    program, uploaded = store_build(federation, task, built, progress)
    progress(f"Program {built.program_id} " + ("is uploaded." if uploaded else "is already uploaded."))
    # The program in use is recorded as the previous one, so that the old data keep their program until the next line
    # makes the new data current.
    use_program(federation.models, program, in_use=program_in_use(federation, task.name))
    make_current(federation.data, index)
    _note_pretrained_coco(federation, task.name, progress)
    sizes = {client.client: client.num_examples for client in index.clients}
    return ImportDocument(
        task=task.name,
        dataset_id=index.dataset_id,
        data_bucket=federation.outputs.data_bucket,
        index_key=keys.dataset_index(task.name, index.dataset_id),
        source="split" if isinstance(split, Split) else split.kind,
        clients=len(index.clients),
        examples=sum(sizes.values()),
        test_examples=index.test_examples,
        validation_examples=index.validation_examples,
        examples_per_client=sizes,
        examples_per_label=dict(
            zip(index.encoding.labels if index.encoding else (), index.examples_per_label, strict=False)
        ),
        notes=list_import_notes(index),
        model=built.model,
        program_id=built.program_id,
        program_uploaded=uploaded,
        is_text=bool(task.characters),
    )


def list_import_notes(index: DataIndex) -> tuple[str, ...]:
    """Return what is said after an import: its notes with their codes, and its caveats."""
    caveats = (*index.caveats, *describe_trained_tests(index))
    return (*index.read_notes(), *(caveat.removesuffix(".") for caveat in caveats))


def build_first_program(
    task: Task, data: Split | ClientSource | ClientFolders, model: str | None, progress: Progress
) -> BuiltProgram:
    """Return the program of a task for these data, for the first import into a federation."""
    from edgetrain.tasks.compiler.building import load_or_build

    return load_or_build(fit_task_to_data(task, data, model, progress), model, progress=progress)


def fit_task_to_data(
    task: Task, data: Split | ClientSource | ClientFolders | None, model: str | None, progress: Progress
) -> Task:
    """Return the task as the data and the chosen model define it.

    If the data choose the model, `progress` gets the reason.

    Raises:
        UsageError: the task has no such model, or defines other classes.
    """
    from edgetrain.tasks.compiler.building import chosen_model

    chosen_model(task, model)  # only to raise if the task has no such model
    if not isinstance(data, ClientSource):
        return task
    task = data.fit(task, model)
    if data.model_reason:
        progress(data.model_reason)
    return task


def note_model(federation: Federation, task: str, progress: Progress) -> None:
    """Repeat why the import of a task's current data chose their model, if it did."""
    index = find_index(federation.data, task)
    if index is not None and MODEL_REASON in index.source:
        progress(f"From the import: {index.source[MODEL_REASON]}")


def _note_pretrained_coco(federation: Federation, task: str, progress: Progress) -> None:
    """Point out that the user's task shares its name with the detector of `edgetrain setup`, while that is live."""
    live = find_live(federation.models, task) if task == COCO_TASK else None
    if live is not None and is_detr(live):
        progress(
            f"Version {live.version} of task {task} is the pretrained detector of `edgetrain setup`. Your versions "
            "follow it, and it answers until you promote one. To serve both, give your task another name."
        )


def _find_pretrained_version(federation: Federation, task: str, labels: tuple[str, ...]) -> tuple[int, str] | None:
    """Return the number and the model of the newest version of a pretrained model that has one of these classes."""
    for manifest in list_models(federation, task):
        spec = find_record(federation.models, keys.model_file(task, manifest.version, keys.SPEC_FILE), TaskSpec)
        if spec is not None and spec.model in (PRETRAINED, LARGE, DINOV2) and not set(labels).isdisjoint(spec.labels):
            return manifest.version, spec.model
    return None


def program_in_use(federation: Federation, task: str) -> ProgramPointer | None:
    """Return the program that a new run of this task would use, or None if no run can start."""
    try:
        return read_program(federation.models, read_index(federation.data, task))[0]
    except DataNotFound, TaskNotBuilt, TaskChanged:
        return None


def model_in_use(federation: Federation, task: Task) -> str | None:
    """Return the model of the task's current program, or None if there is none or the task no longer has it."""
    pointer = current_program(federation.models, task.name)
    if pointer is None:
        return None
    spec = read_record(federation.models, file_of(pointer, keys.SPEC_FILE).key, TaskSpec)
    return spec.model if spec.model in models_of(task) else None
