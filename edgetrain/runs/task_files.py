"""Give a task its current program before a run or a central training starts.

Clients train the program that was built from the task and uploaded. The task's file may have changed since, and a task
for devices or sites may never have had an import, which usually builds it. `typed` is the task as the user gave it. If
that is a file, it is built again; if it is a name, a change only gets a note.

`check_changes` is called for a federated run, and `prepare_job` for a central training, both when it is started and
when it is scheduled. The names:

- An *external* task is defined in a file or in an installed package, and so can change.
- A *trainer* is a task's own Python training code. A *learner* computes the model from sums, as boosted trees do.
  Neither can be trained centrally.
- `federation.data`, `.models` and `.runs` are the deployment's buckets. A task has an *index* if it has imported data.
- `wanted.input` has the run's fields that the user has set, and `wanted.parsed` is the same input with all defaults.
- `note` shows a sentence to the user. `session.check_task` raises `TaskNotFound` for an unknown task.
"""

import shlex
from collections.abc import Callable
from typing import TYPE_CHECKING

from edgetrain.common.text.option_words import option
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.cloud.federation import Federation
    from edgetrain.cloud.session import Session
    from edgetrain.runs.inputs import WantedRun
    from edgetrain.tasks.base import Task


def check_changes(session: "Session", wanted: "WantedRun") -> None:
    """Rebuild the task's program for a new run if the task's file has changed. An existing run keeps its program.

    For a task with a trainer, this also warns of a run without metrics, and of noise on weights that are never trained.

    Raises:
        EdgetrainError: see `edgetrain.importing.tasks.changes.update_program`.
    """
    from edgetrain.importing.tasks.changes import update_program
    from edgetrain.importing.tasks.programs import migrate_task_file
    from edgetrain.server.state.current_task import has_trainer
    from edgetrain.server.state.run_history import is_resumed
    from edgetrain.tasks.files.loading import is_file
    from edgetrain.tasks.registry import find_external_task

    typed = wanted.task
    run_input = wanted.input
    federation = session.federation
    note = session.reporter.note
    if is_resumed(federation.runs, run_input.get("run_id")):
        session.check_task(typed)
        return
    if is_file(typed):
        migrate_task_file(lambda: federation.models, typed, note)
    # None unless the task is given as a file or comes from an installed package. Only those are built again.
    task = find_external_task(typed, note)
    # Devices, sites and trainers bring their own data, so the task may never have had an import.
    needs_no_data = wanted.parsed.devices > 0 or (task is not None and task.is_trainer)
    if needs_no_data:
        build_without_import(session, typed, task, needs_labels=not wanted.parsed.sites)
    session.check_task(typed)
    # The cloud never runs a trainer's code, so such a run has metrics only if its clients report them.
    is_reported = wanted.parsed.sites_report or wanted.parsed.asks_devices(cloud_measures=False)
    if not is_reported and has_trainer(federation.models, run_input["task"]):
        note(
            "This run will have no metrics, because it asks no client for them, "
            "and no function runs a trainer's evaluate: download the weights, and call it yourself."
        )
    if wanted.parsed.privacy is not None and has_trainer(federation.models, run_input["task"]):
        note(
            "All weights get noise, also those that train never changes, unless the trainer's file names them in "
            f"`frozen`. Only clients see which these are: a simulation with {option('epsilon')} names them."
        )
    # With `needs_no_data`, `build_without_import` has already updated the program.
    if task is not None and not needs_no_data:
        update_program(federation, task, typed, note)
    elif task is None:
        _note_changes(federation, typed, "run", note)


