"""Find tasks: those of Edgetrain and of installed packages by name, others by their file."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

from edgetrain.errors import TaskInvalid, TaskNotFound, UsageError
from edgetrain.keys import checked_id, is_id
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.detection_models import BuiltInDetection
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.builtin.femnist import Femnist
from edgetrain.tasks.builtin.shakespeare import Shakespeare
from edgetrain.tasks.files import loading as own
from edgetrain.tasks.files.model_file import of_class
from edgetrain.tasks.files.stand_ins import known_task, name_recalled
from edgetrain.tasks.files.without_keras import stated_name
from edgetrain.text.paths import from_home

_TASKS: dict[str, type[Task]] = {task.name: task for task in (BuiltInDetection, Digits, Femnist, Shakespeare)}


def task_names() -> tuple[str, ...]:
    """Return the names in alphabetical order."""
    return tuple(sorted({*_TASKS, *own.installed_tasks()}))


def get_task(name: str) -> Task:
    """Return the task with this name, or the one in this file (`path/to/file.py`), which is executed.

    A name also finds `NAME.py` in the current folder. If an installed package's task has the same name as one of Edgetrain's, Edgetrain's
    is used.

    Raises:
        TaskNotFound: there is no such task or file.
        TaskInvalid: the file, or the installed package, does not define one complete task with a unique name.
    """
    return _task(name, own.task_of_file)


def find_task(name: str, note: Callable[[str], None] | None = None) -> Task:
    """Return a task as `get_task` does, or the stand-in for an unchanged file (`edgetrain.tasks.files.stand_ins`).

    `note` gets the progress of a slow import of TensorFlow.
    """
    return _task(name, partial(known_task, note=note))


def _task(name: str, of_file: Callable[[Path], Task]) -> Task:
    if own.is_file(name):
        task = of_file(from_home(name))
        check_free(task.name, f"{name}: name{of_class(type(task))}")
        return task
    if name in _TASKS:
        return _TASKS[name]()
    installed = own.installed_tasks()
    if name in installed:
        return own.task_of_entry_point(installed[name])
    file = file_here(name)
    if file is not None:
        return of_file(file)
    raise TaskNotFound(f"there is no task {name!r}: expected one of {', '.join(task_names())}")


def file_of(task: str) -> Path | None:
    """Return the file that a user means by `--task`; None if it is the name of a known task, or there is no such file in the current
    folder.
    """
    return from_home(task) if own.is_file(task) else file_here(task)


def file_here(name: str) -> Path | None:
    """Return `NAME.py` in the current folder, if it exists and no known task has the name."""
    file = Path(f"{name}{own.ENDING}")
    return file if is_id(name) and name not in task_names() and file.is_file() else None


def new_file(task: str) -> Path | None:
    """Return the file to create for a task with this name, or in this file. None: the task exists.

    Raises:
        TaskInvalid: another task has the name.
        UsageError: it is not a valid name for a task.
    """
    file = from_home(task) if own.is_file(task) else Path(f"{task}{own.ENDING}")
    if task in task_names() or file.exists() or file.suffix != own.ENDING:
        return None
    try:
        checked_id(file.stem, "the task's name")
    except ValueError as error:
        raise UsageError(str(error)) from error
    check_free(file.stem, "the task's name")
    return file


def name_of(task: str) -> str:
    """Return a task's name in the cloud: a name as it is, and for a file the name that it defines.

    Raises:
        TaskNotFound, TaskInvalid: see `get_task`, for files.
    """
    if not own.is_file(task):
        return task
    file = from_home(task)
    name = name_recalled(file) or stated_name(file) or own.name_in_file(file)
    return get_task(task).name if name in task_names() else name  # `get_task` refuses a name that is taken


def changeable_task(task: str, note: Callable[[str], None] | None = None) -> Task | None:
    """Return the task if it is defined outside this package, in a file or an installed package, and may have changed; otherwise None.

    Raises:
        TaskNotFound, TaskInvalid: see `get_task`.
    """
    is_known = own.is_file(task) or (task not in _TASKS and task in own.installed_tasks())
    return find_task(task, note) if is_known else None


def check_free(name: str, what: str) -> None:
    """Check that no other task has this name; `what` is the beginning of the error message.

    Raises:
        TaskInvalid: one has it.
    """
    owner = "Edgetrain" if name in _TASKS else "an installed package" if name in own.installed_tasks() else None
    if owner is not None:
        raise TaskInvalid(f"{what} is {name!r}, which is a task of {owner}: expected another name")
