"""Upload a task's training program to ModelsBucket.

A *program*, or *build*, is the set of files that clients train with, built from a task. Its files are stored once under
its id. A *pointer* names the task's current program, and is written last, so that runs never see half a program.

An import of data (`importing/imports.py`) and the build of a task (`changes.py`) call `complete_build`, `store_build`
and `use_program`, in this order. `upload_program` stores bare files without a task, for the doctor's trial round and
the benchmarks. `models` is always ModelsBucket, and an `index` describes the task's imported data.
"""

import hashlib
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.archives import read_members
from edgetrain.contracts import DataIndex, FileEntry, PrivacyBudget, ProgramPointer, TaskOrigin, TaskSpec
from edgetrain.errors import DataInvalid
from edgetrain.federated.privacy.budgets import charge_program
from edgetrain.migrations.deployment.stray_files import is_built_from
from edgetrain.migrations.task_files.defaults import digest_unedited, migrate_stored_task, plan_edits
from edgetrain.migrations.task_files.programs import has_same_model, may_be_kept
from edgetrain.models.runtime.trainers.code import Code
from edgetrain.server.state.budget_copies import change_budget, require_confirmed
from edgetrain.server.state.current_task import file_of, find_current_spec
from edgetrain.server.state.privacy_budgets import charged_devices, running_runs
from edgetrain.server.state.trainer_files import store_files
from edgetrain.storage.base import ObjectStore, find_record, read_record
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import OURS
from edgetrain.tasks.compiler.built_programs import BuiltProgram, task_sha256
from edgetrain.tasks.compiler.frozen_cost import find_frozen_cost
from edgetrain.tasks.files.job_archive import job_archive, select_sources
from edgetrain.tasks.files.loading import file_of_task
from edgetrain.tasks.registry import find_task_file, read_task_name

JSON = "application/json"


def upload_program(models: ObjectStore, task: str, program_id: str, files: Mapping[str, bytes]) -> bool:
    """Store a build's files and make it the task's current program. Returns False if all files existed.

    Writes the files first and the pointer last, so that the pointer never refers to missing files.

    Raises:
        DataInvalid: a stored file of this build has other content.
    """
    program, created = store_program(models, task, program_id, files)
    use_program(models, program)
    return created


def store_program(
    models: ObjectStore, task: str, program_id: str, files: Mapping[str, bytes], task_sha256: str | None = None
) -> tuple[ProgramPointer, bool]:
    """Store a build's files, which are given by their names. Runs use them only after `use_program`.

    `task_sha256` is the checksum of the task's sources, which the pointer records.

    Returns:
        A pointer to the files, which is not stored yet, and whether any file was new.

    Raises:
        DataInvalid: a stored file of this build has other content.
    """
    entries = tuple(_entry(task, program_id, name, body) for name, body in sorted(files.items()))
    created = [_store(models, entry, files[entry.name]) for entry in entries]
    return ProgramPointer(task=task, program_id=program_id, files=entries, task_sha256=task_sha256), any(created)


def complete_build(
    models: ObjectStore, task: Task, built: BuiltProgram, index: DataIndex | None, *, may_keep: bool = True
) -> BuiltProgram:
    """Return a build whose `task.json` has the names of the columns, which clients need to read tables.

    The names are those of the imported data, or else those that the task gives for its inputs and its label.
    With `may_keep`, the result has the current program's files if the build differs only in how Edgetrain writes them.
    Sites have approved those files.
    """
    built = built.for_data(index).for_task(task, index)
    current = current_program(models, task.name) if may_keep else None
    if current is None or current.program_id == built.program_id:
        return built
    spec = read_record(models, file_of(current, keys.SPEC_FILE).key, TaskSpec)
    if not may_be_kept(spec, built.spec):
        return built
    files = {entry.name: models.get(entry.key) for entry in current.files}
    # The sources of Edgetrain's own tasks change with Edgetrain.
    is_same = type(task).__module__.startswith(OURS) or has_sources(
        models, current, task_sha256(task), file_of_task(task)
    )
    if not has_same_model(files, built.files, (spec, built.spec), has_same_sources=is_same):
        return built
    return replace(built, program_id=current.program_id, spec=spec, files=files, key=None)


def has_sources(models: ObjectStore, program: ProgramPointer, sha256: str | None, file: Path | None) -> bool:
    """Return whether a program was built from the sources with this checksum, apart from a migration's edits."""
    if is_built_from(models, program, sha256, file):
        return True
    spec = read_record(models, file_of(program, keys.SPEC_FILE).key, TaskSpec)
    return file is not None and digest_unedited(file, spec) == program.task_sha256


