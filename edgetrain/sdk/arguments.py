"""Convert the task and the data that a Python program passes to a task and a source of its clients' examples."""

import inspect
import os
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from itertools import count
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.common.options import list_texts
from edgetrain.common.phases import shown
from edgetrain.common.reporter import Reporter
from edgetrain.common.text.answers import answers_among, in_order, one_spelling
from edgetrain.common.text.option_groups import INPUT_OPTIONS
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import SAMPLE_WEIGHT, Kind, TaskOrigin, TaskSpec
from edgetrain.contracts.learners import Linear, Trees
from edgetrain.datasets.arrays.in_memory import ArraySource, WithTestSet
from edgetrain.datasets.from_options import (
    TEST_SHARE,
    TESTED,
    has_public_values,
    open_named_data,
    open_source,
    wants_forecast,
    with_test_clients,
)
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut
from edgetrain.datasets.named_inputs import Inputs, MemorySource, input_names
from edgetrain.datasets.options import DataOptions, Learned, detect_format, list_combinable
from edgetrain.datasets.owners import format_client_id
from edgetrain.datasets.public.source import PublicSource
from edgetrain.datasets.sources import ClientSource
from edgetrain.datasets.tables.frames import (
    convert_labels,
    convert_to_array,
    convert_to_table,
    is_frame,
    is_named,
    join_columns,
    split_frame,
)
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.datasets.tables.with_trees import find_label_column
from edgetrain.errors import TaskNotFound, UsageError
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.declarations import find_declared_kind
from edgetrain.inputs.registry import list_readers
from edgetrain.inputs.tables.positions import are_positions
from edgetrain.sdk.data.client_folders import ClientFolders, client_folders
from edgetrain.sdk.data.partitions import partition
from edgetrain.sdk.session import format_task_argument
from edgetrain.sdk.tasks.growth_advice import TaskData
from edgetrain.sdk.tasks.proposals import check_learned, open_or_generate_task
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.calls import refuse_own_data
from edgetrain.tasks.files.loading import task_of_model
from edgetrain.tasks.partition import CLIENTS, Split
from edgetrain.tasks.registry import check_name_is_free, choose_new_task_file, get_task_lazily

RIGHT_DATA: Final = 'data={"north": (x1, y1), "south": (x2, y2)}'
#: The name of the task of a Keras model in a simulation.
UNNAMED: Final = "model"
#: A `kind` as the option `learn`.
LEARNED: Final[Mapping[Kind | None, Learned]] = {"classification": Learned.CLASSES, "regression": Learned.NUMBERS}


@dataclass(frozen=True, kw_only=True)
class Given:
    """The arguments that describe a task and its data (`edgetrain.simulate`).

    `earlier_columns` returns the columns of a task's previous data, whose order published models expect.
    """

    task: Any
    name: str | None = None
    data: Any = None
    test: Any = None
    test_share: float | None = None
    test_clients: str | float | Sequence[str] | None = None
    clients: int | None = None
    alpha: float | None = None
    labels: Sequence[str] | None = None
    kind: Kind | None = None
    class_weight: Any = None
    learner: Any = None
    input_kind: Any = None
    example: tuple[int, ...] | None = None
    label_column: str | Sequence[str] | None = None
    client_column: str | None = None
    text_column: Sequence[str] | str | None = None
    #: The values of `INPUT_OPTIONS`, such as `window`.
    input_options: Mapping[str, Any] = field(default_factory=dict)
    seed: int = 0
    model: str | None = None
    earlier_columns: Callable[[str], tuple[str, ...]] | None = None
    #: Gets the progress while a task's file is executed.
    note: Callable[[str], None] | None = None


