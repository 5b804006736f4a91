"""Find the task that the argument `task` means: a name, a file, a `Task` or a Keras model.

`edgetrain.simulate` and the import of data accept all of these, and `opening.py` and `tables.py` call `resolve_task`
for them. `Given` has the arguments of such a call. A Keras model lacks some of what a task needs, such as the names of
its classes, so these are taken from the other arguments or from the data. The result is a `ShortTask`, as for a task's
file that only defines a `model`.

A *head* is one of a model's several outputs. `ys` is a list with one array of labels for each client. *Soft labels* are
probabilities between 0 and 1, in place of classes.
"""

import inspect
import os
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, Final

import numpy as np

from edgetrain.arguments.given import RIGHT_DATA, Given, refuse
from edgetrain.cloud.session import format_task_argument
from edgetrain.common.phases import shown
from edgetrain.contracts import TaskOrigin, TaskSpec
from edgetrain.contracts.learners import Linear, Regression, Standalone
from edgetrain.datasets.tables.frames import convert_labels, convert_to_array, count_examples, is_frame
from edgetrain.errors import TaskNotFound, UsageError
from edgetrain.inputs.answers import answers_among, in_order, one_spelling
from edgetrain.inputs.arrays.head_labels import list_head_labels
from edgetrain.inputs.base import InputSettings
from edgetrain.tasks.base import COMPILE, Task
from edgetrain.tasks.files.loading import task_of_model
from edgetrain.tasks.files.model_file import ShortTask
from edgetrain.tasks.registry import check_name_is_free, choose_new_task_file, load_task

#: The name of the task of a Keras model in a simulation.
UNNAMED: Final = "model"


def task_named(model: Any, spec: TaskSpec) -> Task:
    """Return the task for a name, a file or a Keras model that was trained with this spec."""
    return resolve_task(
        Given(task=model, labels=spec.labels, kind=spec.kind, thresholds=spec.thresholds, example=spec.x.shape), None
    )


def is_model(task: Any) -> bool:
    """Return whether the argument `task` is a Keras model, or a function that builds one."""
    return callable(task) and not is_task(task)


def is_new_task(task: Any) -> bool:
    """Return whether the argument `task` names a task that does not exist yet, and so would be generated."""
    return isinstance(task, str | os.PathLike) and choose_new_task_file(format_task_argument(task)) is not None


def is_task(value: Any) -> bool:
    """Return whether the value is a `Task`, or a subclass of it."""
    return isinstance(value, Task) or (inspect.isclass(value) and issubclass(value, Task))


def resolve_task(given: Given, clients: Mapping[str, Sequence[Any]] | None) -> Task:
    """Return the task that a call means.

    Args:
        given: The call's arguments.
        clients: Each client's `(x, y)`, if the data are in memory. They complete a Keras model with the shape of its
            input and the names of its classes.
    """
    model = given.task
    if isinstance(model, str | os.PathLike):
        return load_task(format_task_argument(model), given.note)
    if is_task(model):
        return model if isinstance(model, Task) else model()
    _check_keras_arguments(given)
    name = given.name or UNNAMED
    check_name_is_free(name, "name")
    labels = given.labels
    example = given.example
    origin = None  # becomes the clients if the classes are read from their labels, which private runs have to know
    # This stays empty for labels by head and without data, so neither is checked for soft labels.
    ys = []
    if clients and (by_head := _list_labels_by_head(clients)):
        example = _find_example_shape(clients)
        texts = {head: head_ys for head, head_ys in by_head.items() if _has_text(head_ys)}
        if labels is None and texts:
            labels = {head: _collect_classes(head_ys) for head, head_ys in texts.items()}
            origin = TaskOrigin(kind="clients")
    elif clients:
        ys = [convert_labels(f"client {client}", part[1]) for client, part in clients.items()]
        example = _find_example_shape(clients)
        if labels is None and _has_text(ys):
            labels = _collect_classes(ys)
            origin = TaskOrigin(kind="clients")
        # The labels are several columns of a table, whose names become the labels' names.
        elif labels is None and given.label_columns:
            labels = given.label_columns
    # `shown` displays the progress while the model is loaded.
    with shown(given.note, name, is_continued=True):
        make_task = partial(
            task_of_model,
            model,
            name,
            example,
            labels=labels if isinstance(labels, Mapping | None) else tuple(labels),
            kind=given.kind,
            class_weight=given.class_weight,
            class_thresholds=given.thresholds,
            learner=given.learner,
            input_kind=given.input_kind,
            program_batch=given.program_batch,
            task_origin=origin,
        )
        task = make_task()
        # Only the task shows how the model was understood. If it was taken for a classifier, but its labels are
        # probabilities, it is made again as a regression.
        if ys and given.kind is None and given.learner is None and _has_soft_labels(task, ys):
            return make_task(kind="regression", loss=_choose_loss_for_soft_labels(task, given))
        return task


