"""Load tasks from outside this package: from files by their path, and from entry points of installed packages.

A task's file is executed, and its variables show which of four forms it has: a subclass of `Task`, a trainer
(`trainer_file`), trees or a regression (`learner_file`), or just a Keras `model` (`model_file`). The last three are
turned into a subclass of `Task` too, so that all forms pass the same checks.

A *trainer* is a user's own training code in place of a Keras model. A *short* task is that of a file with just a
`model`. A *learner* is fitted from sums over the examples, and not by gradients. `input_spec` is the part of the
task that is stored in `task.json` to describe how raw input becomes an example.
"""

import hashlib
import inspect
import os
import re
import sys
from collections.abc import Callable, Mapping
from functools import lru_cache
from importlib.metadata import EntryPoint, EntryPoints, entry_points
from numbers import Integral
from pathlib import Path
from types import ModuleType
from typing import Any, Final

from edgetrain.common.text.python_sources import content_of, digest_of, read_sources
from edgetrain.common.text.source_lines import line_of
from edgetrain.contracts import ClientSettings, TaskOrigin, TensorSpec
from edgetrain.contracts.learners import LearnerSettings, Regression, Standalone
from edgetrain.errors import EdgetrainError, TaskInvalid, TaskNotFound
from edgetrain.ids import ID_PATTERN
from edgetrain.inputs import Images
from edgetrain.inputs.base import InputSettings
from edgetrain.migrations.task_files.defaults import migrate_source
from edgetrain.migrations.task_files.imports import provide_moved_modules
from edgetrain.models.runtime.trainers.calls import seeded
from edgetrain.tasks.base import Examples, Task, columns_of
from edgetrain.tasks.calls import load_examples, reason_of
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.files.beside import make_importable
from edgetrain.tasks.files.learner_file import LearnerTask, make_learner_task
from edgetrain.tasks.files.model_file import MODEL, SEED, of_class, prepare_keras, short_task, subject_of
from edgetrain.tasks.files.trainer_file import as_for_clients, has_trainer, trainer_task
from edgetrain.tasks.kinds import complaint_about
from edgetrain.tasks.thresholds import thresholds_of

GROUP: Final = "edgetrain.tasks"
ENDING: Final = ".py"
#: Attribute of an executed file's module: the SHA-256 of the executed sources. The files may have changed since.
SOURCE_SHA256: Final = "__source_sha256__"
#: The module of a task that `task_of_model` made. Messages name it in place of a file.
IN_MEMORY: Final = "the given model"


def _is_name(value: Any) -> bool:
    return isinstance(value, str) and re.fullmatch(ID_PATTERN, value) is not None


def _are_labels(value: Any) -> bool:
    return isinstance(value, tuple) and len(value) > 0 and all(isinstance(label, str) and label for label in value)


def _is_input(value: Any) -> bool:
    return isinstance(value, TensorSpec) and value.dtype == "float32"


#: A task's attributes -> a check, and a description of valid values.
ATTRIBUTES: Final[Mapping[str, tuple[Callable[[Any], bool], str]]] = {
    "name": (_is_name, "1 to 64 letters, digits, - or _, starting with a letter or digit"),
    "title": (lambda value: isinstance(value, str), "a string"),
    "x": (_is_input, "a TensorSpec of float32"),
    "labels": (_are_labels, "a tuple of strings"),
    "client": (lambda value: isinstance(value, ClientSettings), "ClientSettings"),
    "task_origin": (
        lambda value: isinstance(value, TaskOrigin | None),
        'a TaskOrigin, such as TaskOrigin(kind="public")',
    ),
    "learner": (lambda value: isinstance(value, LearnerSettings | None), "edgetrain.Linear(), or None"),
    "preprocessing": (lambda value: isinstance(value, Mapping), "a dict"),
    "program_batch": (lambda value: isinstance(value, Integral) and int(value) >= 1, "a whole number from 1"),
    "average_boxes": (lambda value: isinstance(value, bool), "True or False"),
}


def is_file(task: str) -> bool:
    """Return whether `--task` names a file: names of tasks contain no dot and no slash."""
    return task.endswith(ENDING) or "/" in task


def task_of_file(path: Path) -> Task:
    """Return the one task that a file defines: a class, a `model`, trees, or a trainer.

    The file is executed, like an import.

    Raises:
        TaskNotFound: there is no such file.
        TaskInvalid: it cannot be executed, or does not define exactly one complete task.
        ExtraMissing: a file with only a model needs Keras.
    """
    return _find_task(_execute_file(path), path)


