"""List a task's training settings for `edgetrain tasks show`, each with its origin.

The origin says whether the task has stated the value, a Keras model's `compile` has given it, or it is a default.

`Task.origins` has the origins that are already known. Any other setting is `OF_THE_TASK` if the task states it, and
otherwise `DEFAULT`. `task.client` has the clients' training settings, of which `OptimizerSettings` are those that only
some optimisers have. A *trainer* is a task's own training code.
"""

from typing import Any

from edgetrain.contracts import ClientSettings, OptimizerSettings
from edgetrain.contracts.trainers import settings_read
from edgetrain.documents.general import TaskSetting
from edgetrain.tasks.base import COMPILE, DEFAULT, OF_THE_TASK, Task
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.files.trainer_file import TrainerTask
from edgetrain.tasks.kinds import is_stated, loss_named
from edgetrain.tasks.thresholds import thresholds_of


def list_settings(task: Task) -> tuple[TaskSetting, ...]:
    """Return the settings that apply to the task.

    Those of other optimisers, or that a trainer does not read, are left out.
    """
    client = task.client
    weights = class_weight_of(task)
    values: dict[str, Any] = {
        "kind": task.kind,
        "loss": loss_named(task.loss),
        "metrics": task.metrics,
        "class_weight": weights,
    }
    # The settings that the task sets itself. `model_fields_set` has the fields that were not left at their defaults.
    stated = {name for name in ("kind", "loss", "metrics") if is_stated(type(task), name)} | client.model_fields_set
    if weights is not None:
        stated.add("class_weight")
    if (thresholds := thresholds_of(task)) is not None:
        values["class_thresholds"] = thresholds
        stated.add("class_thresholds")
    for name in ClientSettings.model_fields:
        if name not in OptimizerSettings.model_fields:
            values[name] = getattr(client, name)
        # The chosen optimiser's own settings, with their defaults, are listed directly after the learning rate.
        if name == "learning_rate":
            values |= client.of_optimizer
    # A trainer gets only the settings that the parameters of its `train` ask for (`takes`), and its own `tunable` ones.
    if isinstance(task, TrainerTask):
        shown = {"metrics", "class_thresholds", *settings_read(task.takes), *(["kind"] if task.labels else [])}
        values = {name: value for name, value in values.items() if name in shown} | dict(client.tunable or {})
        stated |= {*task.tunable}
    # A learner, such as boosted trees, has settings of its own in place of the clients' training settings.
    if task.learner is not None:
        values = {name: value for name, value in values.items() if name not in ClientSettings.model_fields}
        values |= {"learner": task.learner.name, **task.learner.model_dump(exclude_none=True)}
        stated |= {"learner", *task.learner.model_fields_set}
    origins = {name: task.origins.get(name) or (OF_THE_TASK if name in stated else DEFAULT) for name in values}
    # An optimiser from `compile` brings its settings with it, so they are not shown as Edgetrain's defaults.
    if origins.get("optimizer") == COMPILE:
        origins |= {name: COMPILE for name in client.of_optimizer if origins[name] == DEFAULT}
    return tuple(
        TaskSetting(name=name, value=_format_value(value), origin=origins[name]) for name, value in values.items()
    )


def _format_value(value: Any) -> str:
    """Return a setting's value as the command prints it."""
    if isinstance(value, tuple):
        return ", ".join(map(_format_value, value)) or "none"
    if hasattr(value, "model_dump_json"):
        return str(value.model_dump_json(exclude_none=True))
    if isinstance(value, bool):
        return "yes" if value else "no"
    return "none" if value is None else str(value)
