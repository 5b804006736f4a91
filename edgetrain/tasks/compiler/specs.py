"""Derive a model's `task.json` from its task, without TensorFlow.

A `Task` is the user's Python definition. Its `task.json` (`TaskSpec`) is stored with the training program, and
describes the model to functions, devices and sites, which do not have that definition.
"""

import sys
from typing import Any, Final

from edgetrain.contracts import TaskSpec, TensorSpec
from edgetrain.contracts.trainers import TrainerSpec
from edgetrain.tasks.base import Task, find_label_scale
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.kinds import loss_named
from edgetrain.tasks.thresholds import thresholds_of

#: The seed with which the modules that build a model draw its weights, so that every build of a task has the same ones.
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
        # `loss_named` returns a known loss's standard name, "own" for a function or an object, and None for an unknown
        # name.
        loss=loss_named(loss or task.loss) or task.loss,
        metrics=task.metrics,
        client=task.client,
        input_spec=task.input_spec.changed(range=_range_of(task)),
        preprocessing=dict(task.preprocessing),
        averages_boxes=task.average_boxes,
        kind=task.kind,
        heads=task.output_heads,
        run_defaults=task.run_defaults,
        training_defaults=task.training_defaults,
        # The program takes a weight for each example if the task has sample weights or class weights.
        weighted=task.weighted is True or class_weight is not None,
        class_weight=class_weight,
        thresholds=thresholds_of(task),
        trainer=trainer,
        label_scale=find_label_scale(task),
        non_negative=task.non_negative is True,
    )


def _range_of(task: Task) -> list[float] | None:
    """Return the smallest and the largest input that the task accepts, if it has any.

    A detector needs none, because its images are always within the range. An infinite bound becomes the largest finite
    float, because JSON has no infinity.
    """
    if task.x_range is None or task.kind == "detection":
        return None
    return [min(max(float(bound), -sys.float_info.max), sys.float_info.max) for bound in task.x_range]