def name_in_file(path: Path) -> str:
    """Return the name of the task that a file defines, without building its model if possible.

    See `task_of_file` for the errors.
    """
    module = _execute_file(path)
    name = vars(module).get("name", path.stem)
    has_class = any(isinstance(member, type) and issubclass(member, Task) for member in vars(module).values())
    # `_find_task` would call `model`, which is slow. The name of a short task is known without that.
    if callable(vars(module).get(MODEL)) and _is_name(name) and not has_class:
        return str(name)
    return _find_task(module, path).name


def _find_task(module: ModuleType, path: Path) -> Task:
    """Return the task of an executed file, whichever of the four forms it has."""
    classes = [
        member
        for member in vars(module).values()
        if isinstance(member, type) and issubclass(member, Task) and member.__module__ == module.__name__
    ]
    # These are pairs of a name and a class. A class that several variables hold counts once.
    concrete = sorted({task.__name__: task for task in classes if not inspect.isabstract(task)}.items())
    if len(concrete) > 1:
        raise TaskInvalid(
            f"{path} defines {len(concrete)} tasks ({', '.join(name for name, _ in concrete)}): expected only one"
        )
    if not concrete and classes:
        missing_methods = ", ".join(sorted(classes[-1].__abstractmethods__))
        raise TaskInvalid(f"{path}: class {classes[-1].__name__} has no {missing_methods}: expected models and load")
    if concrete:
        return _check_and_create(concrete[0][1], str(path))
    learner: Any = vars(module).get("learner")
    if isinstance(learner, type) and issubclass(learner, LearnerSettings):
        raise TaskInvalid(f"{path}: learner is a class: expected `learner = {learner.__name__}()`")
    if has_trainer(module):
        if isinstance(learner, LearnerSettings):
            raise TaskInvalid(
                f"{path}: a trainer trains by its own code, and does not use `learner`: remove one of the two"
            )
        return _check_and_create(trainer_task(module, path), str(path))
    if isinstance(learner, Standalone):
        return _check_and_create(make_learner_task(module, path), str(path))
    try:
        short = short_task(module, path)
    except EdgetrainError as error:
        raise type(error)(f"{path}: {error}") from error
    except Exception as error:
        raise TaskInvalid(
            f"{path}{line_of(error, str(path.absolute()))}: the model cannot be built: {reason_of(error)}"
        ) from error
    if short is None:
        raise TaskInvalid(
            f"{path} does not define a task: expected one class of edgetrain.Task, or a function `model` that "
            "returns a Keras model, or a trainer (docs/own_trainer.md), or `learner = Trees()`"
        )
    return _check_and_create(short, str(path))


def task_of_model(model: Any, name: str, example: tuple[int, ...] | None = None, **settings: Any) -> Task:
    """Return the task of a Keras model in memory, as if a file had defined it.

    Args:
        model: A Keras model, or a function that builds one.
        name: The task's name.
        example: The shape of the input, for a model that has none.
        **settings: Further variables that such a file could have, such as `labels`. Those that are None are ignored.

    Raises:
        TaskInvalid: the model has unknown shapes, or the name or the labels are invalid.
    """
    # This module stands in for an executed file, and is registered like one.
    module = sys.modules[IN_MEMORY] = ModuleType(IN_MEMORY)
    vars(module).update({key: value for key, value in settings.items() if value is not None}, model=model, name=name)
    try:
        task_class = short_task(module, Path(name), example)
    except EdgetrainError:
        raise
    except Exception as error:
        raise TaskInvalid(f"Keras cannot build or call {IN_MEMORY}: {reason_of(error)}") from error
    if task_class is None:
        raise TaskInvalid(
            f"the model is {type(model).__name__}: expected a Keras model, or a function that returns one"
        )
    return _check_and_create(task_class, IN_MEMORY)


def file_of_task(task: Task) -> Path | None:
    """Return the file that `task_of_file` executed for this task, or None if the task is from a package."""
    module = sys.modules.get(type(task).__module__)
    return Path(str(module.__file__)) if module and SOURCE_SHA256 in vars(module) else None


def load_seeded_examples(task: Task) -> Examples:
    """Return a task's own data as `load_examples` does.

    A file's `load` gets seeded generators, whether or not a build has seeded them before. A trainer's does not.
    """
    if task.is_trainer or file_of_task(task) is None:
        return load_examples(task)
    with seeded(SEED):
        # Keras has its own generator. It is seeded only if Keras is imported already.
        if (keras := sys.modules.get("keras")) is not None:
            keras.utils.set_random_seed(SEED)
        return load_examples(task)