@contextmanager
def open_simulation_inputs(
    given: Given, reporter: Reporter
) -> Iterator[tuple[Task, Split | ClientSource | ClientFolders]]:
    """Do what `task_and_data` does, or yield the clients' folders for a trainer with its own `read`. It raises the same errors."""
    given = replace(given, note=reporter.note)
    parts = list(given.data.values()) if isinstance(given.data, Mapping) else [given.data]
    has_paths = any(isinstance(part, str | os.PathLike) for part in parts)
    if has_paths and not is_model(given.task) and not is_new_task(given.task):
        given = replace(given, task=(task := _task(given, None)))
        if task.reads_own_data:
            others = ("clients", "alpha", "label_column", "client_column", "labels", "kind", "class_weight", "learner")
            _refuse(
                given,
                (*others, "test_clients", "text_column", "input_kind", *INPUT_OPTIONS),
                f"task {task.name}, whose own `read` gets the folder of each client",
            )
            yield task, client_folders(given.data, given.test, given.test_share)
            return
    if (count := _only_clients(given)) is not None and (
        isinstance(given.task, str | os.PathLike) or _is_task(given.task)
    ):
        given = replace(given, task=(task := _task(given, None)))
        if task.counts_own_data:  # it finds its data by its number
            others = (
                "alpha",
                "test_share",
                "label_column",
                "client_column",
                "labels",
                "kind",
                "class_weight",
                "learner",
            )
            _refuse(
                given,
                (*others, "test_clients", "text_column", "input_kind", *INPUT_OPTIONS),
                f"task {task.name}, whose ClientApp loads its own data",
            )
            if not isinstance(count, int) or count < 1:
                raise UsageError(f"clients is {count!r}: expected a whole number from 1")
            with tempfile.TemporaryDirectory(prefix="edgetrain-") as empty:
                yield task, client_folders(dict.fromkeys(map(format_client_id, range(count)), empty), given.test, None)
            return
    with task_and_data(given, reporter) as found:
        yield found


def _only_clients(given: Given) -> int | None:
    """Return the number of clients, if the arguments name no data but that."""
    if isinstance(given.data, DataOptions):
        return given.data.clients if given.data.given() == ["clients"] else None
    return given.clients if given.data is None else None


@contextmanager
def task_and_data(given: Given, reporter: Reporter) -> Iterator[tuple[Task, Split | ClientSource]]:
    """Yield the task and its data. The file of a task that was generated from the data is removed if the block raises.

    Raises:
        UsageError: an argument is invalid; the message shows a right one.
        TaskNotFound, TaskInvalid, DataFileInvalid: the task or the data cannot be read.
    """
    given = replace(given, note=reporter.note)
    if isinstance(given.task, str | os.PathLike) or _is_task(given.task):
        takes_kind = given.kind in LEARNED and given.model == Trees.name and list_frames(given) is not None
        defined = ["name", "labels", "kind", "class_weight", "learner", "input_kind"]
        if takes_kind:
            defined.remove("kind")
        _refuse(given, defined, "a task, which defines it: it is for a Keras model")
    if not isinstance(given.data, str | os.PathLike | DataOptions | None):
        _refuse(given, ("test_share",), "these data: it is for data in files. Give test=(x, y)")
    if given.test_clients is not None or (isinstance(given.data, DataOptions) and given.data.test_clients is not None):
        _refuse(given, ("test",), "test_clients: expected one of them")
    if isinstance(given.task, str | os.PathLike) and _has_pairs(given.data) and not is_new_task(given.task):
        given = replace(given, task=_task(given, None))  # so that its file is executed only once
        check_learned(given.task, DataOptions(learn=LEARNED.get(given.kind)))
    if isinstance(given.data, Split | ClientSource):
        _refuse(
            given,
            ("label_column", "client_column", "text_column", "test_clients", *INPUT_OPTIONS),
            "this source of data",
        )
        task = _task(given, None)
        refuse_own_data(task)
        yield task, _with_test(task, given.data, given)
    elif given.data is None or isinstance(given.data, str | os.PathLike | DataOptions):
        options = resolve_options(given)
        with _open_task(given, options, reporter) as task:
            if given.data is None and is_model(given.task):
                raise UsageError(f"a Keras model needs data: expected {RIGHT_DATA}, or a folder")
            yield task, (data := _with_test(task, options.data(task, given.seed, reporter), given))
        if isinstance(data, ClientSource):
            TaskData(task, options).note_growth(data.notes, reporter.note)
    elif (frames := list_frames(given)) is not None:
        options = replace(
            _table_options(given), test_share=None if given.test is None else 0, test_clients=given.test_clients
        )
        with _open_task(given, options, reporter, frames) as task:
            refuse_own_data(task)
            tables = open_source(open_named_data(options, given.seed, task=task, frames=frames), options, task)
            yield task, _with_test(task, with_test_clients(tables, given.test_clients, given.seed), given)
        TaskData(task, options, frames).note_growth(tables.notes, reporter.note)
    else:
        _refuse(
            given,
            ("text_column", *INPUT_OPTIONS),
            "arrays, a Keras model or a task without `columns`: expected tables, and a new task's name",
        )
        clients = _clients(given)
        task = _task(given, clients)
        refuse_own_data(task)
        inputs = Inputs(task, given.earlier_columns(task.name) if given.earlier_columns else ())
        hold_out = ImportHoldOut(
            TEST_SHARE if given.test is None and given.test_clients is None else 0,
            given.seed,
            TESTED,
            is_apart=has_public_values(task),
        )
        source = MemorySource(inputs, clients, hold_out, are_owners=not _is_pooled(given))
        if _is_pooled(given):
            source.undivided = replace(inputs, remarks=Remarks()).example("data", *_pair("data", given.data, given))
        with TaskData(task, labels=source.list_labels()).explain_refusals():
            yield task, _with_test(task, with_test_clients(source, given.test_clients, given.seed), given, inputs)


