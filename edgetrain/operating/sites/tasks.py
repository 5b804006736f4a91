"""Write the file of a task from the description of the sites' tables, and say what an existing task asks of one.

A *site* is an organisation that trains on its own data, which the operator never sees. The *description* summarises the
columns of all sites' tables together, and is enough to generate the task's Python file.
"""

from collections.abc import Sequence
from numbers import Real
from pathlib import Path

from edgetrain.common.options import list_texts
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.contracts import Description, TaskSpec
from edgetrain.contracts.learners import Regression, Trees
from edgetrain.contracts.sites.descriptions import MAX_TIME_STEP, MAX_WORD_LENGTH, MIN_TIME_STEP
from edgetrain.datasets.tables.described_options import FollowUp
from edgetrain.datasets.tables.descriptions import propose_task_source
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.columns import Category
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.inputs.tables.matching import find_columns
from edgetrain.tasks.files.new_task import write_new
from edgetrain.tasks.registry import choose_new_task_file


def choose_follow_up(
    spec: TaskSpec | None, label_column: str | None, event_column: str | None, time_step: float | None
) -> FollowUp | None:
    """Return the columns for Kaplan-Meier curves: the given ones, or else those of a survival task.

    Raises:
        UsageError: only one of the columns is known, or `time_step` is invalid or of no use.
    """
    event = None if event_column is None else EventColumn.parse(event_column)
    if spec is not None and (own := EventColumn.find(spec.input_spec)) is not None:
        label_column = label_column or spec.labels[0]
        is_another = event is not None and (event.codes or plain(event.name) != plain(own.name))
        event = event if is_another else own
    if label_column is None and event is None and time_step is None:
        return None
    if label_column is None or event is None:
        raise UsageError(
            "survival curves need two columns: "
            f"expected {option('label_column')} with the times, and {option('event_column')} with the events"
        )
    is_number = isinstance(time_step, Real) and not isinstance(time_step, bool)
    if time_step is not None and not (is_number and MIN_TIME_STEP <= time_step <= MAX_TIME_STEP):
        raise UsageError(
            f"{option('time_step')} is {time_step!r}: expected a positive number in the unit of the times, such as 365"
        )
    return FollowUp(label_column, event, time_step)


def list_expected_words(spec: TaskSpec | None) -> dict[str, list[str]]:
    """Return a task's categories and classes by the plain names of their columns, which sites count even if rare."""
    if spec is None:
        return {}
    encoding = find_columns(spec)
    columns = () if encoding is None else encoding.columns
    words = {plain(column.name): column.values for column in columns if isinstance(column, Category)}
    if spec.kind == "classification" and spec.input_spec.label_column is not None:
        words[plain(spec.input_spec.label_column)] = spec.labels
    return {name: [word for word in own if 0 < len(word) <= MAX_WORD_LENGTH] for name, own in words.items()}


def choose_task_file(task: str) -> Path:
    """Return the file to write for a task's name or file.

    Raises:
        UsageError: the task exists already.
    """
    file = choose_new_task_file(task)
    if file is None:
        raise UsageError(f"task {task} exists already: to generate it again, delete its file first")
    return file


def require_one_label(label_column: Sequence[str] | str) -> str:
    """Return the label column of a task from the sites' description. Raises `UsageError` for several."""
    names = list_texts(label_column)
    if len(names) != 1:
        raise UsageError(
            f"{option('label_column')} names {len(names)} columns, and a task from the sites' description predicts "
            "one: expected `edgetrain tasks new` with --sample, or with --bounds and --categories"
        )
    return names[0]


def write_task(
    description: Description, file: Path, label_column: str, learn: str | None, model: str | None = None
) -> list[str]:
    """Write the task, and return the reasons for its settings, as sentences for the user.

    `learn` says whether the label column has classes, numbers or counts, and `model` is the value of `--model`. With
    None, each is chosen automatically.

    Raises:
        UsageError: the label column cannot be learned, or the file cannot be written.
    """
    source, reasons = propose_task_source(description, require_one_label(label_column), learn, model)
    write_new(file, source)
    # A site's policy lists in `shares` what may leave the site. Learners send sums, which it has to allow.
    if model in (Trees.name, Regression.name) and not description.shares_sums:
        needs = "Trees need" if model == Trees.name else "A regression needs"
        reasons.append(
            f"{needs} `sums` in each policy's shares. Owners are asked for that when they approve the program."
        )
    return reasons
