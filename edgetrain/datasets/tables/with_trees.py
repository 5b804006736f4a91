"""Generate the task `NAME_trees.py` from the generated network `NAME.py`.

The trees take their columns and labels from the network's file, including the user's edits, and not from a new survey.
So both tasks have the same test rows, and their results can be compared.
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
from edgetrain.datasets.task_text import OF_CLIENTS, format_assignment, format_by_class, quote_text
from edgetrain.ids import is_id
from edgetrain.inputs.tables.survey import Spread
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.files.model_file import GENERATED
from edgetrain.tasks.kinds import METRICS_OF_KIND, metric_named
from edgetrain.tasks.registry import get_task_lazily
from edgetrain.tasks.thresholds import thresholds_of


def choose_trees_file(network: Path) -> Path:
    """Return a file that does not exist yet, and would be generated from this one."""
    files = (network.with_stem(f"{network.stem}_trees{number if number > 1 else ''}") for number in count(1))
    return next(file for file in files if not file.exists())


def name_new_trees_task(network: Path) -> str | None:
    """Return the value of `--task` that generates trees from this file, or None if its name would be too long."""
    new = choose_trees_file(network)
    if not is_id(new.stem):
        return None
    return new.stem if new.parent == Path() else str(new)


def is_generated(file: Path) -> bool:
    """Return whether a file says that it is a generated task."""
    return GENERATED.encode() in file.read_bytes()


def find_label_column(task: Task) -> str | None:
    """Return the column with a task's class or its only number, or None if it predicts something else."""
    if task.kind == "regression" and len(task.labels) == 1:
        return task.labels[0]
    return task.label_column if task.kind == "classification" else None


def propose_from_network(file: Path, label_column: str | None, note: Callable[[str], None]) -> tuple[Path, str] | None:
    """Return the generated task that a new file is named after, and the new source.

    None: there is no such task for this label.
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
    if columns is None or label is None or plain(label) != plain(label_column or label):
        return None
    classes = task.labels if task.kind == "classification" else ()
    unused = tuple(name for name in dict.fromkeys(text.list_known_columns()) if name not in columns.names)
    # Trees need only the label, the classes and the columns, so the statistics are empty.
    survey = TableSurvey(label, "", classes, "", Spread(), columns, {}, rows=0, clients=0, unused=unused)
    origin = task.task_origin or OF_CLIENTS
    settings = _copy_class_settings(task, note)
    return network, task_source(survey, origin, is_weighted=task.weighted, has_trees=True, class_settings=settings)


def _copy_class_settings(task: Task, note: Callable[[str], None]) -> str:
    """Return the lines with a task's thresholds and metrics. Its class weights become thresholds where they can."""
    own_weights = class_weight_of(task)
    weights, thresholds = replace_class_weights(own_weights, thresholds_of(task))
    if weights != own_weights:
        note(
            f"The trees get `class_thresholds` for the `class_weight` of {task.name}, "
            "so that their probabilities are true."
        )
    lines = []
    if isinstance(weights, str):
        lines.append(f"class_weight = {quote_text(weights)}")
    elif weights is not None:
        lines.append(format_by_class("class_weight", dict(zip(task.labels, weights, strict=True))))
    if thresholds is not None:
        lines.append(format_by_class("class_thresholds", dict(zip(task.labels, thresholds, strict=True))))
    metrics = [quote_text(name) for name in task.metrics if metric_named(name)]
    if metrics and task.metrics != METRICS_OF_KIND[task.kind]:
        lines.append(format_assignment("metrics", metrics, "()"))
    return "".join(f"{line}\n" for line in lines)