@contextmanager
def _open_task(
    given: Given, options: DataOptions, reporter: Reporter, frames: Mapping[str, Any] | None = None
) -> Iterator[Task]:
    """Yield the task for data in files or DataFrames, as `open_or_generate_task` does for a name."""
    if isinstance(given.task, str | os.PathLike):
        with open_or_generate_task(
            format_task_argument(given.task), options, reporter, frames, given.seed, given.model
        ) as task:
            yield task
    else:
        with TaskData(task := _task(given, None), options, frames).explain_refusals():
            yield task


def refuse_unnamed(arguments: Sequence[object], call: str) -> None:
    """Refuse data that were passed as to Keras's `fit`. `call` is the beginning of a right call."""
    if arguments:
        raise UsageError(f"only the first argument has no name: expected {call}, data=(x, y)), or {RIGHT_DATA}")


def _refuse(given: Given, names: Sequence[str], what: str) -> None:
    for name in names:
        if (vars(given) | {**given.input_options}).get(name) is not None:
            raise UsageError(f"{name}= cannot be combined with {what}")


# --- tasks


def task_named(model: Any, spec: TaskSpec) -> Task:
    """Return the task for a name, a file or a Keras model that was trained with this spec."""
    return _task(Given(task=model, labels=spec.labels, kind=spec.kind, example=spec.x.shape), None)


def is_model(task: Any) -> bool:
    """Return whether the argument `task` is a Keras model, or a function that builds one."""
    return callable(task) and not _is_task(task)


def is_new_task(task: Any) -> bool:
    """Return whether the argument `task` is the name of a task that is generated from the data."""
    return isinstance(task, str | os.PathLike) and choose_new_task_file(format_task_argument(task)) is not None


def _is_task(value: Any) -> bool:
    return isinstance(value, Task) or (inspect.isclass(value) and issubclass(value, Task))


