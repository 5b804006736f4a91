"""`edgetrain.update_task`: add new classes, categories and columns to a generated task's file (ADR 65).

What the task lacks is collected in a `Growth`: from the data, and from options such as `--classes`. The file's text is
then edited in place, so that the user's own changes stay. The edited text is executed and checked before it replaces
the file.

A task *from public values* was written without looking at private data, so it takes only values that the user names.

`edgetrain tasks update` calls the same function. A *generated* task is a file that Edgetrain has written from data. A
`Growth` has the new `classes` with their numbers of examples, the new `categories` by column, the new `columns`, and
the task's columns that are `gone` from the data. Its `left_out` and `unclear` are new columns that do not become
inputs, and `incomplete` are those that only some tables have. `describe_growth` lists these in words, and is empty if
nothing has changed. `TaskData` is a task with its data, and `TaskFile` edits the text of its file.
"""

import os
import shlex
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import replace
from difflib import unified_diff
from pathlib import Path
from typing import Any, Final, Unpack

from edgetrain import limits
from edgetrain.arguments.calls import word_for_python
from edgetrain.arguments.data_options import check_frame_options
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.keywords import UpdateOptions
from edgetrain.arguments.opening import resolve_file_options
from edgetrain.arguments.tables import list_frames
from edgetrain.cloud.session import format_task_argument
from edgetrain.common.locks import locked
from edgetrain.common.options import flag, list_texts
from edgetrain.common.random_state import random_state_kept
from edgetrain.common.reporter import Reporter, choose_reporter
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.common.whole_files import explain_write_errors, save_file
from edgetrain.contracts.columns import WITH_RARE
from edgetrain.datasets.formats import find_format
from edgetrain.datasets.from_options import has_public_values
from edgetrain.datasets.growth import Growth
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.public_values import list_text_columns, parse_classes, parse_public_values
from edgetrain.datasets.tables.public_columns import list_public_columns
from edgetrain.datasets.task_editing import TaskFile, count_outputs
from edgetrain.documents.general import TaskUpdateDocument
from edgetrain.errors import DataFileInvalid, TaskInvalid, UsageError
from edgetrain.importing.tasks.growth_advice import TaskData, describe_edits, describe_growth
from edgetrain.importing.tasks.proposals import check_learned
from edgetrain.inputs.tables.columns import Category, Column, Text
from edgetrain.inputs.tables.survey import REMEMBERED, explain_left_out
from edgetrain.tasks.base import Task, advise_generating, columns_of
from edgetrain.tasks.files.loading import task_of_file
from edgetrain.tasks.registry import load_task

#: An edited task is tried under a name that begins like this.
TRIAL_PREFIX: Final = "edgetrain-trial-"


@word_for_python()
def update_task(
    task: str | os.PathLike[str],
    *,
    data: Any = None,
    label_column: Sequence[str] | str | None = None,
    client_column: str | None = None,
    ignore_column: Sequence[str] | str | None = None,
    text_column: Sequence[str] | str | None = None,
    classes: Sequence[str] | None = None,
    dry_run: bool = False,
    progress: bool | Reporter = True,
    **data_options: Unpack[UpdateOptions],
) -> TaskUpdateDocument:
    """Add the data's new classes, categories and columns to a generated task's file, and keep your edits.

    Columns that no table has are removed. A task from public values takes only values that you name.

    Args:
        task: The task's name or file.
        data: A folder, a table, `DataOptions` or DataFrames, as for an import.
        label_column: The column with the labels, if it is not the task's.
        client_column: The column with each row's client.
        ignore_column: Columns to leave out, now and in later updates.
        text_column: Columns of free text to add.
        classes: The classes to add, instead of those that the data have.
        dry_run: Return the changes without writing them.
        progress: Whether to show notes.
        **data_options: Other options of `DataOptions`, such as `missing` and `categories`.

    Raises:
        UsageError: the data cannot be read, or the task was not generated; the message then has the lines to change.
        TaskInvalid: the file's edits prevent the update. It is unchanged.

    Examples:
        >>> print(edgetrain.update_task("soil", data="stations").diff)  # doctest: +SKIP
    """
    note = choose_reporter(progress).note
    # Loading and building a task's model may seed the global random generators, which belong to the caller.
    with random_state_kept():
        loaded = load_task(format_task_argument(task), note)
        # `data` may be files or DataFrames. Paths end up in `options`, and DataFrames in `frames`.
        given = gather_arguments(
            task=loaded,
            data=data,
            label_column=label_column,
            client_column=client_column,
            text_column=text_column,
            **data_options,
        )
        frames = list_frames(given)
        options = resolve_file_options(given)
        if frames is not None:
            check_frame_options(options)
        elif given.data is not None:
            raise UsageError("data are neither files nor DataFrames for a task with columns: expected classes=[...]")
        ignored = [*list_texts(options.ignore_column), *list_texts(ignore_column)]
        options = replace(options, ignore_column=ignored or None, classes=classes or options.classes)
        if options.csv is not None and options.client_column is None:  # a single table needs no clients here
            options = replace(options, clients=options.clients or 1)
        return _update_file(TaskData(loaded, options, frames), note, dry_run=dry_run)