def build_without_import(
    session: "Session", typed: str, task: "Task | None" = None, *, needs_labels: bool = False
) -> None:
    """Build and upload a task that may have changed, or that has no program yet.

    `task` is the task that `typed` means, if the caller has already loaded it. Nothing is built for a name that is not
    known on this machine. With `needs_labels`, a task must know its classes.

    Raises:
        UsageError: with `needs_labels`, if neither the task nor its data nor its current program names the classes.
        EdgetrainError: see `edgetrain.importing.tasks.changes.update_program`.
    """
    from edgetrain.importing.imports import model_in_use
    from edgetrain.importing.tasks.changes import task_in_use, update_program, upload_build
    from edgetrain.importing.tasks.programs import current_program, migrate_task_file
    from edgetrain.server.state.current_task import find_index
    from edgetrain.tasks.compiler.building import load_or_build
    from edgetrain.tasks.files.loading import is_file
    from edgetrain.tasks.registry import find_external_task, find_file_in_current_folder, load_task, task_names

    federation = session.federation
    note = session.reporter.note
    if task is None and is_file(typed):
        migrate_task_file(lambda: federation.models, typed, note)
    # A built-in task, or a file in the current folder that is given by its name, is built only if it has no program.
    task = task or find_external_task(typed, note)
    if (
        task is None
        and (typed in task_names() or find_file_in_current_folder(typed))
        and current_program(federation.models, typed) is None
    ):
        task = load_task(typed, note)
    if task is None:
        return
    if find_index(federation.data, task.name) is not None:
        update_program(federation, task, typed, note)
        return
    # There are no imported data. A task that names no classes keeps those of its current program.
    task = task_in_use(federation, task)
    if needs_labels and task.lacks_labels():
        raise UsageError(
            f"task {task.name!r} has no imported data that name its classes: name them first, as in "
            f"`edgetrain tasks build {shlex.quote(typed)} --classes cat,dog`"
        )
    # A task may offer several models. That of its current program is built again, if there is one.
    built = load_or_build(task, model_in_use(federation, task), progress=note)
    upload_build(federation, task, built, typed, note)


def prepare_job(connect: Callable[[], "Federation"], typed: str, note: Callable[[str], None]) -> str:
    """Make sure that a training job can train this task on its current data, and return the task's name.

    A task's file is uploaded as it is now. If only its name is typed, the job gets the file as it was last uploaded.
    `connect` returns the deployment. It is not called for a built-in task, which needs no check.

    Raises:
        UsageError: the task's file was never uploaded, or has a trainer.
        EdgetrainError: see `edgetrain.importing.tasks.changes.update_program`.
    """
    from edgetrain.contracts.trainers import without_central
    from edgetrain.importing.tasks.changes import update_program
    from edgetrain.importing.tasks.programs import migrate_task_file
    from edgetrain.server.state.current_task import find_job_archive, has_trainer, read_index, read_program
    from edgetrain.server.validation.learners import refuse_central_training
    from edgetrain.tasks.files.loading import is_file
    from edgetrain.tasks.registry import find_external_task, task_names

    if is_file(typed):
        migrate_task_file(lambda: connect().models, typed, note)
    task = find_external_task(typed, note)
    if task is not None and task.is_trainer:
        raise UsageError(without_central(task.name))
    if task is not None:
        refuse_central_training(task.name, task.learner)
        update_program(connect(), task, typed, note, for_job=True)
        return task.name
    # The job knows the installed tasks. For any other name it needs the sources that were uploaded with the program.
    if typed not in task_names():
        federation = connect()
        if has_trainer(federation.models, typed):
            raise UsageError(without_central(typed))
        program, spec = read_program(federation.models, read_index(federation.data, typed))
        refuse_central_training(typed, spec.learner)
        if find_job_archive(federation.models, program) is None:
            raise UsageError(
                f"a training job needs the file of task {typed}, which was not uploaded: "
                f"train with {option('task', 'FILE')}"
            )
        _note_changes(federation, typed, "training", note)
    return typed


def _note_changes(federation: "Federation", name: str, what: str, note: Callable[[str], None]) -> None:
    """Print a note if the task's file is in the current folder, and has changed since the import.

    `what` is the word for the note: "run" or "training".
    """
    from edgetrain.importing.tasks.changes import is_outdated
    from edgetrain.tasks.registry import find_file_in_current_folder

    file = find_file_in_current_folder(name)
    if file is not None and is_outdated(federation.models, name, file):
        note(
            f"{file} has changed since the import, but the {what} uses the imported version: "
            f"use {option('task', file)} to train the changed file."
        )
