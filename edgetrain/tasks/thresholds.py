"""Read a task's `class_thresholds`."""

from edgetrain.errors import TaskInvalid
from edgetrain.models.scoring.class_settings import parse_thresholds
from edgetrain.tasks.base import Task


def thresholds_of(task: Task) -> tuple[float, ...] | None:
    """Return the threshold of each class in order, or None if the task predicts the most likely class.

    Raises:
        TaskInvalid: the task has no classes, or a class or a threshold is invalid.
    """
    if task.class_thresholds is None:
        return None
    if task.output_heads:
        raise TaskInvalid("class_thresholds is set, and the model has several outputs: expected a classifier with one")
    if task.kind != "classification":
        raise TaskInvalid(f"class_thresholds is set, and the task's kind is {task.kind}: expected classification")
    if not task.labels:
        raise TaskInvalid("class_thresholds is set, and the task has no labels: expected the names of its classes")
    return parse_thresholds(task.class_thresholds, task.labels, "class_thresholds")
