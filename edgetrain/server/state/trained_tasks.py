"""The tasks that a deployment can train: those with a training program."""

from collections.abc import Iterator
from typing import Protocol

from edgetrain import keys
from edgetrain.errors import TaskNotFound
from edgetrain.storage.base import StoredObject


class Programs(Protocol):
    """ModelsBucket as it is used here."""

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
