"""Add the argument `test` of a call such as `edgetrain.simulate` to a source of data.

A `ClientSource` yields each client's examples: a `TableSource` from tables, an `ArraySource` from arrays in memory, and
a `PublicSource` from a public data set. A `Split` says how a task's own data are divided among clients. `Inputs`
converts data in memory to a task's examples, and remembers the order of their columns. `test` is a DataFrame with the
labels in it, or `(x, y)`, or `(x, y, sample_weight)`.
"""

from dataclasses import replace
from typing import Any

import numpy as np

from edgetrain.arguments.arrays import convert_to_pair
from edgetrain.arguments.given import Given
from edgetrain.arguments.tables import name_pair_events, name_pair_labels, reads_tables
from edgetrain.datasets.arrays.in_memory import ArraySource, WithTestSet
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.named_inputs import Inputs, input_names
from edgetrain.datasets.public.source import PublicSource
from edgetrain.datasets.sources import ClientSource
from edgetrain.datasets.tables.frames import is_frame, join_columns
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.errors import UsageError
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.partition import Split


def add_test_set(
    task: Task, data: Split | ClientSource, given: Given, inputs: Inputs | None = None
) -> Split | ClientSource:
    """Return the data with the call's argument `test` as their test set, or unchanged if it has none.

    The test set is encoded like the clients' data, so that the names of its columns and classes mean the same.

    Args:
        task: The task.
        data: The clients' data.
        given: The call's arguments.
        inputs: What has converted the clients' data, if these are in memory.
    """
    if given.test is None:
        return data
    if isinstance(data, Split | PublicSource) or task.kind == "detection":
        raise UsageError(f"test= cannot be combined with these data of task {task.name}, which have their own test set")
    # Encoding the test set fixes the order of the columns, so that of the task's previous data has to be known now.
    if isinstance(data, TableSource) and given.earlier_columns:
        data.earlier_columns = given.earlier_columns(task.name)
    if is_frame(given.test) and isinstance(data, TableSource):
        return data.add_test_table(data.read_frame("test", given.test))
    if is_frame(given.test) and reads_tables(task) and not columns_of(task):
        # The task reads tables but has no columns, so the DataFrame is a log.
        return WithTestSet(task, data, _read_test_recording(task, given), given.options.sources)
    x, y, *weights = convert_to_pair("test", given.test, given)
    if isinstance(data, TableSource):
        # For trees, `x` may have raw rows. `label` is then a column name for `y`, and the pair is read as one table.
        # Any other pair is converted by `Inputs`, with the columns of the clients' tables.
        if label := name_pair_labels(replace(given, task=task), [(x, y)]):
            event = name_pair_events(replace(given, task=task))
            table = data.read_frame("test", join_columns("test", (x, y, *weights), label, event))
            return data.add_test_table(table)
        inputs = Inputs(task, columns=data.inputs.columns)
    elif isinstance(data, ArraySource) and data.columns:
        inputs = inputs or Inputs(task, data.columns)
    # Neither the data nor the task have names for their inputs, so the DataFrame's columns cannot be matched.
    elif is_frame(x) and not (isinstance(data, ArraySource) or columns_of(task) or input_names(task)):
        raise UsageError(
            "test is a DataFrame, but the data are files: "
            "expected test=(x, y) with arrays in the order of their columns"
        )
    return WithTestSet(task, data, (inputs or Inputs(task)).example("test", x, y, *weights), given.options.sources)


def _read_test_recording(task: Task, given: Given) -> tuple[Any, Any]:
    """Return the examples and labels that the task's kind of input cuts from the DataFrame `test`.

    The DataFrame is a log of readings in time. It is imported like the clients' data, but is not divided among made-up
    clients (`clients`, `alpha`), and nothing is held out. If it has the clients' column, no window spans two clients.
    """
    options = given.options
    column = options.client_column if options.client_column in given.test.columns else None
    options = replace(options, clients=None, alpha=None, client_column=column, test_share=0)
    source = open_named_data(options, task=task, frames={"test": given.test}).source(task)
    parts = [*source]
    if not parts:
        raise UsageError(". ".join(["test has no examples: expected at least one", *source.notes]))
    for note in source.notes:
        if given.note is not None:
            given.note(f"test: {note}")
    # A part's inputs may be read on demand, and `[:]` makes them an array.
    return np.concatenate([part.x[:] for part in parts]), np.concatenate([part.y for part in parts])
