"""List and check the tasks that a deployment can train: those with a training program in ModelsBucket.

"Trained" in the names here means only that. Such a task need not have a run or a version yet. It is recognised by its
*pointer*, the object `programs/TASK/current.json`, which names its current program.
"""

from collections.abc import Iterator
from typing import Protocol

from edgetrain import keys
from edgetrain.errors import TaskNotFound
from edgetrain.storage.base import StoredObject


class Programs(Protocol):
    """The two methods of ModelsBucket's `ObjectStore` that this module needs. `find` returns None for a missing key."""

    def find(self, key: str) -> StoredObject | None: ...
    def keys(self, prefix: str) -> Iterator[str]: ...


def trained_tasks(models: Programs) -> list[str]:
    """Return all tasks that have a training program."""
    pointer = f"/{keys.POINTER_FILE}"
    names = (
        key.removeprefix(keys.PROGRAMS_PREFIX) for key in models.keys(keys.PROGRAMS_PREFIX) if key.endswith(pointer)
    )
    return [key.removesuffix(pointer) for key in names]


def is_trained(models: Programs, task: str) -> bool:
    """Return whether a task has a training program."""
    return models.find(keys.program_pointer(task)) is not None


def check_trained(models: Programs, task: str) -> None:
    """Check that a task has a training program.

    Raises:
        TaskNotFound: it has none; the message names the tasks that have one.
    """
    if not is_trained(models, task):
        known = (
            ", ".join(trained_tasks(models))
            or "a task with a program, but there is none yet (`edgetrain data import`, or `edgetrain tasks build`)"
        )
        raise TaskNotFound(f"there is no task {task!r} to train: expected {known}")
