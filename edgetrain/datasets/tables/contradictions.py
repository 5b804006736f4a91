"""Refuse options for tables that contradict an existing task.

Options such as `--keep-column` shape a task when it is generated. For a task that exists, they would have no effect, or
would make the import read a table differently from predictions. The messages advise generating the task again, except
to an `owner` (a site or a device), which cannot change it.

A *generated* task is one whose file Edgetrain has written from data or from public bounds; it has a `task_origin`. A
`Form` is what a task expects of a table: `learned` names the columns with the labels, and `columns` is the encoding of
the inputs, or None if the task does not describe them. `plain` returns a name in the form in which names are compared,
which ignores letter case and extra spaces. `option` spells an option as the user has to write it, on the command line
or in a site's policy.
"""

import shlex

from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.datasets.tables.files import TableOptions
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.cells import is_number
from edgetrain.inputs.tables.columns import TREND, Category, Date, Number, Text
from edgetrain.inputs.tables.events import EventColumn, list_event_values
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table
from edgetrain.tasks.base import Task, advise_generating, columns_of, refuse_option_of_new_task


def check_columns(task: Task, form: Form, options: TableOptions) -> None:
    """Refuse a column with two roles, and a kept one that the task does not take.

    The roles are input, label, client, person and ignored. `options.kept` has the columns of `--keep-column`, which are
    to be inputs although an import would leave them out, and `options.texts` those of `--text-column`.
    """
    inputs = {plain(column.name): column for column in form.columns.columns} if form.columns else {}
    advice = f". {advise_generating(task)}" if options.owner is None else ""
    learned = {*map(plain, (*form.learned, *form.label_columns))}
    # These are the label columns that are also inputs. The first list compares exact spellings, because a table may
    # have an input `Y` and a label `y`.
    input_labels = [name for name in form.learned if form.columns and name in form.columns.names]
    input_labels += [
        # A different spelling counts only if the user has given it as `--label-column`, and it differs from the name of
        # the task's own label column.
        name
        for name in form.learned
        if plain(name) in inputs and name == options.label_column != _name_label(task)
    ]
    # A task that reconstructs all of its inputs has them as labels on purpose. With a single input, that is treated as
    # a mistake.
    is_autoencoder = form.kind == "regression" and len({*input_labels}) == len(inputs) > 1
    if input_labels and not is_autoencoder:
        raise UsageError(
            f"the column {input_labels[0]} is an input of task {task.name}, so it cannot be the label: "
            f"expected another {option('label_column')}, or a task without this input{advice}"
        )
    for name in (*options.ignored, *filter(None, [options.client_column, options.person_column])):
        if plain(name) in (*inputs, *learned):
            raise UsageError(
                f"task {task.name} uses the column {name}: remove it from the task's file, "
                f"or name another column{advice}"
            )
    if form.event is not None and options.alpha is not None:
        raise UsageError(
            f"{option('alpha')} is a division by label, and Cox's model compares only the rows of one client, "
            "so its hazard ratios would be wrong: leave it out"
        )
    if plain(options.source_column or "") in learned:
        raise UsageError(f"{option('sources')} names the label {options.source_column}: expected a column of ids")
    for name in options.texts:
        if not isinstance(inputs.get(plain(name)), Text):
            raise _refuse_new_column(
                task,
                options,
                f"{option('text_column', shlex.quote(name))} is for a new task: "
                f"task {task.name} has no such column of text",
            )
    for name in options.kept:
        column = inputs.get(plain(name))
        if column is None and plain(name) in learned:
            raise UsageError(
                f"{option('keep_column', shlex.quote(name))} names the label, which is never an input: "
                "expected another column"
            )
        # For a date, `--keep-column` keeps the year, which is its part `TREND`. Without `inputs`, the task does not
        # describe its columns, so there is nothing to contradict.
        if inputs and (column is None or (isinstance(column, Date) and TREND not in column.parts)):
            what = "the column to those" if column is None else "the year to its parts in the file"
            raise _refuse_new_column(
                task,
                options,
                f"{option('keep_column', shlex.quote(name))} is for a new task: add {what} of task {task.name}",
            )


def _refuse_new_column(task: Task, options: TableOptions, reason: str) -> UsageError:
    """Return the refusal of a column that the task lacks. An owner of data gets no advice on changing the task."""
    return refuse_option_of_new_task(task, reason) if options.owner is None else UsageError(reason)


def check_label_column(task: Task, table: Table, name: str) -> None:
    """Refuse another label column in a table that has the one for which the task was generated.

    `name` is the value of `--label-column`. It is accepted if the table lacks the task's label column, or if both names
    lead to the same column. Only a generated task with an encoding of its columns is checked.
    """
    predicted = _name_label(task)
    if task.task_origin is not None and columns_of(task) and table.find(predicted) not in (None, table.find(name)):
        raise UsageError(
            f"{option('label_column')} is {name}, but task {task.name} predicts the column {predicted}. "
            f"{advise_generating(task)}"
        )


def check_event_column(task: Task, table: Table, given: EventColumn) -> None:
    """Refuse a value of `--event-column` that contradicts the task's own events in this table.

    It is accepted if the table lacks the task's column, or has other codes in it than the task knows.
    """
    own = EventColumn.find(task.input_spec)
    if own is None or (place := table.find(own.name)) is None:
        return
    meanings = {value: own.interpret(value) for value in list_event_values(table, place)}
    is_same = place == given.locate(table) and all(given.interpret(value) == meanings[value] for value in meanings)
    if not is_same and None not in meanings.values():
        raise UsageError(
            f"{option('event_column')} names other events than task {task.name} has. {own.describe()} "
            f"{advise_generating(task)}"
        )


def compare_notation(task: Task, reading: Reading) -> list[str]:
    """Return a warning for each option by which an import reads cells differently from predictions.

    A *notation* is how cells are written: the order of day and month, the decimal mark, and the texts for gaps.
    Predictions follow the notation that is stored in the task, and not the options of an import.

    Raises:
        UsageError: `--missing` names a text that the task would read as a value: a number, a label or a category.
    """
    if (encoding := columns_of(task)) is None:
        return []
    words = [
        *task.labels,
        *(str(word) for column in encoding.columns if isinstance(column, Category) for word in column.values),
    ]
    # Only a generated task is checked: it has a `task_origin`.
    for text in reading.missing if task.task_origin is not None else ():
        if plain(text) not in map(plain, encoding.missing) and (is_number(text) or plain(text) in map(plain, words)):
            raise UsageError(
                f"{option('missing')} is {text}, which task {task.name} takes for a value, also in predictions: "
                f"add it to `missing` in its `columns`. {advise_generating(task)}"
            )
    # These are the task's notations that differ from the options'.
    orders = {column.day_first for column in encoding.columns if isinstance(column, Date)} - {None, reading.day_first}
    marks = {column.decimal for column in encoding.columns if isinstance(column, Number)} - {None, reading.decimal}
    return [
        f"Warning: {option(name)} applies only to these files. "
        f"Predictions follow task {task.name}, which has the opposite. "
        f"{advise_generating(task)}."
        for name, chosen, others in (
            ("date_order", reading.day_first, orders),
            ("decimal_mark", reading.decimal, marks),
        )
        if chosen is not None and others
    ]


def _name_label(task: Task) -> str:
    """Return the name of the task's label column. Except for classes and tags, the first label names its own."""
    return task.label_column if task.kind == "classification" else task.input_spec.label_column or task.labels[0]
