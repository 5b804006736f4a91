"""Read a task's current data and the training program that belongs to them.

Data sets and programs are stored under their ids. A task has two *pointers*, which an import or a build replaces: one
in DataBucket to the *index* that describes its current data, and one in ModelsBucket to its current program.

The server and the Python API both read tasks through this module. The stores `data` and `models` are these two buckets.
A `ProgramPointer` lists a program's files with their keys and checksums. One of these is `task.json`, the `TaskSpec`,
which is called the program's *description* or spec. Data and a program *belong* together if their labels and shapes
match. A `find_` function returns None if something is missing, and a `read_` function raises.
"""

from edgetrain import keys
from edgetrain.contracts import (
    DataIndex,
    DatasetPointer,
    FileEntry,
    Manifest,
    ProgramPointer,
    RunInput,
    TaskSpec,
    program_hash,
)
from edgetrain.contracts.detectors import COCO_TASK
from edgetrain.contracts.sample_inputs import SAMPLE_TASK
from edgetrain.errors import DataInvalid, DataNotFound, TaskNotBuilt
from edgetrain.server.state.deleted_versions import refuse_deleted_version
from edgetrain.server.validation.batch_parts import normalises_batches
from edgetrain.server.validation.data_and_program import check_belong, difference
from edgetrain.server.validation.validation import describe_score
from edgetrain.storage.base import ObjectStore, find_record, read_record, write_record


def read_index(data: ObjectStore, task: str) -> DataIndex:
    """Return the task's current data.

    Raises:
        DataNotFound: none were imported.
    """
    index = find_index(data, task)
    if index is None and task == COCO_TASK:
        raise DataNotFound(
            f"task {task!r} is a pretrained detector without data, and cannot be trained, not even on corrections: "
            "for a detector of your own, run `edgetrain data import --task detection`"
        )
    if index is None and task == SAMPLE_TASK:
        raise DataNotFound(
            f"DataBucket has no data for task {task!r}: run `edgetrain setup`, on AWS `edgetrain setup --cloud aws`, "
            f"which imports them; or import some with `edgetrain data import --task {task}`"
        )
    if index is None:
        raise DataNotFound(
            f"DataBucket has no data for task {task!r}: import some first with `edgetrain data import --task {task}`"
        )
    return index


def find_index(data: ObjectStore, task: str) -> DataIndex | None:
    """Return the task's current data, or None."""
    pointer = find_record(data, keys.dataset_pointer(task), DatasetPointer)
    return None if pointer is None else read_record(data, pointer.index_key, DataIndex)


def write_index(data: ObjectStore, index: DataIndex) -> DataIndex:
    """Store the index unless it exists, and return the stored one. This does not move the task's pointer.

    An index is *retired* if an erasure or a pruning may have deleted its objects. The caller has just stored these
    objects again, so a retired index is replaced.
    """
    stored = write_record(data, keys.dataset_index(index.task, index.dataset_id), index)
    if stored.is_retired:
        replace_index(data, index)
        return index
    return stored


def replace_index(data: ObjectStore, index: DataIndex) -> None:
    """Store the index in place of an existing one."""
    key = keys.dataset_index(index.task, index.dataset_id)
    data.put(key, index.model_dump_json().encode(), content_type="application/json")


def read_program(models: ObjectStore, index: DataIndex) -> tuple[ProgramPointer, TaskSpec]:
    """Return the program that a run trains on these data: the task's current one, or the previous one.

    An import that was interrupted between its two pointers leaves a new program next to the previous data,
    which still use the previous program.

    Raises:
        TaskNotBuilt: there is none.
        TaskChanged: neither belongs to the data.
    """
    program = find_record(models, keys.program_pointer(index.task), ProgramPointer)
    if program is None:
        raise TaskNotBuilt(
            f"ModelsBucket has no training program for task {index.task!r}: "
            f"build it first with `edgetrain tasks build {index.task}`"
        )
    spec = _read_spec(models, program)
    # `difference` is None if the data and the program belong together. `check_belong` raises if they do not.
    if difference(index, spec) is not None and program.previous is not None:
        before = _read_spec(models, program.previous)
        if difference(index, before) is None:
            return program.previous, before
    check_belong(index, spec, "its program", index.task)
    return program, spec


def has_trainer(models: ObjectStore, task: str) -> bool:
    """Return whether the task's current program is a *trainer*: the user's own training code, and not a Keras model."""
    program = find_record(models, keys.program_pointer(task), ProgramPointer)
    return program is not None and any(file.name == keys.TRAINER_FILE for file in program.files)


def find_current_spec(models: ObjectStore, task: str) -> TaskSpec | None:
    """Return the description of the task's current program, or None if it has none."""
    program = find_record(models, keys.program_pointer(task), ProgramPointer)
    return None if program is None else read_record(models, file_of(program, keys.SPEC_FILE).key, TaskSpec)


def hash_stored_program(program: ProgramPointer, spec: TaskSpec) -> str:
    """Return the hash by which the owners of sites approve a program. It covers the program's file and its spec."""
    return program_hash(file_of(program, spec.program_file).sha256, file_of(program, keys.SPEC_FILE).sha256)


def find_spec_by_hash(models: ObjectStore, task: str, sha256: str) -> TaskSpec | None:
    """Return the description of the task's current program if `sha256` is its `hash_stored_program`, or else None."""
    program = find_record(models, keys.program_pointer(task), ProgramPointer)
    if program is None:
        return None
    spec = _read_spec(models, program)
    return spec if hash_stored_program(program, spec) == sha256 else None


def may_have_notes(models: ObjectStore, wanted: RunInput) -> bool:
    """Return whether `check_run` (`edgetrain/server/validation/run.py`) may have notes for the user about a run.

    This is a cheap test, by which a caller can skip the full check. The notes are about personal models, the metric
    that judges the rounds, batch normalisation, the protection of single examples, and a choice among the task's sets
    of defaults (`fedsgd`, `dp_sgd`).
    """
    if (spec := find_current_spec(models, wanted.task)) is None:
        return False
    if wanted.personal or describe_score(wanted, spec) or normalises_batches(spec):
        return True
    return spec.has_fedsgd or wanted.example_privacy is not None or (spec.has_dp_sgd and bool(wanted.sites))


def find_base_version(models: ObjectStore, run_input: RunInput) -> Manifest | None:
    """Return the manifest of the version that a run starts from; None if it names none, or one that does not exist.

    Raises:
        ModelNotFound: it was deleted.
    """
    if run_input.base_version is None:
        return None
    refuse_deleted_version(models.get, run_input.task, run_input.base_version)
    return find_record(models, keys.model_file(run_input.task, run_input.base_version, keys.MANIFEST_FILE), Manifest)


def find_job_archive(models: ObjectStore, program: ProgramPointer) -> str | None:
    """Return the key of the archive that a training job gets for this program, or None if it has none.

    `edgetrain.tasks.files.job_archive` makes it.
    """
    key = keys.job_archive(program.task, program.program_id, program.task_sha256)
    return None if models.find(key) is None else key


def file_of(program: ProgramPointer, name: str) -> FileEntry:
    """Return one of a program's files by name.

    Raises:
        DataInvalid: the pointer does not list it.
    """
    for entry in program.files:
        if entry.name == name:
            return entry
    raise DataInvalid(f"{keys.program_pointer(program.task)} lists no {name}")


def _read_spec(models: ObjectStore, program: ProgramPointer) -> TaskSpec:
    """Read a program's `task.json`."""
    return read_record(models, file_of(program, keys.SPEC_FILE).key, TaskSpec)
