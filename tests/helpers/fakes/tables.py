"""Tables as a source of a task's examples."""

from pathlib import Path
from typing import Any

from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.tables.files import TableOptions, Tables
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.inputs.tables.reading import Reading
from edgetrain.tasks.base import Task


def tables_in(path: Path, label_column: str | None = None, **given: Any) -> Tables:
    """Return the tables with these fields of `Reading` and `TableOptions`."""
    reading = Reading(**{name: given.pop(name) for name in given.keys() & vars(Reading()).keys()})
    return Tables(path, TableOptions(reading, label_column, **given))


def table_source(
    task: Task, path: Path, hold_out: HoldOut, label_column: str | None = None, **given: Any
) -> TableSource:
    return TableSource(task, tables_in(path, label_column, **given), hold_out)
