"""Read a task's `thresholds`."""

from collections.abc import Collection, Mapping
from pathlib import Path
from types import ModuleType
from typing import Any

from edgetrain.common.text.class_settings import parse_thresholds
from edgetrain.common.text.python_sources import globals_read
from edgetrain.errors import TaskInvalid
from edgetrain.tasks.base import Task


def thresholds_of(task: Task) -> tuple[float, ...] | None:
    """Return the threshold of each class in order, or None if the task predicts the most likely class.

    Raises:
        TaskInvalid: the task has no classes, or a class or a threshold is invalid.
    """
    if task.thresholds is None:
        return None
    if task.output_heads:
        raise TaskInvalid("thresholds is set, and the model has several outputs: expected a classifier with one")
    if task.kind != "classification":
        raise TaskInvalid(f"thresholds is set, and the task's kind is {task.kind}: expected classification")
    if not task.labels:
        raise TaskInvalid("thresholds is set, and the task has no labels: expected the names of its classes")
    return parse_thresholds(task.thresholds, task.labels)


def read_thresholds_variable(module: ModuleType) -> dict[str, Any]:
    """Return a file's `thresholds` as an attribute of its task, or nothing.

    The name is also usual for other things. So a variable that the file's code uses is its own, unless its keys are the file's `labels`.
    """
    defined = vars(module)
    if "thresholds" not in defined:
        return {}
    given = defined["thresholds"]
    file = defined.get("__file__")
    is_used = file is not None and "thresholds" in globals_read(Path(file).read_bytes())
    labels = defined.get("labels")
    names = {*map(str, labels)} if isinstance(labels, Collection) else set()
    names_classes = isinstance(given, Mapping) and names.issuperset(map(str, given))
    return {} if is_used and not names_classes else {"thresholds": given}