def installed_tasks() -> dict[str, EntryPoint]:
    """Return the entry points of the group `edgetrain.tasks` by name, without importing them."""
    folders = [Path(folder) for folder in sys.path]
    change_times = tuple((folder, folder.stat().st_mtime_ns) for folder in folders if os.access(folder, os.F_OK))
    return {point.name: point for point in _read_entry_points(change_times)}


@lru_cache(maxsize=1)
def _read_entry_points(_change_times: tuple[tuple[Path, int], ...]) -> EntryPoints:
    """Read all installed packages' entry points for tasks.

    The argument is only the cache's key, so that the result is kept until a folder on Python's path changes.
    """
    return entry_points(group=GROUP)


def task_of_entry_point(point: EntryPoint) -> Task:
    """Return the task of an installed package; the entry point must have the task's own name.

    Raises:
        TaskInvalid: it cannot be imported, or is not a complete task with this name.
    """
    where = f"entry point {point.name} = {point.value} of {point.dist.name if point.dist else 'a package'}"
    try:
        loaded = point.load()
    except Exception as error:
        raise TaskInvalid(f"{where} cannot be imported: {reason_of(error)}") from error
    if not (isinstance(loaded, type) and issubclass(loaded, Task)) or inspect.isabstract(loaded):
        raise TaskInvalid(f"{where} is not a task: expected a class of edgetrain.Task with models and load")
    task = _check_and_create(loaded, where)
    if task.name != point.name:
        raise TaskInvalid(f"{where}: the task's name is {task.name!r}: expected the name of the entry point")
    return task


def _execute_file(path: Path) -> ModuleType:
    """Execute a file as a new module, so that changes take effect.

    The module is registered, so that its source can be found.
    """
    full = path.absolute()
    if not full.is_file():
        raise TaskNotFound(f"{path} does not exist: expected the name of a task, or a Python file that defines one")
    name = f"edgetrain_task_{hashlib.sha256(str(full).encode()).hexdigest()[:12]}"
    module = ModuleType(name)
    module.__file__ = str(full)
    sys.modules[name] = module
    sources = read_sources(full)
    vars(module)[SOURCE_SHA256] = digest_of(sources)
    # The sources are keyed by their modules' names, and the file itself has the empty name.
    make_importable(full.parent, sources.keys() - {""})
    provide_moved_modules(sources.values())
    # If the source uses Keras, this seeds it, so that the model gets the same initial weights each time.
    prepare_keras(source := migrate_source(full, content_of(sources[""])))
    try:
        # Compiled here instead of imported: an import would cache a .pyc,
        # which is out of date after two changes within a second.
        compiled = compile(source, str(full), "exec", dont_inherit=True)
        # If the file's global names are those of a trainer, it runs with seeded generators, as it does on clients.
        with as_for_clients(compiled.co_names):
            exec(compiled, module.__dict__)  # noqa: S102 (the user's own file)
    except (Exception, SystemExit) as error:
        del sys.modules[name]
        raise TaskInvalid(f"{path}{line_of(error, str(full))} cannot be imported: {reason_of(error)}") from error
    return module


def _record_input_kind(task: type[Task], where: str) -> None:
    """Add a task's `input_kind` to its `input_spec`, or raise `TaskInvalid` if it contradicts the task."""
    declared = getattr(task, "input_kind", None)
    if isinstance(declared, type) and issubclass(declared, InputSettings):
        raise TaskInvalid(f"{where}: input_kind is a class: expected input_kind = {declared.__name__}(...)")
    if not isinstance(declared, InputSettings):  # a file may use the name for something else
        return
    stated = f"{where}: input_kind is {type(declared).__name__}"
    if columns_of(task) is not None:
        raise TaskInvalid(f"{stated}, and `columns` declare rows of a table: expected only one of them")
    if task.reads_own_data:
        raise TaskInvalid(f"{stated}, and `read` reads the files itself: expected only one of them")
    if task.kind == "detection" and not isinstance(declared, Images):
        raise TaskInvalid(f"{stated}, and a detector takes images: remove it")
    if (expected := declared.explain_misfit(task.x.shape)) is not None:
        raise TaskInvalid(f"{stated}, and an example has the shape {task.x.shape}: expected {expected}")
    task.input_spec = task.input_spec.changed(kind=declared.to_json())
    # Sites and devices have only `task.json`, so a label column other than the default is recorded there.
    if task.kind == "classification" and task.label_column != Task.label_column:
        task.input_spec = task.input_spec.changed(label_column=task.label_column)


