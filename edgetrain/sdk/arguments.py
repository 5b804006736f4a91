"""Convert the task and the data that a Python program passes to a task and a source of its clients' examples."""

import inspect
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.contracts import TaskSpec
from edgetrain.datasets.arrays import Arrays, ArraySource, WithTestSet
from edgetrain.datasets.frames import arrays_of, is_frame, split_frame
from edgetrain.datasets.sources import ClientSource
from edgetrain.datasets.train_test_split import HoldOut
from edgetrain.errors import TaskNotFound, UsageError
from edgetrain.sdk.data import Split, client_id
from edgetrain.sdk.data_options import BELONGING, DataOptions
from edgetrain.sdk.data_sources import TEST_SHARE, TESTED, options_for_folder
from edgetrain.sdk.own_data import CLIENTS
from edgetrain.sdk.proposals import task_for
from edgetrain.sdk.public.partitions import partition
from edgetrain.sdk.reporter import Reporter
from edgetrain.sdk.session import typed_task
from edgetrain.tasks.base import Task
from edgetrain.tasks.model_file import CLIENT
from edgetrain.tasks.own import task_of_model
from edgetrain.tasks.registry import check_free, get_task

RIGHT_DATA: Final = 'data={"north": (x1, y1), "south": (x2, y2)}'
#: The name of the task of a Keras model in a simulation.
UNNAMED: Final = "model"


@dataclass(frozen=True, kw_only=True)
class Given:
    """The arguments that describe a task and its data (`edgetrain.simulate`).

    `earlier_columns` returns the columns of a task's previous data, whose order published models expect.
    """

    task: Any
    name: str | None = None
    data: Any = None
    test: Any = None
    clients: int | None = None
    alpha: float | None = None
    labels: Sequence[str] | None = None
    label_column: str | Sequence[str] | None = None
    client_column: str | None = None
    seed: int = 0
    earlier_columns: Callable[[str], tuple[str, ...]] | None = None


@contextmanager
def task_and_data(given: Given, reporter: Reporter) -> Iterator[tuple[Task, Split | ClientSource]]:
    """Yield the task and its data. The file of a task that was generated from the data is removed if the block raises.

    Raises:
        UsageError: an argument is invalid; the message shows a right one.
        TaskNotFound, TaskInvalid, DataFileInvalid: the task or the data cannot be read.
    """
    if isinstance(given.task, str | os.PathLike) or _is_task(given.task):
        _refuse(given, ("name", "labels"), "a task, which defines it: it is for a Keras model")
    elif getattr(given.task, "compiled", False):
        reporter.note(
            f"Of `compile`, only the loss is used. Clients train {CLIENT.epochs} epochs with Adam at {CLIENT.learning_rate}, unless the "
            "run sets epochs=, optimizer= or learning_rate=."
        )
    if isinstance(given.data, Split | ClientSource):
        _refuse(given, ("label_column", "client_column"), "this source of data")
        task = _task(given, None)
        yield task, _with_test(task, given.data, given)
    elif given.data is None or isinstance(given.data, str | os.PathLike | DataOptions):
        options = _options(given)
        if isinstance(given.task, str | os.PathLike):
            with task_for(typed_task(given.task), options, reporter) as task:
                yield task, _with_test(task, options.data(task, given.seed, reporter), given)
        else:
            if given.data is None and not _is_task(given.task):
                _task(given, None)  # an invalid task is reported first
                raise UsageError(f"a Keras model needs data: expected {RIGHT_DATA}, or a folder")
            task = _task(given, None)
            yield task, _with_test(task, options.data(task, given.seed, reporter), given)
    else:
        clients, columns = _clients(given)
        task = _task(given, clients)
        earlier = given.earlier_columns(task.name) if columns and given.earlier_columns else ()
        if earlier != columns and set(earlier) == set(columns):
            order, columns = [columns.index(name) for name in earlier], earlier
            clients = {name: (x[:, order], y) for name, (x, y) in clients.items()}
        hold_out = HoldOut(TEST_SHARE if given.test is None else 0, given.seed, TESTED)
        yield task, _with_test(task, ArraySource(task, clients, hold_out, columns), given)


def refuse_unnamed(arguments: Sequence[object], call: str) -> None:
    """Refuse data that were passed as to Keras's `fit`. `call` is the beginning of a right call."""
    if arguments:
        raise UsageError(f"only the first argument has no name: expected {call}, data=(x, y)), or {RIGHT_DATA}")


def _refuse(given: Given, names: Sequence[str], what: str) -> None:
    for name in names:
        if getattr(given, name) is not None:
            raise UsageError(f"{name}= cannot be combined with {what}")


# --- tasks


def task_named(model: Any, spec: TaskSpec) -> Task:
    """Return the task for a name, a file or a Keras model that was trained with this spec."""
    return _task(Given(task=model, labels=spec.labels), None)


def is_model(task: Any) -> bool:
    """Return whether the argument `task` is a Keras model, or a function that builds one."""
    return callable(task) and not _is_task(task)


def _is_task(value: Any) -> bool:
    return isinstance(value, Task) or (inspect.isclass(value) and issubclass(value, Task))


