"""Tasks that stand in for those of unchanged files, so that Keras is imported only when a model is needed (ADR 29).

Executing a task's file imports Keras, which takes seconds, although many commands need only attributes such as the
labels. So `known_task` remembers these (`memory`), and in a later process returns a *stand-in*: a task with the
attributes that the file gave last time. The file is executed only when a model is built or `load` is called. Code that
needs the file's own task calls `real_task`.

`registry.py` calls `known_task`, and the compiler and the exports call `real_task`. A task's settings are attributes of
its class, so a stand-in is an instance of a class that is generated here. Its *base* is the nearest of Edgetrain's own
classes from which the real task inherits. `remember` stores a value in a cache on the disk, with all that the file's
execution has depended on. `recall` returns None if any of that has changed, or if Keras is imported already.
"""

import inspect
import sys
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any, Final, NoReturn

from edgetrain.common.phases import shown
from edgetrain.common.text.python_sources import digest_of, read_sources
from edgetrain.migrations.task_files.defaults import is_migrated_in_memory
from edgetrain.tasks.base import DEFAULT, Examples, Task, columns_of
from edgetrain.tasks.builtin.detection import Detection
from edgetrain.tasks.calls import OURS, models_of
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.files.loading import SOURCE_SHA256, task_of_file
from edgetrain.tasks.files.memory import recall, recorded, remember
from edgetrain.tasks.files.model_file import ShortTask
from edgetrain.tasks.files.plain_values import text_of
from edgetrain.tasks.files.recording import has_keras
from edgetrain.tasks.kinds import is_stated
from edgetrain.tasks.thresholds import thresholds_of

#: The classes from which a stand-in can inherit, by name. `ShortTask` is for a file that defines only a `model`.
BASES: Final[Mapping[str, type]] = {kind.__name__: kind for kind in (Task, ShortTask, Detection)}
#: The attributes that all tasks have, and the members that a task may override and still get a stand-in.
ATTRIBUTES: Final = tuple(Task.__annotations__)
METHODS: Final = ("models", "model_name", "load")
#: The names of two attributes that `known_task` sets on a task's class. The first holds the task's file. Only a
#: stand-in has the second, which holds the function that executes the file.
FILE: Final = "_known_from"
EXECUTE: Final = "_execute"
#: The name under which a file's description is remembered.
TOPIC: Final = "task"


def known_task(path: Path, note: Callable[[str], None] | None = None) -> Task:
    """Return the task of a file as `task_of_file` does, or a stand-in if nothing that the file depends on has changed.

    Args:
        path: The task's file.
        note: Is called with the progress of a slow import.
    """
    file = path.absolute()
    if is_migrated_in_memory(file):
        return task_of_file(path)
    description = recall(file, TOPIC)
    if description is not None and description["sha256"] == digest_of(read_sources(file)):
        return _stand_in(path, description, note)
    return _execute_and_remember(path, note)


def name_recalled(path: Path) -> str | None:
    """Return the name of a file's task, if it is known without executing the file."""
    description = recall(path.absolute(), TOPIC)
    return None if description is None else str(description["name"])


def real_task(task: Task) -> Task:
    """Return the task itself, or for a stand-in the task of its file with the stand-in's changed attributes."""
    if not is_stand_in(task):
        return task
    real: Task = getattr(task, EXECUTE)()
    return real.changed(**changes_of(task))


def for_users(task: Task) -> Task:
    """Return the real task, for a user's code, which may change it in ways that are not recorded.

    The result no longer names its file (`known_file` is None), so builds neither remember nor recall anything for it.
    """
    return task if known_file(task) is None else real_task(task).changed(**{FILE: None})


def is_stand_in(task: Task) -> bool:
    """Return whether the task is a stand-in, even if its file has been executed since."""
    return hasattr(task, EXECUTE)


def known_file(task: Task) -> Path | None:
    """Return the file of a task that comes from `known_task`."""
    return getattr(task, FILE, None)


def changes_of(task: Task) -> dict[str, Any]:
    """Return the attributes that were changed on a task since `known_task` returned it, such as its labels."""
    # Each `Task.changed` adds a subclass, so the changes are in the classes before the one that has `FILE`.
    classes = type(task).__mro__
    derived = classes[: next(index for index, kind in enumerate(classes) if FILE in vars(kind))]
    changes = {name: value for kind in reversed(derived) for name, value in vars(kind).items()} | vars(task)
    # Python and `abc` put these names into every class.
    return {name: value for name, value in changes.items() if not name.startswith(("__", "_abc_"))}


