"""Make a `Task` from a user's file that has `learner = Trees(...)` or `Regression(...)` in place of a model.

`loading.py` executes a task's file, and calls `make_learner_task` for such a one. These models are learned from
sums over the clients' examples, so the task needs no Keras. A `ShortTask` is a task that is derived from a file's
variables and functions, and not written as a class.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any, ClassVar, NoReturn

from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.contracts.learners import Regression, Standalone, Trees, describe_missing_network
from edgetrain.errors import TaskInvalid, UsageError
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.tables.columns import replace_columns
from edgetrain.models.runtime.metrics.task_metrics import LOSS_OF_KIND
from edgetrain.tasks.files.model_file import MODEL, ShortTask, read_variables
from edgetrain.tasks.kinds import loss_named


class LearnerTask(ShortTask):
    """A task whose model is its learner's own."""

    learner: ClassVar[Standalone]
    # A task must have both attributes, but its learner needs no settings for gradient steps, and the file has no Keras
    # model (`original`).
    client = ClientSettings()
    original = None

    def models(self) -> Mapping[str, Callable[[], Any]]:
        """Return the name of its only model, with a builder that raises `UsageError`."""
        return {self.learner.name: self._refuse_keras}

    def _refuse_keras(self) -> NoReturn:
        raise UsageError(describe_missing_network(self.name, self.kind))


def make_learner_task(module: ModuleType, path: Path) -> type[LearnerTask]:
    """Return a new task class for the executed file `module`, whose `learner` is a `Standalone` one.

    Raises:
        TaskInvalid: it lacks inputs or labels, or has settings that only a network would use.
    """
    # `attributes` follow from the file's name and functions, and `settings` are the variables that it sets. `unused`
    # collects those that only a network would use.
    attributes, settings = read_variables(module, path)
    models = "trees" if isinstance(settings["learner"], Trees) else "regressions"
    unused: list[str] = []
    if callable(vars(module).get(MODEL)):
        unused.append(MODEL)
    unused += [name for name in ("client", "program_batch", "training_defaults") if name in settings]
    # A metric that is among the attributes is a function of the file. Only a network's program can compute one.
    unused += [name for name in settings.get("metrics", ()) if name in attributes]
    if unused:
        names = ", ".join(f"`{name}`" for name in unused)
        raise TaskInvalid(f"{path}: {models} do not use {names}: remove that, or remove `learner` to train a network")
    # Without its mark, a gap would be fitted as the column's mean.
    if isinstance(settings["learner"], Regression) and (columns := settings.get("columns")) is not None:
        settings["columns"] = replace_columns(columns, [replace(one, gaps=True) for one in columns.columns])
    # `x` describes one example. Unless the file sets it, it follows from a table's encoded columns, or from the
    # declared kind of input.
    if "columns" in settings:
        settings.setdefault("x", TensorSpec(name="x", shape=(settings["columns"].width,)))
    if isinstance(declared := settings.get("input_kind"), InputSettings) and declared.shape is not None:
        settings.setdefault("x", TensorSpec(name="x", shape=declared.shape))
    if not {"x", "labels"} <= settings.keys():
        raise TaskInvalid(
            f"{path}: {models} need `columns` and `labels`: a task that is generated from tables has them"
        )
    task: type[LearnerTask] = type(path.stem, (LearnerTask,), attributes | settings)
    # A learner has a fixed loss for each kind of task, so the file may name only that one.
    if "loss" in settings and task.kind in LOSS_OF_KIND and loss_named(task.loss) != LOSS_OF_KIND[task.kind]:
        raise TaskInvalid(f"{path}: {models} minimise {LOSS_OF_KIND[task.kind]}: remove `loss`, or train a network")
    return task
