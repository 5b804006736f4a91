"""Checks names of tasks in this installation and in a deployment."""

from edgetrain import keys
from edgetrain.errors import TaskNotFound
from edgetrain.server.state.trained_tasks import trained_tasks
from edgetrain.storage.base import ObjectStore
from edgetrain.tasks.builtin.objects import TASK as OBJECTS
from edgetrain.tasks.files.loading import is_file
from edgetrain.tasks.registry import task_names


def is_installed(name: str) -> bool:
    """Return True if the task is installed, or `name` is a task's file. Its data and models may still be missing."""
    return name == OBJECTS or is_file(name) or name in task_names()


def list_published(models: ObjectStore) -> set[str]:
    """Return the tasks of which a deployment has a version."""
    return {key.removeprefix(keys.models_prefix()).partition("/")[0] for key in models.keys(keys.models_prefix())}


def check_deployed(models: ObjectStore, name: str) -> None:
    """Check that a deployment has a program or a model of a task that is not installed here.

    Raises:
        TaskNotFound: the deployment has neither.
    """
    deployed = {*list_published(models), *trained_tasks(models)}
    if name not in deployed:
        expected = ", ".join(sorted({*deployed, *task_names(), OBJECTS}))
        raise TaskNotFound(f"there is no task {name!r}: expected one of {expected}")
