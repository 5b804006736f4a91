"""Generates a task for users' data, and writes it to a file."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from edgetrain.errors import UsageError
from edgetrain.sdk.data_options import DataOptions
from edgetrain.sdk.data_options import Learned as Kind
from edgetrain.sdk.reporter import SILENT, Reporter

if TYPE_CHECKING:
    from edgetrain.datasets.table_files import Tables
    from edgetrain.datasets.table_survey import Learned
    from edgetrain.tasks.base import Task


@contextmanager
def task_for(
    name: str, options: DataOptions, reporter: Reporter = SILENT, frames: Mapping[str, Any] | None = None
) -> Iterator["Task"]:
    """Yield the task of this name. If it does not exist, generate it from tables, which may be these `frames`, or from folders of images.

    The file of a generated task is removed if the block raises, because the data may have been wrong.

    Raises:
        UsageError, TaskNotFound, TaskInvalid: the task does not exist, and cannot be generated.
        DataFileInvalid: the data cannot be read.
    """
    from edgetrain.sdk.data_sources import existing_folder, tables_of
    from edgetrain.tasks.new_task import write_new
    from edgetrain.tasks.registry import get_task, new_file

    kind = "csv" if frames else options.source()
    learned: Learned | None = None if options.learn is None else Kind(options.learn).value
    file = new_file(name) if kind in ("csv", "images") else None
    if file is None:
        task = get_task(name)
        if learned is not None and (learned == "numbers") != (task.kind == "regression"):
            raise UsageError(f"--learn is only for new tasks: task {name} exists already")
        yield task
        return
    folder = "the DataFrames" if frames else options.path(kind or "")
    if kind == "images":
        source, reasons = _from_pictures(existing_folder("--images", options.images or ""), options.clients)
    else:
        source, reasons = _from_tables(tables_of(options, frames), learned, is_series=bool(options.test_last))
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


def _from_tables(tables: "Tables", learned: "Learned | None", *, is_series: bool) -> tuple[str, list[str]]:
    """Return the source code of a task, and the reasons for its settings."""
    from edgetrain.datasets.proposals import task_source
    from edgetrain.datasets.table_survey import survey_tables
    from edgetrain.tables import Date

    survey = survey_tables(tables, learned)
    what, other = (f"{len(survey.classes)} classes", "numbers") if survey.classes else ("numbers", "classes")
    column = f" ({survey.why_column}; use --label-column to change it)" if survey.why_column else ""
    reasons = [
        f"The label column is {survey.label}{column}.",
        f"It contains {what}, because {survey.why} (use --learn {other} to change it).",
        *(
            f"The column {name} is left out, because {reason} (use --keep-column to change it)."
            for name, reason in survey.left_out.items()
        ),
    ]
    if not is_series and any(isinstance(column, Date) for column in survey.columns.columns):
        reasons.append(
            "If the rows are a time series, a random test set makes the model look better than it is (use --test-last)."
        )
    return task_source(survey), reasons


def _from_pictures(folder: Path, clients: int | None) -> tuple[str, list[str]]:
    from edgetrain.datasets.class_layout import layout_of
    from edgetrain.datasets.proposals import picture_task_source
    from edgetrain.text.classes import listed

    layout = layout_of(folder, clients)
    labels, owners = (sorted({getattr(picture, part) for picture in layout.pictures}) for part in ("label", "client"))
    reason = (
        f"The folders are clients ({listed(owners)}), and their subfolders are classes"
        if layout.has_owners
        else "The folders are classes"
    )
    return picture_task_source(labels), [f"{reason} ({listed(labels)})."]