def _task(given: Given, clients: Mapping[str, Sequence[Any]] | None) -> Task:
    """Return the task. Examples in memory complete a Keras model: its input's shape, and the names of its classes."""
    model = given.task
    if isinstance(model, str | os.PathLike):
        return get_task_lazily(format_task_argument(model), given.note)
    if _is_task(model):
        return model if isinstance(model, Task) else model()
    if hasattr(model, "state_dict") or hasattr(model, "get_params"):
        raise TaskNotFound(
            f"the task is {type(model).__name__}, which is not a Keras model: expected a file with initial_weights, train and "
            'evaluate (docs/own_trainer.md), as in edgetrain.simulate("trainer.py", data=parts)'
        )
    if isinstance(model, Trees):
        raise TaskNotFound(
            'the task is Trees, which belongs into a task\'s file: edgetrain.simulate("NAME", model="trees", data=(x, y)) writes one'
        )
    if not callable(model):
        raise TaskNotFound(
            f'the task is {type(model).__name__}: expected a name, a task\'s file or a Keras model, as in edgetrain.simulate("digits") or '
            f"edgetrain.simulate(keras_model, {RIGHT_DATA})"
        )
    if not isinstance(given.learner, Linear | None):
        raise UsageError(f"learner is {given.learner!r}: expected edgetrain.Linear() for a Keras model")
    if not isinstance(given.input_kind, InputSettings | None):
        raise UsageError(f"input_kind is {given.input_kind!r}: expected one of edgetrain.inputs, such as Arrays()")
    name, labels, example, origin = given.name or UNNAMED, given.labels, given.example, None
    check_name_is_free(name, "name")
    if clients:
        ys = [convert_labels(f"client {client}", part[1]) for client, part in clients.items()]
        example = _example_shape(*next(iter(clients.items())))
        if labels is None and any(y.dtype.kind in "US" for y in ys):
            labels = _collect_classes(ys)
            origin = TaskOrigin(kind="clients")
        elif labels is None and not isinstance(given.label_column, str | None):
            labels = given.label_column
    with shown(given.note, name, is_continued=True):
        return task_of_model(
            model,
            name,
            example,
            labels=None if labels is None else tuple(labels),
            kind=given.kind,
            class_weight=given.class_weight,
            learner=given.learner,
            input_kind=given.input_kind,
            task_origin=origin,
        )


def _example_shape(client: str, part: Sequence[Any]) -> tuple[int, ...]:
    """Return the shape of a client's examples, which does not depend on the order of their names."""
    x = part[0]
    if is_frame(x):
        return (len(x.columns),)
    arrays = x.values() if isinstance(x, Mapping) and x else [x]
    shapes = [convert_to_array(f"client {client}: x", array).shape[1:] for array in arrays]
    return (
        (*shapes[0][:-1], sum(shape[-1] if shape else 1 for shape in shapes)) if isinstance(x, Mapping) else shapes[0]
    )


def _collect_classes(ys: Sequence[Any]) -> list[str]:
    """Return the classes of clients' labels. If these spell yes and no in several ways, each is one class."""
    texts = np.unique(np.concatenate([y.astype(str).ravel() for y in ys])).tolist()
    names = {*one_spelling(texts).values()}
    return in_order(names) if len(names) < len(texts) and len(answers_among(names)) == len(names) else texts


# --- data


def resolve_options(given: Given) -> DataOptions:
    """Return the options for data in files, or for the task's own."""
    if not isinstance(given.label_column, str | None):
        raise UsageError("label_column is a list: expected one name for data in files; the task names several columns")
    options = given.data if isinstance(given.data, DataOptions) else DataOptions()
    if isinstance(given.data, str | os.PathLike):
        options = DataOptions(files=Path(given.data))
    options = detect_format(options, lambda: None if is_new_task(given.task) else _task(given, None))
    more: dict[str, Any] = {
        "clients": given.clients,
        "alpha": given.alpha,
        "test_share": given.test_share,
        "test_clients": given.test_clients,
        "label_column": given.label_column,
        "client_column": given.client_column,
        "text_column": [*list_texts(given.text_column)] or None,
        **given.input_options,
    }
    options = replace(options, **{name: value for name, value in more.items() if value is not None})
    if given.test is not None and options.public_test is not None:
        raise UsageError("test= cannot be combined with public_test: expected one of them")
    if (
        given.test is not None
        and options.test_share is None
        and options.dataset is None
        and "test_share" in list_combinable(options.source())
    ):
        return replace(options, test_share=0)
    return options