def _update_file(data: TaskData, note: Callable[[str], None], *, dry_run: bool) -> TaskUpdateDocument:
    """Edit the task's text in memory, check the result, and save it unless this is a dry run."""
    task = data.task
    file = data.file
    options = data.options
    if task.takes_labels():
        raise UsageError(f"task {task.name} takes its classes from each import, so it needs no update: import the data")
    if file is None:
        raise UsageError(f"task {task.name} is installed, and cannot change: expected a generated task, or its file")
    check_learned(task, options)
    growth = _choose_growth(data, note)
    source = TaskFile(file.read_bytes())
    before = source.lines
    if source.is_generated:
        try:
            _edit_source(source, data, growth)
            if source.lines != before:
                _check_edited(source, file, task, growth)
        except (TaskInvalid, SyntaxError) as error:
            raise TaskInvalid(f"{file} is unchanged, because it needs an edit by hand: {error}") from error
    elif describe_growth(growth):
        raise UsageError(f"{file} was not generated, so it is not changed. {describe_edits(task, file, growth)}")
    is_written = source.lines != before and not dry_run
    if is_written:
        save_file(file, source.encode())
    return TaskUpdateDocument(
        task=task.name,
        file=str(file),
        classes=(*growth.classes, *(name for new in growth.head_classes.values() for name in new)),
        categories={name: tuple(values) for name, values in growth.categories.items()},
        columns=tuple(column.name for column in growth.columns),
        removed_columns=growth.gone,
        diff="\n".join(unified_diff(before, source.lines, str(file), str(file), n=1, lineterm="")),
        written=is_written,
    )


