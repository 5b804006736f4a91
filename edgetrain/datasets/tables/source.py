"""What imports, sites and devices call to read a folder of tables as clients' data. `rows.py` does the work."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.growth import Growth, find_table_growth
from edgetrain.datasets.opening import Folder
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.errors import DataFileInvalid
from edgetrain.tasks.base import Task


def open_source(task: Task, folder: Folder) -> TableSource:
    """Return the rows of a folder's tables."""
    options = folder.options
    return TableSource(task, folder.open_tables(task), options.hold_out, skips_new_classes=options.skips_new_classes)


def find_growth(task: Task, folder: Folder) -> Growth:
    """Return the classes, categories and columns that the task lacks."""
    return find_table_growth(task, folder.tables, folder.options.known_columns)


def count_examples(folder: Folder, tell: Callable[[Sequence[str]], None]) -> int:
    """Return the number of an owner's rows, and `tell` what was skipped. Raises `DataFileInvalid` if there are none.

    The owner is the site or device whose folder it is.
    """
    from edgetrain.datasets.logs.opening import open_without_task

    tables = open_without_task(folder)
    tell(tables.remarks().sentences())
    remarks = Remarks()
    # No task says yet whether these are logs, so they are read leniently: `is_log` allows a last line that is cut off,
    # and `totals` keeps a last row that may be a total, which would otherwise be an error.
    reading = replace(folder.options.tables.reading, totals="keep", is_log=True)
    if not (count := sum(len(table) for _, table in tables.read(reading, remarks))):
        lack = f"{folder.path} has no examples to train on: expected a table with rows, or images with labels"
        raise DataFileInvalid(". ".join([lack, *remarks.sentences()]))
    return count
