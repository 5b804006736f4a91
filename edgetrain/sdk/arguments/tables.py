"""Find the DataFrames that are read like the files of tables, and complete their options."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from edgetrain.common.options import list_texts
from edgetrain.contracts.learners import Trees
from edgetrain.datasets.from_options import wants_forecast
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.tables.frames import is_frame, is_named, is_series, join_columns
from edgetrain.datasets.tables.with_trees import find_label_column
from edgetrain.inputs.declarations import find_declared_kind
from edgetrain.inputs.registry import list_readers
from edgetrain.inputs.tables.positions import are_positions
from edgetrain.sdk.arguments.arrays import ARRAY_OPTIONS, convert_to_pair, is_one_table, is_pair, name_parts
from edgetrain.sdk.arguments.data_options import check_frame_options
from edgetrain.sdk.arguments.given import LEARNED, Given, refuse
from edgetrain.sdk.arguments.tasks import is_model, is_new_task, resolve_task
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.partition import CLIENTS


def convert_series(given: Given) -> Given:
    """Return the arguments with a DataFrame in place of each Series of a forecast.

    The DataFrame's only column gets the name of the column that is forecast.
    """
    parts = {"data": given.data} if is_series(given.data) else name_parts(given.data)
    if not parts or not all(map(is_series, parts.values())) or not _is_one_series(given):
        return given
    # The name comes from the option; for a new task or a model from the Series, if all agree; or else from the task.
    if given.options.label_column is not None:
        name = given.options.label_column
    elif is_new_task(given.task) or is_model(given.task):
        names = {part.name for part in parts.values()}
        name = str(names.pop() or "value") if len(names) == 1 else "value"
    else:
        name = resolve_task(given, None).labels[0]
    frames = {client: part.to_frame(name) for client, part in parts.items()}
    return replace(given, data=frames["data"] if is_series(given.data) else frames)


def list_frames(given: Given) -> Mapping[str, Any] | None:
    """Return the call's DataFrames by name if they are raw rows, and None if their numbers are inputs as they are.

    Raw rows are encoded like those of a file. That is so for a new task, for a task that reads tables, and if an option
    of tables is given. For trees, `(x, y)` are raw rows, too.
    """
    parts = name_parts(given.data)
    if not parts or given.label_columns:
        return None
    if all(map(is_pair, parts.values())) and (label := name_pair_labels(given, [*parts.values()])):
        return {name: join_columns(name, part, label) for name, part in parts.items()}
    if not all(map(is_frame, parts.values())):
        return None
    if is_new_task(given.task) or not ARRAY_OPTIONS.issuperset(given.options.given()):
        return parts
    if is_model(given.task) and given.input_kind is None:
        return None
    return parts if reads_tables(resolve_task(given, None)) else None


def reads_tables(task: Task) -> bool:
    """Return whether a task encodes raw rows or logs itself."""
    return bool(columns_of(task)) or find_declared_kind(task) in list_readers("csv")


def name_pair_labels(given: Given, pairs: Sequence[Sequence[Any]]) -> str | None:
    """Return the column name that `y` gets if these `(x, y)` are raw rows for trees, and otherwise None."""
    if is_model(given.task) or given.label_columns:
        return None
    if is_new_task(given.task):
        if given.model != Trees.name:
            return None
        return given.options.label_column or Task.label_column
    task = resolve_task(given, None)
    columns = columns_of(task) if isinstance(task.learner, Trees) else None
    if columns is None:
        return None
    # The columns of `x` must be found in the task: by their position, or by their names.
    if are_positions(columns.names) or all(is_named(pair[0]) for pair in pairs):
        return given.options.label_column or find_label_column(task)
    return None


def resolve_frame_options(given: Given) -> DataOptions:
    """Return the options for DataFrames of raw rows, with their defaults.

    Raises `UsageError` for one that does not fit.
    """
    options = given.options
    check_frame_options(options)
    if given.kind in LEARNED and not is_model(given.task):
        refuse(given, ("learn",), "kind=, which says the same: expected one of them")
        options = replace(options, learn=LEARNED[given.kind])
    if given.test is not None and options.test_share is None:
        # The call has a test set, so none is held out.
        options = replace(options, test_share=0)
    if options.clients is not None:
        return options
    # A single table without owners is divided among the default number of made-up clients.
    if is_one_table(given.data) and options.client_column is None and not _is_one_series(given):
        return replace(options, clients=CLIENTS)
    refuse(given, ("alpha",), "data that are divided among clients already")
    return options


def _is_one_series(given: Given) -> bool:
    """Return whether a single table is a forecast's, which is not divided among made-up clients."""
    if is_new_task(given.task) or (is_model(given.task) and given.input_kind is None):
        return wants_forecast(given.options.ahead, None)
    return wants_forecast(given.options.ahead, resolve_task(given, None))


def complete_model(given: Given, frames: Mapping[str, Any] | None) -> Task:
    """Return the task of a `Task` or a Keras model.

    A model of plain rows gets its width and its classes from DataFrames.
    """
    if frames is None or not is_model(given.task) or given.input_kind is not None or given.options.no_header:
        return resolve_task(given, None)
    ignored = [*list_texts(given.options.ignore_column)]
    clients = {}
    for name, frame in frames.items():
        used = frame.drop(columns=ignored, errors="ignore")  # the reader refuses a name that no column has
        clients[name] = convert_to_pair(f"client {name}", used, given)
    return resolve_task(given, clients)
