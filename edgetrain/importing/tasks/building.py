"""Builds a task's training program into a folder, and uploads it to a deployment.

A *training program* is the task's Keras model, compiled into a file that clients train without TensorFlow. A detector's
program depends on its classes and on the most objects in one image. An import of data usually defines both. If only
devices or sites have data, the user names them here instead.
"""

from collections.abc import Callable, Sequence
from pathlib import Path

from edgetrain import limits
from edgetrain.cloud.federation import Federation
from edgetrain.common.application.places import project_dir
from edgetrain.common.text.option_words import option
from edgetrain.common.whole_files import write_files
from edgetrain.common.whole_folders import update_folder
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.public_values import parse_classes
from edgetrain.documents.general import BuildDocument
from edgetrain.errors import TaskChanged, UsageError
from edgetrain.importing.tasks.changes import task_in_use, upload_build
from edgetrain.models.detection.model_choice import PRETRAINED, WITHOUT_IMAGES
from edgetrain.server.state.current_task import find_index
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.detection import OBJECTS_WITHOUT_DATA
from edgetrain.tasks.compiler import building


def build_task(
    federation: Federation | None,
    task: Task,
    typed: str,
    *,
    model: str | None,
    folder: Path | None,
    note: Callable[[str], None],
    classes: str | Sequence[str] | None = None,
    max_objects: int | None = None,
    fresh: bool = False,
) -> BuildDocument:
    """Build a task's training program, write its files into a folder, and upload it.

    Args:
        federation: The deployment, or None if no cloud runs. A build that no longer fits the imported data is not
            uploaded.
        task: The task as its file defines it.
        typed: Its name or file, as the user gave it.
        model: One of its models. None: the default.
        folder: For the program's files. None: `build/tasks/TASK/MODEL` in the project.
        note: Gets the progress.
        classes: The classes of a detector that has no imported data.
        max_objects: The most objects in one image of such a detector.
        fresh: Whether the build replaces a stored program of the same model.

    Returns:
        A description of the build, with the bucket to which it was uploaded, or the reason why it was not.

    Raises:
        UsageError: `classes` or `max_objects` are invalid, or the task or its imported data define them.
    """
    # `task` is now completed with the labels and shapes of its imported data. `declared` stays as the file has it.
    declared = task
    if federation is not None:
        task = task_in_use(federation, task)
    if classes is not None or max_objects is not None:
        if federation is not None and find_index(federation.data, task.name) is not None:
            raise UsageError(
                f"the imported data of task {task.name!r} define its classes and objects: expected neither "
                f"{option('classes')} nor {option('max_objects')}, "
                "or a task with another name (docs/central.md#your-own-network)"
            )
        # The classes are named for the first time: otherwise `task_in_use` would have taken them from the current
        # program.
        if classes is not None and task.labels == declared.labels:
            # `model_for` gives the default model for real images. The note says that it was chosen without seeing any.
            if model is None and (model := declared.model_for(is_generated=False)) == PRETRAINED:
                note(WITHOUT_IMAGES)
            # No import shows how many objects an image has, so the detector gets a default amount of room.
            task = declared.with_objects(OBJECTS_WITHOUT_DATA)
        task = _configure_detector(declared, task, parse_classes(DataOptions(classes=classes)), max_objects)
    built = building.build_program(task, model, progress=note)
    building.keep_program(built, progress=note)
    bucket: str | None = None
    not_uploaded: str | None = "no cloud is running (start one with `edgetrain up`, then build again)"
    if federation is not None:
        try:
            # The returned build also has the names of the data's columns. `TaskChanged` means that it does not fit the
            # data; its files are then still written.
            built = upload_build(federation, task, built, typed, note, may_keep=not fresh)
        except TaskChanged as error:
            not_uploaded = str(error)
        else:
            bucket = federation.outputs.models_bucket
            not_uploaded = None
    folder = folder or project_dir() / "build" / "tasks" / built.task / built.model
    # The folder gets all of the staged files at the end of the block, or none.
    with update_folder(folder) as update:
        write_files(update.staged, built.files)
    return BuildDocument(
        task=built.task,
        model=built.model,
        program_id=built.program_id,
        parameters=built.spec.parameters,
        folder=str(folder),
        files=tuple(sorted(built.files)),
        uploaded_to=bucket,
        not_uploaded=not_uploaded,
    )


def _configure_detector(declared: Task, task: Task, classes: tuple[str, ...], max_objects: int | None) -> Task:
    """Return a detector with the classes and the number of objects that its user names in place of an import.

    `task` is the one in use, and `declared` the one that its file defines.
    """
    if classes and not declared.lacks_labels():
        raise UsageError(
            f"{option('classes')}: task {declared.name} has its own labels: expected no {option('classes')}; "
            "change them in its file"
        )
    if max_objects is not None and not 1 <= max_objects <= limits.PICTURE_OBJECTS:
        raise UsageError(f"{option('max_objects')} is {max_objects}: expected 1 to {limits.PICTURE_OBJECTS}")
    # `with_objects` returns the task itself if the number of objects cannot be set.
    if max_objects is not None and declared.with_objects(max_objects) is declared:
        raise UsageError(
            f"{option('max_objects')}: task {declared.name} is not a detector, or its file defines y: "
            f"expected no {option('max_objects')}"
        )
    task = task.with_labels(classes) if classes else task
    return task if max_objects is None else task.with_objects(max_objects)