def _task(given: Given, clients: Mapping[str, Arrays] | None) -> Task:
    """Return the task. Examples in memory complete a Keras model: its input's shape, and the names of its classes."""
    model = given.task
    if isinstance(model, str | os.PathLike):
        return get_task(typed_task(model))
    if _is_task(model):
        return model if isinstance(model, Task) else model()
    if not callable(model) or hasattr(model, "state_dict"):
        raise TaskNotFound(
            f'the task is {type(model).__name__}: expected a name, a task\'s file or a Keras model, as in edgetrain.simulate("digits") or '
            f"edgetrain.simulate(keras_model, {RIGHT_DATA})"
        )
    name, labels = given.name or UNNAMED, given.labels
    check_free(name, "name")
    if clients:
        xs, ys = zip(*clients.values(), strict=True)
        if type(model).__name__ == "Sequential" and not model.built:
            model.build((None, *xs[0].shape[1:]))
        if labels is None and ys[0].dtype.kind in "US":
            labels = np.unique(np.concatenate([y.astype(str).ravel() for y in ys])).tolist()
        elif labels is None and not isinstance(given.label_column, str | None):
            labels = given.label_column
    return task_of_model(model, name, labels)


# --- data


def _options(given: Given) -> DataOptions:
    """Return the options for data in files, or for the task's own."""
    _refuse(given, ("client_column",), "data in files, which have one file or folder for each client")
    if not isinstance(given.label_column, str | None):
        raise UsageError("label_column is a list: expected one name for data in files; the task names several columns")
    options = given.data if isinstance(given.data, DataOptions) else DataOptions()
    if isinstance(given.data, str | os.PathLike):
        options = options_for_folder(Path(given.data))
    more: dict[str, Any] = {"clients": given.clients, "alpha": given.alpha, "label_column": given.label_column}
    options = replace(options, **{name: value for name, value in more.items() if value is not None})
    if (
        given.test is not None
        and options.test_share is None
        and "test_share" in BELONGING.get(options.source() or "", ())
    ):
        return replace(options, test_share=0)
    return options


def _clients(given: Given) -> tuple[dict[str, Arrays], tuple[str, ...]]:
    """Return each client's arrays, and the names of their columns if they came from tables."""
    parts = {name: _pair(f"client {name}", part, given) for name, part in _parts(given).items()}
    if not parts:
        raise UsageError(f"data is empty: expected {RIGHT_DATA}")
    first = next(iter(parts.values()))[0]
    columns = tuple(map(str, first.columns)) if is_frame(first) else ()
    return {name: arrays_of(f"client {name}", x, y, columns) for name, (x, y) in parts.items()}, columns


def _parts(given: Given) -> Mapping[str, Any]:
    """Return the data of each client by its name; data without owners are divided."""
    data, owner = given.data, given.client_column
    if owner is None and (is_frame(data) or _is_pair(data)):
        x, y = _pair("data", data, given)
        return partition(x, y, CLIENTS if given.clients is None else given.clients, alpha=given.alpha, seed=given.seed)
    _refuse(given, ("clients", "alpha"), "data that are divided among clients already")
    if owner is not None:
        if not is_frame(data) or owner not in data.columns or data[owner].isna().any():
            raise UsageError(
                f"client_column is {owner!r}: expected a column of the DataFrame `data` with a client in every row"
            )
        return {str(name): rows for name, rows in data.groupby(owner, observed=True)}
    if isinstance(data, Mapping):
        if len(set(map(str, data))) < len(data):
            raise UsageError(f"two clients have the same name as text: expected different names, as in {RIGHT_DATA}")
        return {str(name): part for name, part in data.items()}
    if isinstance(data, list | tuple):
        return {client_id(number): part for number, part in enumerate(data)}
    raise UsageError(
        f"data is {type(data).__name__}: expected {RIGHT_DATA}, one (x, y) or DataFrame to divide, or a folder"
    )


def _is_pair(value: Any) -> bool:
    """Return whether the value is `(x, y)`, and not the data of two clients."""
    if not isinstance(value, list | tuple) or len(value) != len(("x", "y")):
        return False
    is_a_client = is_frame(value[1]) and is_frame(value[0]) and list(value[0].columns) == list(value[1].columns)
    return not is_a_client and not isinstance(value[0], tuple) and not hasattr(value[0], "element_spec")


def _pair(where: str, part: Any, given: Given) -> tuple[Any, Any]:
    if is_frame(part):
        owners = [name for name in (given.client_column,) if name in part.columns]
        return split_frame(where, part.drop(columns=owners), given.label_column or "label")
    if not _is_pair(part):
        raise UsageError(
            f"{where} is {type(part).__name__}: expected (x, y) with arrays, or a DataFrame, as in {RIGHT_DATA}, test=(x, y)"
        )
    return part[0], part[1]


def _with_test(task: Task, data: Split | ClientSource, given: Given) -> Split | ClientSource:
    if given.test is None:
        return data
    if isinstance(data, Split) or task.kind == "detection":
        raise UsageError(f"test= cannot be combined with these data of task {task.name}, which have their own test set")
    x, y = _pair("test", given.test, given)
    if is_frame(x) and not isinstance(data, ArraySource):
        raise UsageError(
            "test is a DataFrame, but the data are files: expected test=(x, y) with arrays in the order of their columns"
        )
    return WithTestSet(task, data, arrays_of("test", x, y, data.columns))