def list_frames(given: Given) -> Mapping[str, Any] | None:
    """Return DataFrames by name if they are raw rows: for a task that reads tables, or for a new one, which is generated.

    For trees, `(x, y)` are raw rows, too.
    """
    data, task = given.data, given.task
    frames = (
        {"data": data}
        if _is_one_table(data)
        else data
        if isinstance(data, Mapping)
        else dict(zip(map(format_client_id, count()), data, strict=False))
        if isinstance(data, list)
        else {}
    )
    if frames and all(map(_is_pair, frames.values())) and (label := _name_pair_labels(given, [*frames.values()])):
        return {str(name): join_columns(str(name), part, label) for name, part in frames.items()}
    if (
        not frames
        or not all(map(is_frame, frames.values()))
        or (is_model(task) and given.input_kind is None)
        or not isinstance(given.label_column, str | None)
    ):
        return None
    return (
        {str(name): frame for name, frame in frames.items()}
        if is_new_task(task) or _reads_tables(_task(given, None))
        else None
    )


def _reads_tables(task: Task) -> bool:
    return bool(columns_of(task)) or find_declared_kind(task) in list_readers("csv")


def _name_pair_labels(given: Given, pairs: Sequence[Sequence[Any]]) -> str | None:
    """Return the name of the column `y`, if these pairs are raw rows for trees."""
    if is_model(given.task) or not isinstance(given.label_column, str | None):
        return None
    if is_new_task(given.task):
        return given.label_column or Task.label_column if given.model == Trees.name else None
    if not isinstance((task := _task(given, None)).learner, Trees) or (columns := columns_of(task)) is None:
        return None
    is_raw = are_positions(columns.names) or all(is_named(pair[0]) for pair in pairs)
    return given.label_column or find_label_column(task) if is_raw else None


def _table_options(given: Given) -> DataOptions:
    """Return the options for DataFrames of raw rows."""
    is_pooled = _is_one_table(given.data) and given.client_column is None
    if not is_pooled:
        _refuse(given, ("clients", "alpha"), "data that are divided among clients already")
    clients = given.clients or (CLIENTS if is_pooled and not _is_one_series(given) else None)
    label = given.label_column if isinstance(given.label_column, str) else None
    return DataOptions(
        clients=clients,
        alpha=given.alpha,
        label_column=label,
        client_column=given.client_column,
        text_column=[*list_texts(given.text_column)] or None,
        learn=LEARNED.get(given.kind),
        **given.input_options,
    )


def _is_one_series(given: Given) -> bool:
    """Return whether a single table is a forecast's, which is not divided among made-up clients."""
    return wants_forecast(given.input_options.get("ahead"), None if is_new_task(given.task) else _task(given, None))


def _clients(given: Given) -> dict[str, tuple[Any, ...]]:
    """Return each client's `(x, y)` or `(x, y, sample_weight)`, with the names that `x` has."""
    parts = {name: _pair(f"client {name}", part, given) for name, part in _parts(given).items()}
    if not parts:
        raise UsageError(f"data is empty: expected {RIGHT_DATA}")
    return parts


def _is_pooled(given: Given) -> bool:
    """Return whether the data have no owners, and are to be divided."""
    return given.client_column is None and (is_frame(given.data) or _is_pair(given.data))


def _parts(given: Given) -> Mapping[str, Any]:
    """Return the data of each client by its name; data without owners are divided."""
    data, owner = given.data, given.client_column
    if _is_pooled(given):
        x, y, *weights = _pair("data", data, given)
        arguments: dict[str, Any] = {
            "clients": CLIENTS if given.clients is None else given.clients,
            "alpha": given.alpha,
            "seed": given.seed,
        }
        parts = partition(x, y, **arguments)
        weighted = [partition(one, y, **arguments) for one in weights]  # the same labels and seed give the same rows
        return {name: (*part, *(one[name][0] for one in weighted)) for name, part in parts.items()}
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
        return {format_client_id(number): part for number, part in enumerate(data)}
    raise UsageError(
        f"data is {type(data).__name__}: expected {RIGHT_DATA}, one (x, y) or DataFrame to divide, or a folder"
    )


def _is_one_table(data: Any) -> bool:
    """Return whether raw rows are one DataFrame or one pair. A list of DataFrames has one for each client."""
    return is_frame(data) or (_is_pair(data) and not (isinstance(data, list) and all(map(is_frame, data))))


