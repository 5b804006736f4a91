"""Generates a task for users' data, and writes it to a file."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.errors import UsageError
from edgetrain.sdk.data_options import DataOptions
from edgetrain.sdk.data_options import Learned as Kind
from edgetrain.sdk.reporter import SILENT, Reporter

if TYPE_CHECKING:
    from edgetrain.datasets.tables.survey import Learned
    from edgetrain.tasks.base import Task


@contextmanager
def task_for(name: str, options: DataOptions, reporter: Reporter = SILENT) -> Iterator["Task"]:
    """Yield the task of this name. If it does not exist, generate it from tables or from folders of images.

    The file of a generated task is removed if the block raises, because the data may have been wrong.

    Raises:
        UsageError, TaskNotFound, TaskInvalid: the task does not exist, and cannot be generated.
        DataFileInvalid: the data cannot be read.
    """
    from edgetrain.sdk.data_sources import existing_folder
    from edgetrain.tasks.new_task import write_new
    from edgetrain.tasks.registry import get_task, new_file

    kind = options.source()
    folder = options.path("images" if kind == "images" else "csv")
    learned: Learned | None = None if options.learn is None else Kind(options.learn).value
    file = None if folder is None else new_file(name)
    if folder is None or file is None:
        if learned is not None:
            raise UsageError(f"--learn is only for new tasks: task {name} exists already")
        yield get_task(name)
        return
    existing_folder(f"--{kind}", folder)
    if kind == "images":
        source, reasons = _from_pictures(folder)
    else:
        source, reasons = _from_tables(folder, options.label_column, learned, options.encoding)
    write_new(file, source)
    try:
        reporter.note(f"Task {name} does not exist yet. Generated {file} from the data in {folder}:")
        for reason in reasons:
            reporter.note(f"- {reason}")
        reporter.note(f"\n{source}")
        yield get_task(str(file) if "/" in str(file) else f"./{file}")
    except BaseException:
        file.unlink(missing_ok=True)
        raise


def _from_tables(
    folder: Path, label_column: str | None, learned: "Learned | None", encoding: str | None
) -> tuple[str, list[str]]:
    """Return the source code of a task, and the reasons for its settings."""
    from edgetrain.datasets.proposals import task_source
    from edgetrain.datasets.tables.survey import survey_tables

    survey = survey_tables(folder, label_column, learned, encoding)
    what, other = (f"{len(survey.classes)} classes", "numbers") if survey.classes else ("numbers", "classes")
    column = f" ({survey.why_column}; use --label-column to change it)" if survey.why_column else ""
    reasons = [
        f"The label column is {survey.label}{column}.",
        f"It contains {what}, because {survey.why} (use --learn {other} to change it).",
    ]
    return task_source(survey), reasons


def _from_pictures(folder: Path) -> tuple[str, list[str]]:
    from edgetrain.datasets.class_folders import pictures_in
    from edgetrain.datasets.proposals import picture_task_source
    from edgetrain.datasets.tables.headers import listed

    clients = pictures_in(folder)
    labels = sorted({label for pictures in clients.values() for label, _ in pictures})
    reasons = [f"The folders are clients ({listed([*clients])}), and their subfolders are classes ({listed(labels)})."]
    return picture_task_source(labels), reasons
