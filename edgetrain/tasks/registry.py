"""Find a task by what the user gives as `--task`.

That is the path of a Python file, or a name. A name is looked up among Edgetrain's own tasks, then among those of
installed packages, and last as `NAME.py` in the current folder.

Commands and the Python API call this module. `get_task` and `load_task` execute a task's file, which may import
TensorFlow and take seconds. `read_task_name` avoids that if it can. An *installed* task is an entry point of the group
`edgetrain.tasks` in another package. An argument counts as a file if it ends with `.py` or has a slash
(`loading.is_file`).
"""

from collections.abc import Callable
from pathlib import Path

from edgetrain.common.phases import shown
from edgetrain.common.text.paths import from_home
from edgetrain.errors import TaskInvalid, TaskNotFound, UsageError
from edgetrain.ids import checked_id, is_id
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.detection_models import BuiltInDetection
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.builtin.femnist import Femnist
from edgetrain.tasks.builtin.shakespeare import Shakespeare
from edgetrain.tasks.files import loading
from edgetrain.tasks.files.model_file import of_class
from edgetrain.tasks.files.stated_names import stated_name

#: The built-in tasks, by name.
_TASKS: dict[str, type[Task]] = {task.name: task for task in (BuiltInDetection, Digits, Femnist, Shakespeare)}


def task_names() -> tuple[str, ...]:
    """Return the names of the built-in and installed tasks in alphabetical order."""
    return tuple(sorted({*_TASKS, *loading.installed_tasks()}))


def get_task(name: str) -> Task:
    """Return the task with this name, or the one in this file (`path/to/file.py`), which is executed.

    A name also finds `NAME.py` in the current folder.
    If an installed package's task has the same name as one of Edgetrain's, Edgetrain's is used.

    Args:
        name: A task's name, or the path of its file.

    Raises:
        TaskNotFound: there is no such task or file.
        TaskInvalid: the file, or the installed package, does not define one complete task with a unique name.
    """
    return load_task(name)


def load_task(name: str, note: Callable[[str], None] | None = None) -> Task:
    """Return a task as `get_task` does. `note` gets the progress of a slow import of TensorFlow.

    A name is looked up among built-in tasks, installed ones, and the current folder's files.
    """
    if loading.is_file(name):
        task = _load_file(from_home(name), note)
        check_name_is_free(task.name, f"{name}: name{of_class(type(task))}")
        return task
    if name in _TASKS:
        return _TASKS[name]()
    installed = loading.installed_tasks()
    if name in installed:
        return loading.task_of_entry_point(installed[name])
    file = find_file_in_current_folder(name)
    if file is not None:
        return _load_file(file, note)
    raise TaskNotFound(f"there is no task {name!r}: expected one of {', '.join(task_names())}")


def _load_file(path: Path, note: Callable[[str], None] | None) -> Task:
    """Return the task in a file. The time of its execution counts for the progress of a build that follows."""
    with shown(note, path.stem, is_continued=True):
        return loading.task_of_file(path)


def find_task_file(task: str) -> Path | None:
    """Return the file that `--task` refers to: the path itself, or `NAME.py` in the current folder for a name.

    Return None for the name of a built-in or installed task, and for a name without such a file.
    """
    if loading.is_file(task):
        return from_home(task)
    return find_file_in_current_folder(task)


def find_file_in_current_folder(name: str) -> Path | None:
    """Return `NAME.py` in the current folder, if it exists and no built-in or installed task has the name."""
    file = Path(f"{name}{loading.ENDING}")
    # `is_id` keeps a name with a slash from reaching a file in another folder.
    if is_id(name) and name not in task_names() and file.is_file():
        return file
    return None


def choose_new_task_file(task: str) -> Path | None:
    """Return the path at which to create the task with this name or path.

    Return None if it exists, or the path is not a `.py` file.

    Raises:
        TaskInvalid: another task has the name.
        UsageError: it is not a valid name for a task.
    """
    file = from_home(task) if loading.is_file(task) else Path(f"{task}{loading.ENDING}")
    if task in task_names() or file.exists() or file.suffix != loading.ENDING:
        return None
    try:
        checked_id(file.stem, "the task's name")
    except ValueError as error:
        raise UsageError(str(error)) from error
    check_name_is_free(file.stem, "the task's name")
    return file


def read_task_name(task: str) -> str:
    """Return a task's name in the cloud: a name as it is, and for a file the name that it defines.

    Raises:
        TaskNotFound: the file does not exist.
        TaskInvalid: the file does not define one complete task with a unique name.
    """
    if not loading.is_file(task):
        return task
    file = from_home(task)
    # The file is executed only if its text leaves a doubt.
    name = stated_name(file) or loading.name_in_file(file)
    if name in task_names():
        return get_task(task).name  # refuses a name that is taken
    return name


def find_external_task(task: str, note: Callable[[str], None] | None = None) -> Task | None:
    """Return the task if it is defined in a file or an installed package, and so may have changed; otherwise None.

    A name that only `NAME.py` in the current folder has also gives None. `note` is as in `load_task`.

    Raises:
        TaskNotFound: the file does not exist.
        TaskInvalid: the file or package does not define one complete task with a unique name.
    """
    if loading.is_file(task) or (task not in _TASKS and task in loading.installed_tasks()):
        return load_task(task, note)
    return None


def check_name_is_free(name: str, what: str) -> None:
    """Check that no other task has this name; `what` is the beginning of the error message.

    Raises:
        TaskInvalid: a built-in or installed task has the name.
    """
    if name in _TASKS:
        owner = "Edgetrain"
    elif name in loading.installed_tasks():
        owner = "an installed package"
    else:
        return
    raise TaskInvalid(f"{what} is {name!r}, which is a task of {owner}: expected another name")