def _check_keras_arguments(given: Given) -> None:
    """Refuse a `task` that is not a Keras model or a function that builds one, and wrong arguments for such a model."""
    model = given.task
    if hasattr(model, "state_dict") or hasattr(model, "get_params"):  # PyTorch or scikit-learn
        raise TaskNotFound(
            f"the task is {type(model).__name__}, which is not a Keras model: "
            "expected a file with initial_weights, train and "
            'evaluate (docs/own_trainer.md), as in edgetrain.simulate("trainer.py", data=parts)'
        )
    if isinstance(model, Standalone):
        chosen = ', model="regression"' if isinstance(model, Regression) else ""
        raise TaskNotFound(
            f"the task is {type(model).__name__}, which belongs into a task's file: "
            f'edgetrain.simulate("NAME", data=(x, y){chosen}) writes one'
        )
    if not callable(model):
        raise TaskNotFound(
            f"the task is {type(model).__name__}: expected a name, a task's file or a Keras model, "
            'as in edgetrain.simulate("digits") or '
            f"edgetrain.simulate(keras_model, {RIGHT_DATA})"
        )
    if not isinstance(given.learner, Linear | None):
        raise UsageError(f"learner is {given.learner!r}: expected edgetrain.Linear() for a Keras model")
    if not isinstance(given.input_kind, InputSettings | None):
        raise UsageError(f"input_kind is {given.input_kind!r}: expected one of edgetrain.inputs, such as Arrays()")


def _has_text(ys: Sequence[Any]) -> bool:
    """Return whether some of these arrays of labels have names, and not numbers."""
    return any(y.dtype.kind in "US" for y in ys)


def _has_soft_labels(task: Task, ys: Sequence[Any]) -> bool:
    """Return whether a classifier without several heads gets labels from 0 to 1, some of which lie between the two."""
    if task.kind == "regression" or not isinstance(task, ShortTask) or task.shapes.outputs:
        return False
    if not all(y.dtype.kind in "fiub" and ((y >= 0) & (y <= 1)).all() for y in ys):
        return False
    return any(((y > 0) & (y < 1)).any() for y in ys)


def _choose_loss_for_soft_labels(task: Task, given: Given) -> str | None:
    """Return the cross-entropy that suits a model's last activation, or None if the model is compiled with a loss.

    Raises:
        UsageError: the model returns logits, or an argument is only for classes.
    """
    refuse(given, ("class_weight", "thresholds"), "labels between 0 and 1, which are learned as numbers")
    ending = task.shapes.ending if isinstance(task, ShortTask) else None
    if ending is None:
        raise UsageError(
            "some labels lie between 0 and 1, and the model returns logits: expected a final sigmoid or softmax, "
            "and a loss without from_logits"
        )
    # `origins` says where each of the task's settings comes from. `COMPILE` means the model's own `compile`.
    if task.origins.get("loss") == COMPILE:
        return None
    return "binary_crossentropy" if ending == "sigmoid" else "categorical_crossentropy"


def _list_labels_by_head(clients: Mapping[str, Sequence[Any]]) -> dict[Any, list[Any]]:
    """Return, by a head's name or position, the list of the clients' labels for that head.

    The result is empty unless labels are given by head: as a dict, as a list with an entry for each head, or as a
    DataFrame with several columns of which at least one is not numeric.
    """
    found: dict[Any, list[Any]] = {}
    for client, (x, y, *_) in clients.items():
        count = count_examples(x)
        has_text_columns = is_frame(y) and y.shape[1] > 1 and any(kind.kind not in "fiub" for kind in y.dtypes)
        # A list with as many entries as there are examples is ambiguous. This client then adds nothing, and the list
        # counts as rows unless other clients have labels by head.
        if isinstance(y, list | tuple) and len(y) == count:
            continue
        by_head = y if has_text_columns else (list_head_labels(y, count) or {})
        for head, labels in by_head.items():
            found.setdefault(head, []).append(convert_labels(f"client {client}, head {head}", labels))
    return found


def _find_example_shape(clients: Mapping[str, Sequence[Any]]) -> tuple[int, ...]:
    """Return the shape of the first client's examples. It does not depend on the order of named inputs."""
    client, (x, *_) = next(iter(clients.items()))
    if is_frame(x):
        return (len(x.columns),)
    arrays = x.values() if isinstance(x, Mapping) and x else [x]
    shapes = [convert_to_array(f"client {client}: x", array).shape[1:] for array in arrays]
    if not isinstance(x, Mapping):
        return shapes[0]
    # Named inputs are joined along their last axis, where one that is a single number takes one place.
    width = sum(shape[-1] if shape else 1 for shape in shapes)
    return (*shapes[0][:-1], width)


def _collect_classes(ys: Sequence[Any]) -> list[str]:
    """Return the classes of clients' labels, which are their different texts.

    If all of them are words for yes or no, the spellings with the same meaning become one class.
    """
    texts: list[str] = np.unique(np.concatenate([y.astype(str).ravel() for y in ys])).tolist()
    names = {*one_spelling(texts).values()}
    has_several_spellings = len(names) < len(texts)
    # The spellings are merged only if every class is such an answer.
    if has_several_spellings and len(answers_among(names)) == len(names):
        return in_order(names)
    return texts