def _has_pairs(data: Any) -> bool:
    parts = data.values() if isinstance(data, Mapping) else data if isinstance(data, list) else ()
    return (_is_one_table(data) and not is_frame(data)) or any(map(_is_pair, parts))


def _is_pair(value: Any) -> bool:
    """Return whether the value is `(x, y)` or `(x, y, sample_weight)`, and not the data of several clients."""
    if not isinstance(value, list | tuple) or len(value) not in (2, 3):
        return False
    is_a_client = is_frame(value[1]) and is_frame(value[0]) and list(value[0].columns) == list(value[1].columns)
    return not is_a_client and not isinstance(value[0], tuple) and not hasattr(value[0], "element_spec")


def _pair(where: str, part: Any, given: Given) -> tuple[Any, ...]:
    if is_frame(part):
        owners = [name for name in (given.client_column,) if name in part.columns]
        weights = [name for name in (SAMPLE_WEIGHT,) if name in part.columns]
        return *split_frame(where, part.drop(columns=owners + weights), given.label_column or "label"), *(
            part[name] for name in weights
        )
    if not _is_pair(part):
        raise UsageError(
            f"{where} is {type(part).__name__}: expected (x, y) with arrays, or a DataFrame, as in {RIGHT_DATA}, test=(x, y)"
        )
    return tuple(part)


def _read_test_recording(task: Task, given: Given) -> tuple[Any, Any]:
    """Return the examples and labels that the task's kind of input cuts from the DataFrame `test`."""
    options = resolve_options(replace(given, test=None))
    column = options.client_column if options.client_column in given.test.columns else None
    options = replace(options, clients=None, alpha=None, client_column=column, test_share=0)
    source = open_named_data(options, task=task, frames={"test": given.test}).source(task)
    parts = [*source]
    if not parts:
        raise UsageError(". ".join(["test has no examples: expected at least one", *source.notes]))
    for note in source.notes:
        if given.note is not None:
            given.note(f"test: {note}")
    return np.concatenate([part.x[:] for part in parts]), np.concatenate([part.y for part in parts])


def _with_test(
    task: Task, data: Split | ClientSource, given: Given, inputs: Inputs | None = None
) -> Split | ClientSource:
    """Add the test set, whose names mean the same as those of the clients' data. `inputs` has converted these, if they are in memory."""
    if given.test is None:
        return data
    if isinstance(data, Split | PublicSource) or task.kind == "detection":
        raise UsageError(f"test= cannot be combined with these data of task {task.name}, which have their own test set")
    if isinstance(data, TableSource) and given.earlier_columns:
        data.earlier_columns = given.earlier_columns(task.name)
    if is_frame(given.test) and isinstance(data, TableSource):
        return WithTestSet(
            task, data, data.encode_table(convert_to_table("test", given.test, data.inputs.columns.missing))
        )
    if is_frame(given.test) and _reads_tables(task) and not columns_of(task):
        return WithTestSet(task, data, _read_test_recording(task, given))
    x, y, *weights = _pair("test", given.test, given)
    if weights:
        raise UsageError(f"test has a {SAMPLE_WEIGHT}, but metrics are not weighted: expected test=(x, y)")
    if isinstance(data, TableSource):
        if label := _name_pair_labels(replace(given, task=task), [(x, y)]):
            table = convert_to_table("test", join_columns("test", (x, y), label), data.inputs.columns.missing)
            return WithTestSet(task, data, data.encode_table(table))
        inputs = Inputs(task, columns=data.inputs.columns)
    elif isinstance(data, ArraySource) and data.columns:
        inputs = inputs or Inputs(task, data.columns)
    elif is_frame(x) and not (isinstance(data, ArraySource) or columns_of(task) or input_names(task)):
        raise UsageError(
            "test is a DataFrame, but the data are files: expected test=(x, y) with arrays in the order of their columns"
        )
    return WithTestSet(task, data, (inputs or Inputs(task)).example("test", x, y))