def _record_events(task: type[Task], where: str) -> None:
    """Add a survival task's column of events to its `input_spec`, or raise `TaskInvalid` if the task cannot have it."""
    if task.kind != "survival":
        if task.event_column is not None and issubclass(task, LearnerTask):
            raise TaskInvalid(f'{where}: event_column is for a time to an event: expected kind = "survival", too')
        return
    if not isinstance(task.learner, Regression):
        raise TaskInvalid(
            f"{where}: trees, networks and trainers cannot learn a time to an event: "
            'expected learner = Regression() for kind = "survival"'
        )
    if not isinstance(task.event_column, str) or len(task.labels) != 1 or task.event_column in task.labels:
        raise TaskInvalid(
            f'{where}: kind is "survival": expected the column of times and that of events, '
            'as in labels = ("days",) and event_column = "death"'
        )
    codes = task.event_codes
    if codes is not None:
        if not (isinstance(codes, Mapping) and {*codes.values()} in ({True}, {True, False})):
            raise TaskInvalid(f'{where}: event_codes is {codes!r}: expected a dict such as {{"2": True, "1": False}}')
        codes = {str(value): bool(is_event) for value, is_event in codes.items()}
    task.input_spec = task.input_spec.changed(event_column=task.event_column, event_codes=codes)


def _check_and_create(task_class: type[Task], where: str) -> Task:
    """Check a task's class, complete its `input_spec`, and return an instance.

    `where` names the file or the entry point, and begins every message.

    Raises:
        TaskInvalid: an attribute is missing or invalid, or contradicts another.
    """
    if isinstance(task_class.learner, Standalone) and not issubclass(task_class, LearnerTask):
        raise TaskInvalid(
            f"{where}: trees and regressions replace the model: "
            "expected a file with only `columns`, `labels` and `learner`"
        )
    for name, (is_valid, expected) in ATTRIBUTES.items():
        if not hasattr(task_class, name):
            raise TaskInvalid(f"{where}: class {task_class.__name__} has no {name}: expected {expected}")
        value = getattr(task_class, name)
        if name == "labels" and isinstance(value, list):
            value = task_class.labels = tuple(value)
        # A task that reads its clients' folders itself may have no labels.
        if not is_valid(value) and not (task_class.reads_own_data and name == "labels" and value == ()):
            raise TaskInvalid(f"{where}: {name}{of_class(task_class)} is {value!r}: expected {expected}")
    repeated = next((label for label in task_class.labels if task_class.labels.count(label) > 1), None)
    if repeated is not None:
        raise TaskInvalid(
            f"{where}: {subject_of(task_class)} has the label {repeated!r} twice: expected different ones"
        )
    if (columns := columns_of(task_class)) is not None:
        if columns.width != task_class.x.size:
            raise TaskInvalid(
                f"{where}: the columns give {columns.width} numbers, and an example has {task_class.x.size}: "
                "expected Input((columns.width,))"
            )
        task_class.input_spec = task_class.input_spec.changed(columns=columns.to_json())
        # A multilabel task has a column for each label, unless it names one with tags, which may also be `label`.
        is_named = any("label_column" in vars(parent) for parent in task_class.__mro__ if parent is not Task)
        has_tags = task_class.kind == "multilabel" and is_named and not task_class.output_heads
        if has_tags or (task_class.kind == "classification" and task_class.label_column != Task.label_column):
            task_class.input_spec = task_class.input_spec.changed(label_column=task_class.label_column)
    _record_input_kind(task_class, where)
    _record_events(task_class, where)
    complaint = complaint_about(task_class)
    if complaint is not None:
        named = subject_of(task_class) if of_class(task_class) else ""  # a short file has no class that could be named
        raise TaskInvalid(": ".join(filter(None, (where, named, complaint))))
    try:
        task = task_class()
    except Exception as error:
        raise TaskInvalid(
            f"{where}: class {task_class.__name__} cannot be created without arguments: {reason_of(error)}"
        ) from error
    try:
        # These two calls only validate the settings.
        class_weight_of(task)
        thresholds_of(task)
    except TaskInvalid as error:
        raise TaskInvalid(f"{where}: {error}") from error
    return task
