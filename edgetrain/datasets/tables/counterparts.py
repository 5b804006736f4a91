"""Generate a table's task from its *counterpart*, a generated task with the other model.

`NAME_trees.py` gets boosted trees, and `NAME_network.py` a neural network. Both take their columns and labels from
`NAME.py`, including the user's edits, and not from a new *survey* of the tables. So the tasks have the same test rows,
and their results can be compared.

`propose.py` tries `propose_from_counterpart` before it surveys the tables. The advice after a simulation suggests a new
name with `name_new_trees_task`. A parameter `network` is the path of a task's file with a network.
"""

import re
from collections.abc import Callable
from copy import copy
from dataclasses import replace
from itertools import count
from pathlib import Path

from edgetrain.common.text.names import plain
from edgetrain.datasets.kinds import Proposal, TaskRequest
from edgetrain.datasets.proposals import format_label_settings, task_source
from edgetrain.datasets.tables.class_counts import replace_class_weights
from edgetrain.datasets.tables.encoder import make_form
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.datasets.tables.label_survey import count_classes
from edgetrain.datasets.tables.model_choice import ModelChoice, check_trees
from edgetrain.datasets.tables.survey import TableSurvey, survey_tables
from edgetrain.datasets.task_editing import TaskFile
from edgetrain.datasets.task_text import NON_NEGATIVE, OF_CLIENTS, format_assignment, format_by_class, quote_text
from edgetrain.errors import UsageError
from edgetrain.ids import is_id
from edgetrain.inputs.tables.columns import Category, Column, Number
from edgetrain.inputs.tables.survey import Spread
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.files.model_file import GENERATED
from edgetrain.tasks.kinds import METRICS_OF_KIND, metric_named
from edgetrain.tasks.registry import load_task
from edgetrain.tasks.thresholds import thresholds_of


def choose_trees_file(network: Path) -> Path:
    """Return the first of `NAME_trees.py`, `NAME_trees2.py` and so on that does not exist next to the `network`."""
    files = (network.with_stem(f"{network.stem}_trees{number if number > 1 else ''}") for number in count(1))
    return next(file for file in files if not file.exists())


def name_new_trees_task(network: Path) -> str | None:
    """Return the value of `--task` that generates trees from this file, or None if its name would be too long."""
    new = choose_trees_file(network)
    if not is_id(new.stem):
        return None
    # A task in the current folder is named without its path and ending.
    return new.stem if new.parent == Path() else str(new)


def is_generated(file: Path) -> bool:
    """Return whether a file has the text with which generated tasks mark themselves. The file is not executed."""
    return GENERATED.encode() in file.read_bytes()


def find_label_column(task: Task) -> str | None:
    """Return the column with a task's class or its only number, or None if it predicts something else."""
    if task.kind in ("regression", "survival") and len(task.labels) == 1:
        return task.labels[0]
    return task.label_column if task.kind == "classification" else None


def propose_from_counterpart(request: TaskRequest, tables: Tables, choice: ModelChoice) -> Proposal | None:
    """Return the chosen model with the columns and labels of the task that the new one is named after.

    The result is None if there is no such generated task, if it takes no table, or if its label columns differ from the
    user's. The caller then surveys the tables.
    """
    named = re.fullmatch(rf"(.+)_{choice.name}\d*", request.file.stem)
    if named is None or not (file := request.file.with_stem(named[1])).is_file():
        return None
    if not is_generated(file):  # any other file may be a script, which must not run
        return None
    task = load_task(str(file), request.say)
    if task.kind == "survival":
        raise UsageError(f"task {task.name} has a time to an event, which only a regression learns: expected that task")
    text = TaskFile(file.read_bytes())
    columns = columns_of(task)
    label = find_label_column(task)
    if columns is not None and label is None:
        return _repeat_answers(tables, choice, task, text)
    # `plain` ignores letter case and extra spaces. Without a `label_column`, the counterpart's label is accepted.
    if columns is None or label is None or plain(label) != plain(tables.options.label_column or label):
        return None
    if tables.options.label_columns:
        return None
    classes = task.labels if task.kind == "classification" else ()
    # The columns that the file knows of, but does not use as inputs. `dict.fromkeys` removes duplicates.
    unused = tuple(name for name in dict.fromkeys(text.list_known_columns()) if name not in columns.names)
    # Trees need only the label, the classes and the columns. So the survey's two explanations, the label's statistics
    # (`Spread`) and the reasons for left-out columns are empty.
    survey = TableSurvey(
        label, "", classes, "", Spread(), columns, {}, rows=0, clients=0, unused=unused, source_column=columns.sources
    )
    # This precedes the measuring, so that thresholds which the user has removed do not come back.
    settings = _copy_class_settings(task, request.say) or format_label_settings(survey)
    # The origin says whether the task's values come from the clients' data, which private runs must know.
    origin = task.task_origin or OF_CLIENTS
    if not choice.has_trees:
        survey = _measure_for_network(survey, tables)
        origin = OF_CLIENTS
    source = task_source(survey, origin, is_weighted=task.weighted, has_trees=choice.has_trees, class_settings=settings)
    return Proposal(source, [choice.reason, *survey.far_values], basis=f"with the columns and labels of {file}")


