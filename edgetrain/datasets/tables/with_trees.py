"""Generate the task `NAME_trees.py`, with boosted trees, from the generated task `NAME.py`, with a neural network.

If a command names a task that does not exist, Edgetrain *generates* its Python file from a *survey* of the user's
tables, which finds the label, the classes and the columns. `propose.py` does that, and for trees first tries
`propose_from_network`. It and the advice after a simulation suggest the new name with `name_new_trees_task`.

The trees take their columns and labels from the network's file, including the user's edits, and not from a new survey.
So both tasks have the same test rows, and their results can be compared. A parameter `network` is the path of that
file, and `note` shows a message to the user.
"""

import re
from collections.abc import Callable
from itertools import count
from pathlib import Path

from edgetrain.common.text.names import plain
from edgetrain.datasets.proposals import task_source
from edgetrain.datasets.tables.class_counts import replace_class_weights
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.datasets.task_editing import TaskFile
from edgetrain.datasets.task_text import NON_NEGATIVE, OF_CLIENTS, format_assignment, format_by_class, quote_text
from edgetrain.ids import is_id
from edgetrain.inputs.tables.survey import Spread
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.files.model_file import GENERATED
from edgetrain.tasks.kinds import METRICS_OF_KIND, metric_named
from edgetrain.tasks.registry import get_task_lazily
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
    if task.kind == "regression" and len(task.labels) == 1:
        return task.labels[0]
    return task.label_column if task.kind == "classification" else None


def propose_from_network(file: Path, label_column: str | None, note: Callable[[str], None]) -> tuple[Path, str] | None:
    """Return the path of the network's task that the new `file` is named after, and the source code for `file`.

    The result is None if there is no such generated task, if it does not predict one column of a table, or if that
    column differs from the user's `label_column`. The caller then surveys the tables.
    """
    named = re.fullmatch(r"(.+)_trees\d*", file.stem)
    if named is None or not (network := file.with_stem(named[1])).is_file():
        return None
    if not is_generated(network):  # any other file may be a script, which must not run
        return None
    task = get_task_lazily(str(network), note)
    text = TaskFile(network.read_bytes())
    columns = columns_of(task)
    label = find_label_column(task)
    # `plain` ignores letter case and extra spaces. Without a `label_column`, the network's label is accepted.
    if columns is None or label is None or plain(label) != plain(label_column or label):
        return None
    classes = task.labels if task.kind == "classification" else ()
    # The columns that the network's file knows of, but does not use as inputs. `dict.fromkeys` removes duplicates.
    unused = tuple(name for name in dict.fromkeys(text.list_known_columns()) if name not in columns.names)
    # Trees need only the label, the classes and the columns. So the survey's two explanations, the label's statistics
    # (`Spread`) and the reasons for left-out columns are empty.
    survey = TableSurvey(
        label, "", classes, "", Spread(), columns, {}, rows=0, clients=0, unused=unused, source_column=columns.sources
    )
    # The origin says whether the task's columns and classes come from the clients' data, which private runs must know.
    origin = task.task_origin or OF_CLIENTS
    settings = _copy_class_settings(task, note)
    return network, task_source(survey, origin, is_weighted=task.weighted, has_trees=True, class_settings=settings)


def _copy_class_settings(task: Task, note: Callable[[str], None]) -> str:
    """Return source lines that give the trees the network's class weights, thresholds, metrics and `non_negative`.

    Class weights become decision thresholds if they have an equivalent. The model then decides alike, but its
    probabilities are not distorted.
    """
    own_weights = class_weight_of(task)
    weights, thresholds = replace_class_weights(own_weights, thresholds_of(task))
    if weights != own_weights:
        note(
            f"The trees get `class_thresholds` for the `class_weight` of {task.name}, "
            "so that their probabilities are true."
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
