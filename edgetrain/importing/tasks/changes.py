"""Keep a task's stored program in step with the task's file.

A run trains the *program* that was built from the task and uploaded, and not the file itself. So before a run starts by
the task's file, `update_program` builds it again if it has changed, and checks that the imported data still fit.

A `Federation` has the stores of a deployment. A `DataIndex` describes a task's imported data, and its `encoding` has
the labels and shapes for which they were stored. A `ProgramPointer` names the files of a stored program, and `TaskSpec`
is its `task.json`. `name` is always the task's name or file as the user typed it, and is used in messages.
"""

from collections.abc import Callable
from pathlib import Path

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.text.python_sources import digest_of, read_sources
from edgetrain.contracts import DataIndex, Encoding, ProgramPointer, TaskSpec
from edgetrain.errors import DataNotFound, ExtraMissing, TaskChanged, TaskInvalid, TaskNotBuilt
from edgetrain.importing.imports import model_in_use
from edgetrain.importing.tasks.programs import complete_build, current_program, has_sources, store_build, use_program
from edgetrain.models.runtime.trainers.code import Code
from edgetrain.server.state.current_task import file_of, find_index, find_job_archive, read_index, read_program
from edgetrain.server.validation.data_and_program import check_belong, import_command
from edgetrain.storage.base import ObjectStore, read_record
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler.built_programs import BuiltProgram, task_sha256
from edgetrain.tasks.files.loading import file_of_task
from edgetrain.tasks.label_signs import fit_to_signs


def update_program(
    federation: Federation, task: Task, name: str, progress: Callable[[str], None], *, for_job: bool = False
) -> None:
    """Rebuild the task's program if its model has changed, so that a new run trains the current version.

    Without TensorFlow, the program stays in use unless the file has changed, and the user gets a warning.
    `for_job` is set if a central training follows. That needs an archive of the task's sources.

    Raises:
        DataNotFound: the task has no imported data.
        TaskChanged: the imported data have other labels or shapes.
        ExtraMissing, LayerNotSupported, ProgramInvalid, UsageError: the changed task cannot be built.
    """
    # Only this function needs the compiler, so users of the others do not import it.
    from edgetrain.tasks.compiler.building import load_or_build

    index = read_data(federation.data, task, name)
    task = task_of_data(index, task)
    current = _find_program(federation, index)
    # This raises `TaskChanged` before the slow build if the data no longer fit the task. Its message uses `name` for
    # the task, and again in the command for a new import.
    check_belong(_with_encoding(index, current), task, name, name)
    program = None if current is None else current[0]
    try:
        # Of a task's several models, the one that its current program has is built again.
        built = load_or_build(task, model_in_use(federation, task), progress=progress)
    except ExtraMissing as error:
        # Nothing can be built here. The stored program will do if it was built from the same sources, and if a central
        # training finds their archive.
        if (
            program is None
            or not has_sources(federation.models, program, task_sha256(task), file_of_task(task))
            or (for_job and not find_job_archive(federation.models, program))
        ):
            raise
        progress(
            f"The run uses the existing program. It is unknown whether {name} builds the same model as then: {error}."
        )
        return
    # This adds the column names by which clients read their tables. They are part of the program's id.
    built = complete_build(federation.models, task, built, index)
    fresh, _ = store_build(federation, task, built, progress)
    # `in_use` is recorded as the previous program, which data that do not fit the new one keep using.
    use_program(federation.models, fresh, in_use=program)
    if program is None or program.program_id != built.program_id:
        progress(f"{name} has changed since its program was built: new runs use program {built.program_id}.")


def is_outdated(models: ObjectStore, task: str, file: Path) -> bool:
    """Return True if a task's current program was built from other contents of this file."""
    program = current_program(models, task)
    if program is None:
        return False
    trainer = read_record(models, file_of(program, keys.SPEC_FILE).key, TaskSpec).trainer
    # A trainer's program records the checksum of its code. For other tasks, the checksum of the sources is compared.
    if trainer is None:
        return not has_sources(models, program, digest_of(read_sources(file)), file)
    try:
        return Code.of_file(file).sha256 != trainer.code
    except TaskInvalid:  # the file was valid when the program was built, so it has changed
        return True


def upload_build(
    federation: Federation,
    task: Task,
    built: BuiltProgram,
    name: str,
    note: Callable[[str], None],
    *,
    may_keep: bool = True,
) -> BuiltProgram:
    """Make a build the task's current program, which new runs use. Return it with the names of the data's columns.

    `may_keep` is that of `complete_build`.

    Raises:
        TaskChanged: the build does not match the task's current data; nothing is uploaded.
    """
    index = find_index(federation.data, task.name)
    built = complete_build(federation.models, task, built, index, may_keep=may_keep)
    if index is not None:
        check_belong(index, built.spec, name, name)
    program, _ = store_build(federation, task, built, note)
    use_program(federation.models, program)
    return built


def task_in_use(federation: Federation, task: Task) -> Task:
    """Return the task as its imported data define it.

    Without data, a task that lacks classes keeps those of its current program.
    """
    index = find_index(federation.data, task.name)
    if index is not None or not task.lacks_labels():
        return task_of_data(index, task)
    current = _find_program(federation, DataIndex.without_data(task.name))
    # The labels of another kind of task, such as a regression in place of a classification, would not fit.
    if current is None or (spec := current[1]).kind != task.kind:
        return task
    return task.with_labels(spec.labels).with_shapes(spec.x, spec.y)


def task_of_data(index: DataIndex | None, task: Task) -> Task:
    """Return the task as its imported data define it.

    The data can give it their labels, a detector's shapes, weights of examples, and a regression's metrics and bound.
    """
    if index is None:
        return task
    task = task.with_labels(index.labels) if index.labels else task
    task = fit_to_signs(task, index.source)[0]
    if index.encoding is None:
        return task
    # Labels with other ranks are those of another kind of task, and `check_belong` refuses them.
    if [len(one.shape) for one in index.encoding.y] == [len(one.shape) for one in task.y]:
        task = task.with_shapes(index.encoding.x, index.encoding.y)
    return task.changed(weighted=True) if index.encoding.weighted else task


def read_data(data: ObjectStore, task: Task, name: str) -> DataIndex:
    """Return the index of a task's current data.

    Raises:
        DataNotFound: the task has no imported data; the message contains the command for the import.
    """
    try:
        return read_index(data, task.name)
    except DataNotFound as error:
        # `read_index` knows only the task's name, but the suggested command may need its file.
        raise DataNotFound(
            f"task {task.name!r} has no imported data: import some first with `{import_command(name, {})}`"
        ) from error


def _find_program(federation: Federation, index: DataIndex) -> tuple[ProgramPointer, TaskSpec] | None:
    """Return the stored program for these data with its `task.json`, or None if there is none that fits them."""
    try:
        return read_program(federation.models, index)
    except TaskNotBuilt, TaskChanged:
        return None


def _with_encoding(index: DataIndex, program: tuple[ProgramPointer, TaskSpec] | None) -> DataIndex:
    """Return the index with an `encoding`, if it has none.

    It is taken from the program that belongs to the data. Its `version` is that of the first readers of data.
    """
    if index.encoding is not None or program is None:
        return index
    spec = program[1]
    return index.model_copy(update={"encoding": Encoding(version=1, labels=spec.labels, x=spec.x, y=spec.y)})
