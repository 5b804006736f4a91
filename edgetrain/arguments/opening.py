"""Open the task and the data that a call's arguments describe.

`edgetrain.simulate` calls `open_simulation_inputs`, and `Deployment.import_data` calls `task_and_data`. `Given` holds
their arguments. Its `task` may be a task's name or file, a `Task`, or a Keras model, and `resolve_task` turns any of
these into a `Task`. A *new* task is a name that does not exist yet, for which a task is generated from the data.

The data are files, which `given.options` name, or they are in `given.data`, as DataFrames or as arrays. They are opened
as a `ClientSource`, which yields each client's examples. A task that brings its own data may give a `Split` instead,
which only says how to divide these among clients.

`refuse` raises `UsageError` if one of the named arguments is set, and `refuse_other_options` if any other data option
is. Their `what` ends the message: it is what the argument cannot be combined with.
"""

import os
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from typing import Any, Final

from edgetrain.arguments.arrays import (
    ARRAY_OPTIONS,
    has_pairs,
    is_pooled,
    list_clients,
    list_positions,
)
from edgetrain.arguments.given import LEARNED, RIGHT_DATA, Given, refuse, refuse_other_options
from edgetrain.arguments.tables import complete_model, convert_series, list_frames, resolve_frame_options
from edgetrain.arguments.tasks import is_model, is_new_task, is_task, resolve_task
from edgetrain.arguments.test_sets import add_test_set
from edgetrain.cloud.session import format_task_argument
from edgetrain.common.reporter import Reporter
from edgetrain.datasets.formats import list_combinable, list_named_sources
from edgetrain.datasets.from_options import (
    TESTED,
    choose_hold_out,
    choose_source,
    with_test_clients,
)
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.named_inputs import Inputs, MemorySource
from edgetrain.datasets.options import DataOptions, detect_format
from edgetrain.datasets.owners import format_client_id
from edgetrain.datasets.sources import ClientSource
from edgetrain.errors import UsageError
from edgetrain.importing.client_folders import ClientFolders, client_folders
from edgetrain.importing.tasks.growth_advice import TaskData
from edgetrain.importing.tasks.proposals import open_existing_task, open_or_generate_task
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import refuse_own_data
from edgetrain.tasks.partition import Split

#: The arguments that turn a Keras model into a task. An existing task defines all this itself, and so refuses them.
KERAS_ARGUMENTS: Final = (
    "name",
    "labels",
    "kind",
    "class_weight",
    "thresholds",
    "learner",
    "input_kind",
    "program_batch",
)


@contextmanager
def open_simulation_inputs(
    given: Given, reporter: Reporter
) -> Iterator[tuple[Task, Split | ClientSource | ClientFolders]]:
    """Yield a simulation's task and data, as `task_and_data` does and with the same errors.

    A simulation also takes a task whose own training code, its *trainer*, reads its data itself. The data are then
    only the folder of each client.
    """
    given, options = replace(given, note=reporter.note), given.options
    # Two kinds of trainer come first: one whose `read` gets folders, and a Flower app, which gets only a number of
    # clients. Only the task shows whether it is one of them, so it is loaded if the arguments could be for one.
    parts = given.data.values() if isinstance(given.data, Mapping) else [options.files]
    has_paths = any(isinstance(part, str | os.PathLike) for part in parts)
    if has_paths and not is_model(given.task) and not is_new_task(given.task):
        task = resolve_task(given, None)
        given = replace(given, task=task)  # so that its file is executed only once
        if task.reads_own_data:
            what = f"task {task.name}, whose own `read` gets the folder of each client"
            refuse(given, KERAS_ARGUMENTS, what)
            refuse_other_options(given, ("files", "test_share"), what)
            yield task, client_folders(given.data or options.files, given.test, options.test_share)
            return
    # The second kind is possible if the call has `clients`, but no data.
    has_data = given.data is not None or "files" in options.given() or list_named_sources(options)
    if (count := options.clients) is not None and not has_data and not is_model(given.task):
        task = resolve_task(given, None)
        given = replace(given, task=task)
        if task.counts_own_data:  # a Flower client finds its data by its number, so its folder stays empty
            what = f"task {task.name}, whose ClientApp loads its own data"
            refuse(given, KERAS_ARGUMENTS, what)
            refuse_other_options(given, ("clients",), what)
            if not isinstance(count, int) or count < 1:
                raise UsageError(f"clients is {count!r}: expected a whole number from 1")
            with tempfile.TemporaryDirectory(prefix="edgetrain-") as empty:
                folders = {format_client_id(number): empty for number in range(count)}
                yield task, client_folders(folders, given.test, None)
            return
    with task_and_data(given, reporter) as found:
        yield found


