"""Generate `NAME_trees.py` from `NAME.py`, so that trees get a network's columns, labels and test rows, with the user's edits."""

import re
from collections.abc import Callable
from itertools import count
from pathlib import Path

from edgetrain.common.text.names import plain
from edgetrain.datasets.proposals import OF_CLIENTS, format_weights_and_metrics, task_source
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.datasets.task_editing import TaskFile
from edgetrain.inputs.tables.survey import Spread
from edgetrain.tasks.base import Task, columns_of
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.files.model_file import GENERATED
from edgetrain.tasks.kinds import METRICS_OF_KIND, metric_named
from edgetrain.tasks.registry import get_task_lazily


def choose_trees_file(network: Path) -> Path:
    """Return a file that does not exist yet, and would be generated from this one."""
    files = (network.with_stem(f"{network.stem}_trees{number if number > 1 else ''}") for number in count(1))
    return next(file for file in files if not file.exists())


def is_generated(file: Path) -> bool:
    """Return whether a file says that it is a generated task."""
    return GENERATED.encode() in file.read_bytes()


def find_label_column(task: Task) -> str | None:
    """Return the column with a task's class or its only number, or None if it predicts something else."""
    if task.kind == "regression" and len(task.labels) == 1:
        return task.labels[0]
    return task.label_column if task.kind == "classification" else None


def propose_from_network(file: Path, label_column: str | None, note: Callable[[str], None]) -> tuple[Path, str] | None:
    """Return the generated task that a new file is named after, and the new source. None: there is no such task for this label."""
    named = re.fullmatch(r"(.+)_trees\d*", file.stem)
    if named is None or not (network := file.with_stem(named[1])).is_file():
        return None
    if not is_generated(network):  # any other file may be a script, which must not run
        return None
    task, text = get_task_lazily(str(network), note), TaskFile(network.read_bytes())
    columns, label = columns_of(task), find_label_column(task)
    if columns is None or label is None or plain(label) != plain(label_column or label):
        return None
    classes = task.labels if task.kind == "classification" else ()
    unused = tuple(name for name in dict.fromkeys(text.list_known_columns()) if name not in columns.names)
    survey = TableSurvey(label, "", classes, "", Spread(), columns, {}, rows=0, clients=0, unused=unused)
    metrics = () if task.metrics == METRICS_OF_KIND[task.kind] else tuple(filter(metric_named, task.metrics))
    weights = format_weights_and_metrics(classes, class_weight_of(task), metrics)
    origin = task.task_origin or OF_CLIENTS
    return network, task_source(survey, origin, is_weighted=task.weighted, has_trees=True, weights=weights)