def _choose_growth(data: TaskData, note: Callable[[str], None]) -> Growth:
    """Return what the task gets, and note what the user should know about it.

    It gets the values that the options name. It also gets those of the data, unless it may have only public values.
    """
    task = data.task
    options = data.options
    # First check that the options give something to add, and that the columns they name exist.
    has_data = bool(data.frames) or (find_format(options) is not None and options.leaf is None)
    named_only = {"classes", "bounds", "categories", "text_column", "ignore_column", "label_column", "missing"}
    if not has_data and not (options.given() and named_only.issuperset(options.given())):
        raise UsageError(
            f"expected data with {option('csv')}, {option('images')}, {option('audio')} or {option('npz')}, "
            f"or only {option('classes')}, {option('categories')}, {option('bounds')} and {option('text_column')}"
        )
    # These options say how the windows of a recording are cut, which is fixed when the task is generated.
    if fixed := [name for name in ("window", "hop", "ahead") if name in options.given()]:
        note(f"An update does not apply {' or '.join(map(flag, fixed))}: the task keeps its `input_kind`.")
    in_data = data.find_growth() if has_data else Growth()
    inputs = task_columns.names if (task_columns := columns_of(task)) else ()
    ignored = list_texts(options.ignore_column)
    header = in_data.header
    texts = list_text_columns(options) if has_data else ()
    if unknown := _list_new((*ignored, *texts, *list_texts(options.keep_column)), (*header, *inputs)):
        raise UsageError(f"there is no column {listed(unknown)}: expected one of {listed(header or inputs)}")
    # Then combine what the data have (`in_data`) with what the options name.
    growth = _add_named_values(task, options, Growth() if has_public_values(task) else in_data, note)
    # An input is removed if no table has it, or if the user now ignores it.
    gone = tuple(name for name in inputs if name in in_data.gone or not _list_new([name], ignored))
    categories = {name: values for name, values in growth.categories.items() if values and name not in gone}
    growth = replace(growth, gone=gone, categories=categories, incomplete=())
    # These are new columns whose cells do not show their type. Each comes with the text of its refusal.
    if growth.unclear:
        raise DataFileInvalid(". ".join(growth.unclear.values()))
    for name, values in (("the label", [*growth.classes]), *growth.head_classes.items(), *categories.items()):
        # This is the number of different words that the survey for a new task remembers of a column.
        if len(values) > REMEMBERED:
            raise DataFileInvalid(f"{name} has {len(values):,} new values: expected at most {REMEMBERED:,}")
    # The data have something new, but a task from public values gets nothing of it. That is an error if they have new
    # classes, or if the user has named no values at all. All that follows are notes.
    if has_public_values(task) and describe_growth(in_data) and not (describe_growth(growth) or ignored):
        if (
            in_data.classes
            or in_data.head_classes
            or (options.classes, options.bounds, options.categories) == (None, None, None)
        ):
            raise UsageError(data.advise(in_data))
        note(data.advise(in_data))
    if growth.with_rare:
        note(
            f"Categories of fewer than {limits.MIN_GROUP} people are not added, and count as one: "
            f"in {listed(growth.with_rare)}. Name those that are public with {option('categories')}."
        )
    for name, reason in growth.left_out.items():
        note(f"The column {name} is left out, because {explain_left_out(name, reason)}.")
    # A network, and not a learner such as trees, gets its first column of free text.
    if (
        task_columns
        and not task_columns.text_inputs
        and task.learner is None
        and any(isinstance(one, Text) for one in growth.columns)
    ):
        note("The network keeps its layers and settings. A new task gets ones that suit text, and may learn more.")
    for name in _list_new(in_data.incomplete, gone):
        note(
            f"Some tables lack the column {name}: "
            f"add it to them, even if empty, or remove it with {option('ignore_column')}."
        )
    # Test rows are chosen by the task's original columns. Columns that an update has `added` have no part in that.
    if task_columns and (original := _list_new(gone, task_columns.added)):
        note(
            f"Without {listed(original)}, test rows are drawn anew, except in imports of tables that still have all "
            "earlier columns: compare versions on new files, with `edgetrain evaluate --data`."
        )
    if single := [repr(name) for name, count in growth.classes.items() if count == 1]:
        note(f"New classes with only one example, which may be typos: {listed(single)}.")
    return growth


def _add_named_values(task: Task, options: DataOptions, growth: Growth, note: Callable[[str], None]) -> Growth:
    """Return the growth with the values that the options name, in place of those of the data.

    These options are `--classes`, `--categories`, `--bounds` and `--text-column`.
    """
    public = parse_public_values(options)
    task_columns = columns_of(task)
    classes = parse_classes(options)
    # The columns that the options describe: numbers by `--bounds`, categories, and free text.
    described = list_public_columns(public) if public else [*map(Text, list_text_columns(options))]
    if described and task_columns is None:
        raise UsageError(
            f"task {task.name} has no `columns`: "
            f"expected neither {option('bounds')} nor {option('categories')} nor {option('text_column')}"
        )
    # Names are compared in their `plain` form, which ignores letter case and extra spaces.
    inputs = {plain(column.name): column for column in task_columns.columns} if task_columns else {}
    # In a regression, `labels` has the name of the column to predict.
    own = task.label_column if task.kind == "classification" else task.input_spec.label_column or task.labels[0]
    label = options.first_label_column or own
    # If there are several label columns, each of them has its classes.
    heads = {plain(head.name): head for head in task.output_heads}
    has_columns = task.kind != "classification" and len(task.labels) > 1 and task.input_spec.label_column is None
    several = {*heads, *map(plain, task.labels)} if has_columns else set()
    head_classes = {**growth.head_classes}
    categories = {**growth.categories}
    columns = dict[str, Column]()
    scaled = list[str]()
    # A named column is the label, a new input, or an existing input. An existing one can only get more categories.
    for column in described:
        old = inputs.get(plain(column.name))
        if plain(column.name) in (several or [plain(label)]):
            if isinstance(column, Text):
                raise UsageError(
                    f"{option('text_column', shlex.quote(column.name))} names the label: expected another column"
                )
            if isinstance(column, Category) and not several:
                classes = tuple(column.values)
            elif isinstance(column, Category) and (head := heads.get(plain(column.name))) and head.is_one_hot:
                head_classes[head.name] = _list_new(column.values, head.labels)
        elif old is None:
            # If the data have shown the same new column, theirs is kept in place of a bare `--text-column`.
            if not isinstance(column, Text) or _list_new([column.name], [one.name for one in growth.columns]):
                columns[plain(column.name)] = column
        elif type(old) is not type(column):
            raise UsageError(f"{old.name} is a {type(old).__name__}, which it stays. {advise_generating(task)}")
        elif isinstance(old, Category) and isinstance(column, Category):
            categories[old.name] = _list_new(column.values, [*map(str, old.values)])
        elif not isinstance(old, Text) and old.scales != column.scales:
            scaled.append(old.name)
    if scaled:
        note(f"These columns keep their scales, whatever their {option('bounds')}: {listed(scaled)}.")
    if classes and several:
        raise UsageError(
            f"task {task.name} has several label columns: "
            f"expected {option('categories', 'NAME=A,B')}, not {option('classes')}"
        )
    if classes and task.kind == "regression":
        raise UsageError(f"task {task.name} predicts numbers: expected no {option('classes')}")
    # The named classes that the task lacks, each with its number of examples in the data, or 0.
    named = {name: growth.classes.get(name, 0) for name in _list_new(classes, task.labels)}
    return replace(
        growth,
        classes=named if classes else growth.classes,
        head_classes={name: new for name, new in head_classes.items() if new},
        categories=categories,
        columns=tuple(({plain(one.name): one for one in growth.columns} | columns).values()),
        unclear={name: why for name, why in growth.unclear.items() if plain(name) not in columns},
    )