def attributes_of(task: Task) -> dict[str, Any]:
    """Return the attributes by which a task differs from its base, in a form that can be remembered.

    A loss that is a function or an object, and not a name, cannot be remembered, and gets the value None.
    """
    base = _base_of(task)
    # `getattr_static` returns an attribute as it is defined, without evaluating one that is derived from others.
    names = [
        name
        for name in ATTRIBUTES
        if inspect.getattr_static(task, name) is not inspect.getattr_static(base, name, None)
    ]
    attributes = {name: getattr(task, name) for name in names}
    # The two settings are replaced by their checked forms, which are plain values that can be remembered.
    if "class_weight" in attributes:
        attributes["class_weight"] = class_weight_of(task)
    if "class_thresholds" in attributes:
        attributes["class_thresholds"] = thresholds_of(task)
    if not isinstance(task.loss, str):
        # The kind, such as classification, may follow from the loss, which is not remembered. So it is stored
        # explicitly. `origins` records that the task has not stated it itself.
        origins = {} if is_stated(type(task), "kind") else {"kind": DEFAULT}
        attributes |= {"loss": None, "kind": task.kind, "origins": origins | {**task.origins}}
    optional = {"columns": columns_of(task), "shapes": getattr(task, "shapes", None)}
    return attributes | {name: value for name, value in optional.items() if value is not None}


def with_attributes(task: Task, attributes: Mapping[str, Any]) -> Task:
    """Return a copy of the task with `attributes`, which `attributes_of` has returned earlier."""
    return task.changed(**_with_placeholder_loss(attributes))


def _with_placeholder_loss(attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Return remembered attributes with a placeholder for a loss function, which cannot be remembered."""
    if "loss" in attributes and attributes["loss"] is None:
        return {**attributes, "loss": staticmethod(_own_loss)}
    return {**attributes}


def _own_loss(*_: Any) -> NoReturn:
    """Take the place of a task's own loss function, and raise if it is called."""
    raise RuntimeError("a stand-in has no loss: expected the result of real_task")


def _execute_and_remember(path: Path, note: Callable[[str], None] | None) -> Task:
    """Execute a task's file, and remember its description if the file imported Keras and a stand-in can replace it."""
    file = path.absolute()
    had_keras = has_keras()
    # `shown` displays the progress, and `recorded` notes what the file's code depends on. `models` gets the names of
    # the task's models, and stays None if the task is not to be remembered.
    with shown(note, file.stem, is_continued=True), recorded(file if file.is_file() else None):
        task = task_of_file(path)
        models = tuple(models_of(task)) if has_keras() and not had_keras and _can_stand_in(task) else None
    if not task.is_trainer:
        setattr(type(task), FILE, file)
    if models is not None:
        kind = type(task)
        names = {"name": task.name, "class": kind.__name__, "base": _base_of(task).__name__, "module": kind.__module__}
        sha256 = vars(sys.modules[kind.__module__])[SOURCE_SHA256]
        remember(file, TOPIC, {**names, "sha256": sha256, "models": models, "attributes": attributes_of(task)})
    return task


def _base_of(task: Task) -> type:
    """Return the nearest of Edgetrain's own classes from which the task inherits."""
    return next(kind for kind in type(task).__mro__ if kind.__module__.startswith(OURS))


def _can_stand_in(task: Task) -> bool:
    """Return whether a task differs from one of `BASES` only in plain attributes, its models and its data."""
    base = _base_of(task)
    inherited = (
        name for name in dir(base) if name not in (*ATTRIBUTES, *METHODS) and not name.startswith(("__", "_abc_"))
    )
    # The task overrides no other member of its base, has no attribute that is a property or is set on the instance, and
    # has only attributes that can be written as JSON.
    return (
        base in BASES.values()
        and all(inspect.getattr_static(task, name) is inspect.getattr_static(base, name) for name in inherited)
        and not any(isinstance(inspect.getattr_static(task, name), property) for name in ATTRIBUTES)
        and not vars(task).keys() & {*ATTRIBUTES}
        and text_of(attributes_of(task)) is not None
    )


def _stand_in(path: Path, description: Mapping[str, Any], note: Callable[[str], None] | None) -> Task:
    """Make a stand-in from the `description` that `_execute_and_remember` has stored.

    The stand-in executes the file when the real task is first needed, and keeps the result.
    """
    file = path.absolute()
    executed = list[Task]()
    # An empty module takes the place of the file's. Other code finds a task's file and its checksum through it.
    module = sys.modules[description["module"]] = ModuleType(description["module"])
    vars(module).update({"__file__": str(file), SOURCE_SHA256: description["sha256"]})

    def execute() -> Task:
        if not executed:
            executed.append(_execute_and_remember(file, note))
        return executed[0]

    def models(task: Task) -> Mapping[str, Callable[[], Any]]:
        return {name: partial(_model, task, name) for name in description["models"]}

    def load(task: Task) -> Examples:
        return real_task(task).load()

    members = {
        "__module__": module.__name__,
        FILE: file,
        EXECUTE: staticmethod(execute),
        "models": models,
        "load": load,
    }
    task_class: type[Task] = type(
        description["class"], (BASES[description["base"]],), _with_placeholder_loss(description["attributes"]) | members
    )
    return task_class()


def _model(task: Task, name: str) -> Any:
    """Build the model `name` of a stand-in, for which its file is executed."""
    return real_task(task).models()[name]()