@contextmanager
def task_and_data(given: Given, reporter: Reporter) -> Iterator[tuple[Task, Split | ClientSource]]:
    """Yield the task and its data. The file of a task that was generated from the data is removed if the block raises.

    Raises:
        UsageError: an argument is invalid; the message shows a right one.
        TaskNotFound, TaskInvalid, DataFileInvalid: the task or the data cannot be read.
    """
    given = convert_series(replace(given, note=reporter.note))
    if isinstance(given.task, str | os.PathLike) or is_task(given.task):
        # `defined` are the arguments that the task defines, and that the call may therefore not have.
        defined = [*KERAS_ARGUMENTS]
        if given.kind in LEARNED and list_frames(given) is not None:
            defined.remove("kind")  # for the rows of a table, it stands for the option `learn`
        refuse(given, defined, "a task, which defines it: it is for a Keras model")
    # The task decides whether `(x, y)` are *raw rows*, which are encoded like those of a table's file, or inputs as
    # they are. `list_frames` would load the task for that question, so it is loaded here and kept.
    if isinstance(given.task, str | os.PathLike) and has_pairs(given.data) and not is_new_task(given.task):
        given = replace(given, task=resolve_task(given, None))  # so that its file is executed only once
    # The caller has opened the data already.
    if isinstance(given.data, Split | ClientSource):
        refuse_other_options(given, (), "this source of data")
        task = resolve_task(given, None)
        refuse_own_data(task)
        yield task, add_test_set(task, given.data, given)
        return
    if given.data is None:
        opening = _open_files(given, reporter)
    elif (frames := list_frames(given)) is not None:
        opening = _open_frames(given, frames, reporter)
    else:
        opening = _open_arrays(given)
    with opening as found:
        yield found


def resolve_file_options(given: Given) -> DataOptions:
    """Return the data options for files, or for the task's own data, with the files' format detected.

    If the call has its own test set, no share is held out, unless the call asks for one.
    """
    options = detect_format(given.options, lambda: None if is_new_task(given.task) else resolve_task(given, None))
    if given.test is None or options.test_share is not None or options.dataset is not None:
        return options
    if "test_share" in list_combinable(options.source()):
        return replace(options, test_share=0)  # the call has a test set, so none is held out
    return options


@contextmanager
def _open_files(given: Given, reporter: Reporter) -> Iterator[tuple[Task, Split | ClientSource]]:
    """Yield the task and its data from files, or the task's own data if the call names none."""
    options = resolve_file_options(given)
    with _open_task(given, options, reporter) as task:
        if is_model(given.task) and options.source() is None:
            raise UsageError(f"a Keras model needs data: expected {RIGHT_DATA}, or a folder")
        data = add_test_set(task, options.data(task, given.seed, reporter), given)
        yield task, data
    # Only after the caller has read the data do their notes show whether they have new classes or columns.
    if isinstance(data, ClientSource):
        TaskData(task, options).note_growth(data.notes, reporter.note)


@contextmanager
def _open_frames(
    given: Given, frames: Mapping[str, Any], reporter: Reporter
) -> Iterator[tuple[Task, Split | ClientSource]]:
    """Yield the task and its data from `frames`: DataFrames by name, which are read like tables' files."""
    options = resolve_frame_options(given)
    with _open_task(given, options, reporter, frames) as task:
        refuse_own_data(task)
        tables = choose_source(options, task, given.seed, reporter, frames)
        yield task, add_test_set(task, with_test_clients(tables, options.test_clients, given.seed), given)
    TaskData(task, options, frames).note_growth(tables.notes, reporter.note)


@contextmanager
def _open_arrays(given: Given) -> Iterator[tuple[Task, Split | ClientSource]]:
    """Yield the task and its data from memory, whose numbers are the inputs as they are."""
    what = "arrays or several label columns: expected files, or DataFrames with one label column"
    refuse_other_options(given, {*ARRAY_OPTIONS, "test_last"}, what)
    options = given.options
    if options.sources not in (None, NO_SOURCES):
        raise UsageError(f"sources is {options.sources!r}, which cannot be used with {what}, or sources={NO_SOURCES!r}")
    clients = list_clients(given)
    if given.test is not None and options.test_share is None:
        options = replace(options, test_share=0)
    task = resolve_task(given, clients)
    refuse_own_data(task)
    # `Inputs` converts the arrays into examples. It keeps the columns in the order of the task's earlier data, which
    # published models expect.
    inputs = Inputs(task, given.earlier_columns(task.name) if given.earlier_columns else ())
    hold_out = choose_hold_out(options, given.seed, task)
    # `together` is the wanted number of test examples of all clients. Without a share it has no effect, but it is part
    # of a data set's id, so it keeps the value that the ids of earlier data sets have.
    if not hold_out.share:
        hold_out = replace(hold_out, together=TESTED)
    # *Pooled* data were given as a whole, and their clients are made up. Otherwise, each client is a real owner.
    source = MemorySource(inputs, clients, hold_out, are_owners=not is_pooled(given))
    if is_pooled(given):
        source.positions = list_positions(given)
    # If the data are refused, this adds to the error what is new in them, such as further classes.
    with TaskData(task, labels=source.list_labels()).explain_refusals():
        yield task, add_test_set(task, with_test_clients(source, options.test_clients, given.seed), given, inputs)


def _open_task(
    given: Given, options: DataOptions, reporter: Reporter, frames: Mapping[str, Any] | None = None
) -> AbstractContextManager[Task]:
    """Open the task for data in files or DataFrames. It is generated if its name is new."""
    if isinstance(given.task, str | os.PathLike):
        name = format_task_argument(given.task)
        return open_or_generate_task(name, options, reporter, frames, given.seed, given.model, given.network_reason)
    return open_existing_task(complete_model(given, frames), options, reporter, frames)
