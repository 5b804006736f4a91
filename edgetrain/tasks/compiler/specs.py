"""Derive a model's `task.json` from its task, without TensorFlow."""

import sys
from typing import Any, Final

from edgetrain.contracts import X_RANGE, TaskSpec, TensorSpec
from edgetrain.contracts.tasks import AVERAGE_BOXES
from edgetrain.contracts.trainers import TrainerSpec
from edgetrain.tasks.base import Task, find_label_scale
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.kinds import loss_named
from edgetrain.tasks.thresholds import thresholds_of

#: Every build of a task starts from the same weights.
INITIAL_SEED: Final = 7


def task_spec(
    task: Task, model: str, weight_specs: tuple[TensorSpec, ...], loss: Any = None, trainer: TrainerSpec | None = None
) -> TaskSpec:
    """Return the `task.json` of one of the task's models.

    Args:
        task: The task.
        model: The model's name.
        weight_specs: The names and shapes of the weights that clients train.
        loss: The model's loss, if it may differ from the task's (`edgetrain.tasks.compiler.losses.loss_for`).
        trainer: The description of the task's own training code, if it has any.
    """
    class_weight = class_weight_of(task)
    return TaskSpec(
        task=task.name,
        title=task.title,
        model=model,
        program_batch=task.program_batch,
        x=task.x,
        y=task.y,
        weights=weight_specs,
        labels=task.labels,
        loss=loss_named(loss or task.loss) or task.loss,
        metrics=task.metrics,
        client=task.client,
        preprocessing={
            **task.preprocessing,
            **_range_of(task),
            **({AVERAGE_BOXES: True} if task.average_boxes else {}),
        },
        kind=task.kind,
        heads=task.output_heads,
        run_defaults=task.run_defaults,
        training_defaults=task.training_defaults,
        weighted=task.weighted is True or class_weight is not None,
        class_weight=class_weight,
        thresholds=thresholds_of(task),
        trainer=trainer,
        label_scale=find_label_scale(task),
    )


def _range_of(task: Task) -> dict[str, list[float]]:
    """Return the entry for a task's `x_range`. A detector's images are always within it, and JSON has no infinity."""
    if task.x_range is None or task.kind == "detection":
        return {}
    return {X_RANGE: [min(max(float(bound), -sys.float_info.max), sys.float_info.max) for bound in task.x_range]}
