"""Decide whether a call's DataFrames are read like the files of tables, and complete their options.

`opening.py` calls this module for functions such as `edgetrain.simulate`. A DataFrame can mean two things. *Raw rows*
have texts, dates and gaps, and are encoded as the rows of a CSV file are. Otherwise its numbers are the model's inputs
as they are, like those of an array (`arrays.py`).

`Given` has the call's arguments, and its `options` are those that say how data are read and divided. Its `task` is one
of three things: an existing task, a *new* name for which a task is generated from the data (`is_new_task`), or a Keras
model or a function that builds one (`is_model`). A model's `input_kind` says that it takes something else than plain
arrays, such as logs. `name_parts` returns the data by client, or under the name `data` if they are one table. A *pair*
is `(x, y)`, perhaps with weights. A *forecast* is a task that predicts a later value of a series.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from edgetrain.arguments.arrays import ARRAY_OPTIONS, convert_to_pair, is_one_table, is_pair, name_parts
from edgetrain.arguments.data_options import check_frame_options
from edgetrain.arguments.given import LEARNED, Given, refuse
from edgetrain.arguments.tasks import is_model, is_new_task, resolve_task
from edgetrain.common.options import list_texts
from edgetrain.contracts.learners import Standalone
from edgetrain.datasets.from_options import wants_forecast
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.tables.counterparts import find_label_column, is_generated
from edgetrain.datasets.tables.frames import is_frame, is_named, is_series, join_columns
from edgetrain.inputs.declarations import find_declared_kind
from edgetrain.inputs.registry import list_readers
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.inputs.tables.positions import are_positions
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.files.loading import file_of_task
from edgetrain.tasks.partition import CLIENTS


def convert_series(given: Given) -> Given:
    """Return the arguments with a DataFrame in place of each Series of a forecast.

    The DataFrame's only column gets the name of the column that is forecast.
    """
    parts = {"data": given.data} if is_series(given.data) else name_parts(given.data)
    if not parts or not all(map(is_series, parts.values())) or not _is_one_series(given):
        return given
    # The name comes from the option; for a new task or a model from the Series, if all agree; or else from the task.
    if given.options.first_label_column is not None:
        name = given.options.first_label_column
    elif is_new_task(given.task) or is_model(given.task):
        names = {part.name for part in parts.values()}
        name = str(names.pop() or "value") if len(names) == 1 else "value"
    else:
        name = resolve_task(given, None).labels[0]
    frames = {client: part.to_frame(name) for client, part in parts.items()}
    return replace(given, data=frames["data"] if is_series(given.data) else frames)


def list_frames(given: Given) -> Mapping[str, Any] | None:
    """Return the call's DataFrames by name if they are raw rows, and otherwise None.

    They are raw rows for a new task, for a task that reads tables, and if the call has an option that only the reader
    of tables knows. For a table's generated task, each pair `(x, y)` is joined into one DataFrame of raw rows.
    """
    parts = name_parts(given.data)
    # A list of label columns gives a Keras model the names of its labels, which only the reader of arrays supports.
    if not parts or (given.label_columns and is_model(given.task)):
        return None
    if all(map(is_pair, parts.values())) and (label := name_pair_labels(given, [*parts.values()])):
        event = name_pair_events(given)
        return {name: join_columns(name, part, label, event) for name, part in parts.items()}
    if not all(map(is_frame, parts.values())):
        return None
    # `ARRAY_OPTIONS` are the options that work without the reader of tables.
    has_ids = given.options.sources not in (None, NO_SOURCES)
    if is_new_task(given.task) or has_ids or not ARRAY_OPTIONS.issuperset(given.options.given()):
        return parts
    if is_model(given.task) and given.input_kind is None:
        return None
    return parts if reads_tables(resolve_task(given, None)) else None


def reads_tables(task: Task) -> bool:
    """Return whether a task encodes raw rows itself: it has `columns`, or its kind of input reads CSV, as logs do."""
    return bool(columns_of(task)) or find_declared_kind(task) in list_readers("csv")


def name_pair_labels(given: Given, pairs: Sequence[Sequence[Any]]) -> str | None:
    """Return the column name that `y` gets if these `(x, y)` are raw rows, and otherwise None."""
    if is_model(given.task) or given.label_columns:
        return None
    if is_new_task(given.task):
        is_table = all(is_named(x) or getattr(x, "ndim", 2) == 2 for x, *_ in pairs)
        # Other arrays, such as images, get no task. Nor does a file's name, which is probably a misspelt one.
        if given.model is None and (not is_table or str(given.task).endswith(".py")):
            return None
        # `Task.label_column` is the default name.
        return given.options.first_label_column or Task.label_column
    task = resolve_task(given, None)
    if (columns := columns_of(task)) is None:
        return None
    # The columns of `x` must be found in the task: by their position, or by their names.
    file = file_of_task(task)
    takes_rows = isinstance(task.learner, Standalone) or (file is not None and is_generated(file))
    if takes_rows and (are_positions(columns.names) or all(is_named(pair[0]) for pair in pairs)):
        return given.options.first_label_column or find_label_column(task)
    return None


def name_pair_events(given: Given) -> str | None:
    """Return the name of the column of events if the call is for survival, and otherwise None."""
    if given.options.event_column is not None:
        return EventColumn.parse(given.options.event_column).name
    if is_new_task(given.task) or is_model(given.task):
        return None
    return resolve_task(given, None).input_spec.event_column


def resolve_frame_options(given: Given) -> DataOptions:
    """Return the options for DataFrames of raw rows, with their defaults.

    Raises `UsageError` for an option that does not apply to such data, or that conflicts with another argument.
    """
    options = given.options
    check_frame_options(options)
    # For a task that is not a Keras model, `kind=` is another way to give the option `learn`: classes or numbers.
    if given.kind in LEARNED and not is_model(given.task):
        refuse(given, ("learn",), "kind=, which says the same: expected one of them")
        options = replace(options, learn=LEARNED[given.kind])
    if given.test is not None and options.test_share is None:
        # The call has a test set, so none is held out.
        options = replace(options, test_share=0)
    if options.clients is not None:
        return options
    # A single table in which no column names the clients is divided among the default number of artificial ones.
    # Cox's model compares only the rows of the same client, so its table stays whole.
    if is_one_table(given.data) and options.client_column is None and not _is_one_series(given):
        return replace(options, clients=CLIENTS if name_pair_events(given) is None else 1)
    # `alpha` controls that division, so it has no meaning otherwise. `refuse` raises only if it is set.
    refuse(given, ("alpha",), "data that are divided among clients already")
    return options


def _is_one_series(given: Given) -> bool:
    """Return whether the call is for a forecast, whose single table is not divided among artificial clients."""
    if is_new_task(given.task) or (is_model(given.task) and given.input_kind is None):
        return wants_forecast(given.options.ahead, None)
    return wants_forecast(given.options.ahead, resolve_task(given, None))


def complete_model(given: Given, frames: Mapping[str, Any] | None) -> Task:
    """Return the task for a call whose `task` is a `Task` object or a Keras model.

    If the model takes plain rows, the `frames` of raw rows give it the width of its input and the names of its classes.
    """
    if frames is None or not is_model(given.task) or given.input_kind is not None or given.options.no_header:
        return resolve_task(given, None)
    options = given.options
    ignored = [*list_texts(options.ignore_column)]
    if options.sources and options.sources not in (NO_SOURCES, options.client_column, *list_texts(options.keep_column)):
        ignored.append(options.sources)
    clients = {}
    for name, frame in frames.items():
        used = frame.drop(columns=ignored, errors="ignore")  # the reader refuses a name that no column has
        clients[name] = convert_to_pair(f"client {name}", used, given)
    return resolve_task(given, clients)