def migrate_task_file(connect: Callable[[], ObjectStore], typed: str, note: Callable[[str], None]) -> None:
    """Let a task's file keep the settings of its stored program. Call this before the task is loaded.

    `typed` is the task's name or file, as the user gave it. `connect` returns ModelsBucket, if that is needed.
    """
    file = find_task_file(typed)
    if file is None or not file.is_file() or not plan_edits(file):
        return
    if (spec := find_current_spec(connect(), read_task_name(str(file)))) is None:
        return
    # A trainer's code is its program, so an edit would need a new approval.
    may_write = spec.trainer is None or Code.of_file(file).sha256 != spec.trainer.code
    if (said := migrate_stored_task(file, spec, may_write=may_write)) is not None:
        note(said)


def store_build(
    federation: Federation, task: Task, built: BuiltProgram, note: Callable[[str], None]
) -> tuple[ProgramPointer, bool]:
    """Store a task's build as `store_program` does, with everything that belongs to it.

    That is the files that its trainer (a user's own training code) names, the model's architecture, and the archive of
    its sources for central training. `note` is called with a line that lists the user's files in a new archive. A task
    with a trainer has no archive, because its build lists its files.

    A program may contain values that were computed from clients' data, such as classes or the means of columns. All
    clients can read it, so that use of the data is first recorded in the task's privacy budget.

    Raises:
        InvalidRunInput, PrivacyBudgetSpent, SpendingUnconfirmed: the budget does not allow that.
        DataInvalid: a stored file of this build has other content.
    """
    models = federation.models
    sha256 = task_sha256(task)
    # The origin says where the task's classes and scales come from. A task that declares none counts as public.
    origin = task.task_origin or TaskOrigin(kind="public")

    def charge(budget: PrivacyBudget) -> PrivacyBudget:
        """Return the budget with this program charged. Room that runs in progress have reserved stays reserved."""
        if origin.share is not None and origin.share not in budget.statistics:
            require_confirmed(federation, budget)
        running = running_runs(federation.state_table, budget, federation.executions.describe)
        return charge_program(budget, built.program_id, origin, charged_devices(federation.tickets, budget), running)

    if origin.kind != "public":
        change_budget(federation, task.name, charge)
    store_files(models, built.spec, built.delivery)
    program, created = store_program(models, task.name, built.program_id, built.files, sha256)
    architecture = keys.program_file(task.name, built.program_id, keys.ARCHITECTURE_FILE)
    if built.architecture is not None and models.find(architecture) is None:
        models.put_once(architecture, built.architecture)
    key = keys.job_archive(task.name, built.program_id, sha256)
    if models.find(key) is None and (archive := job_archive(task, built)) is not None:
        if paths := select_sources(read_members(archive)):
            note(f"Uploading the task's files: {', '.join(paths)}.")
        models.put_once(key, archive)
    # `frozen_cost` is the computation and memory that the model's frozen layers take, if they are heavy.
    return program.model_copy(update={"origin": origin, "frozen_cost": find_frozen_cost(built)}), created


def use_program(models: ObjectStore, program: ProgramPointer, in_use: ProgramPointer | None = None) -> None:
    """Make a stored build the task's current program, by writing the pointer.

    `in_use` is the program that the imported data fit now. It is recorded as `previous`, so that runs keep using it as
    long as the current data do not fit the new build.
    """
    current = current_program(models, program.task)
    # The build is current already. Writing the pointer again could lose its `previous`.
    if current is not None and current.model_copy(update={"previous": None}) == program:
        return
    previous = None
    if in_use is not None and in_use.program_id != program.program_id:
        # Only one previous program is kept, and not a chain of them.
        previous = in_use.model_copy(update={"previous": None})
    body = program.model_copy(update={"previous": previous}).model_dump_json().encode()
    models.put(keys.program_pointer(program.task), body, content_type=JSON)


def current_program(models: ObjectStore, task: str) -> ProgramPointer | None:
    """Return the pointer to the task's current program, or None."""
    return find_record(models, keys.program_pointer(task), ProgramPointer)


def _entry(task: str, program_id: str, name: str, body: bytes) -> FileEntry:
    """Return the pointer's entry for one file: its name, key, checksum and size."""
    key = keys.program_file(task, program_id, name)
    return FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body))


def _store(models: ObjectStore, entry: FileEntry, body: bytes) -> bool:
    """Store a file, and return whether it is new. Raises `DataInvalid` if its key has other content."""
    written = models.put_once(entry.key, body)
    if not written.created and models.get(entry.key) != body:
        raise DataInvalid(f"{entry.key} has unexpected content: a stored training program was modified")
    return written.created