def _repeat_answers(tables: Tables, choice: ModelChoice, task: Task, text: TaskFile) -> Proposal | None:
    """Return the chosen model with the columns and labels of a `task` with several answers, which has this `text`."""
    form = make_form(task, TableOptions())
    named = {*map(plain, tables.options.label_names)}
    if form.columns is None or (named and named != {*map(plain, form.label_columns)}):
        return None
    narrowed = copy(tables)
    narrowed.options = tables.options.with_labels(form.label_columns)
    # Each column is surveyed as what it is in the task.
    declared: dict[str, Column] = {
        plain(name): Number(name) for name in form.label_columns if task.kind == "regression"
    }
    classes = {head.name: head.labels for head in form.heads if head.is_one_hot}
    declared |= {plain(name): Category(name, values) for name, values in classes.items()}
    found = survey_tables(narrowed, "tags" if form.has_tags else None, declared=declared, has_trees=choice.has_trees)
    survey = replace(
        found,
        columns=form.columns,
        unused=tuple(name for name in dict.fromkeys(text.list_known_columns()) if name not in form.columns.names),
        source_column=form.columns.sources,
        tags=task.labels if form.has_tags else (),
        label_columns=tuple(replace(one, classes=classes.get(one.name, one.classes)) for one in found.label_columns),
    )
    check_trees(survey, choice)
    source = task_source(survey, is_weighted=task.weighted, has_trees=choice.has_trees)
    return Proposal(source, [choice.reason], basis=f"with the columns and labels of {task.name}")


def _measure_for_network(survey: TableSurvey, tables: Tables) -> TableSurvey:
    """Add what decides a network's size and training: the numbers of rows and clients, and the labels' statistics."""
    # The user need not name the label again.
    narrowed = copy(tables)
    narrowed.options = replace(tables.options, label_column=survey.label)
    found = survey_tables(narrowed, "classes" if survey.classes else "numbers")
    counts = count_classes(survey.classes, dict(zip(found.classes, found.counts, strict=True)))
    return replace(
        survey,
        numbers=found.numbers,
        rows=found.rows,
        clients=found.clients,
        counts=counts,
        is_divided=found.is_divided,
        far_values=found.far_values,
    )


def _copy_class_settings(task: Task, note: Callable[[str], None]) -> str:
    """Return source lines that give the new task this one's class weights, thresholds, metrics and `non_negative`.

    Class weights become decision thresholds if they have an equivalent. The model then decides alike, but its
    probabilities are not distorted.
    """
    own_weights = class_weight_of(task)
    weights, thresholds = replace_class_weights(own_weights, thresholds_of(task))
    if weights != own_weights:
        note(
            f"The new task gets `class_thresholds` for the `class_weight` of {task.name}, "
            "so that its probabilities are true."
        )
    lines = []
    # The weights that remain are either the word `balanced`, or a number for each class.
    if isinstance(weights, str):
        lines.append(f"class_weight = {quote_text(weights)}")
    elif weights is not None:
        lines.append(format_by_class("class_weight", dict(zip(task.labels, weights, strict=True))))
    if thresholds is not None:
        lines.append(format_by_class("class_thresholds", dict(zip(task.labels, thresholds, strict=True))))
    # Only metrics that Edgetrain knows by name are copied, and only if the task's differ from the default ones.
    metrics = [quote_text(name) for name in task.metrics if metric_named(name)]
    if metrics and task.metrics != METRICS_OF_KIND[task.kind]:
        lines.append(format_assignment("metrics", metrics, "()"))
    if task.non_negative:
        lines.append(NON_NEGATIVE)
    return "".join(f"{line}\n" for line in lines)