def _list_new(names: Sequence[str], known: Sequence[str]) -> list[str]:
    """Return the names that are not among the `known` ones, ignoring letter case and extra spaces."""
    compared = {*map(plain, known)}
    return [name for name in names if plain(name) not in compared]


def _edit_source(source: TaskFile, data: TaskData, growth: Growth) -> None:
    """Edit the file's text in memory: add the growth, new words for missing values, and what later imports check."""
    options = data.options
    ignored = list_texts(data.options.ignore_column)
    source.grow(data.task, growth)
    if (task_columns := columns_of(data.task)) is None:
        return
    source.extend_columns("missing", _list_new(list_texts(options.missing), task_columns.missing))
    if describe_growth(growth):
        source.extend_columns(WITH_RARE, _list_new(growth.with_rare, task_columns.with_rare))
    if describe_growth(growth) or ignored:
        # Later imports and updates then do not report the columns that are left out as new.
        source.add_known_columns(
            [*task_columns.names, *(one.name for one in growth.columns), *growth.left_out, *ignored]
        )
    if describe_growth(growth) and (public := parse_public_values(options)) is not None:
        # An import that repeats these `--bounds` and `--categories` is accepted by their checksum.
        source.set_public_checksum(public.checksum)


def _check_edited(source: TaskFile, file: Path, task: Task, growth: Growth) -> None:
    """Execute the edited text as a temporary file next to the original, so that it finds the same modules to import.

    Raise `TaskInvalid` unless its task has the new classes after the old ones, and an output for each class.
    """
    try:
        with explain_write_errors(file), locked(file.parent):
            # Under the lock, no other update has a trial file. So any that exists is from a process that was killed.
            for left in file.parent.glob(f"{TRIAL_PREFIX}*.py"):
                left.unlink()
            with tempfile.NamedTemporaryFile(dir=file.parent, prefix=TRIAL_PREFIX, suffix=".py") as trial:
                trial.write(source.encode())
                trial.flush()
                edited = task_of_file(Path(trial.name))
    except TaskInvalid as error:
        raise TaskInvalid(str(error).replace(trial.name, "the updated file")) from error
    if growth.head_classes:  # loading has compared each head's classes with its outputs
        return
    if edited.labels != (*task.labels, *growth.classes):
        raise TaskInvalid(f"add {listed([*growth.classes])} at the end of `labels`")
    if growth.classes and count_outputs(edited) != len(edited.labels):
        raise TaskInvalid(
            f"the model's output has the size {count_outputs(edited)} for {len(edited.labels)} classes: end it with "
            "`Dense(len(labels))`, and repeat the command"
        )
