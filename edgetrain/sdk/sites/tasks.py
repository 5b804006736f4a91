"""Write the file of a task from the description of the sites' tables.

A *site* is an organisation that trains on its own data, which the operator never sees. The *description* summarises the
columns of all sites' tables together, and is enough to generate the task's Python file.
"""

from collections.abc import Sequence
from pathlib import Path

from edgetrain.common.options import list_texts
from edgetrain.contracts import Description
from edgetrain.contracts.learners import Trees
from edgetrain.datasets.tables.descriptions import propose_task_source
from edgetrain.datasets.tables.label_survey import Learned
from edgetrain.errors import UsageError
from edgetrain.tasks.files.new_task import write_new
from edgetrain.tasks.registry import choose_new_task_file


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
            f"--label-column names {len(names)} columns, and a task from the sites' description predicts one: "
            "expected `edgetrain tasks new` with --sample, or with --bounds and --categories"
        )
    return names[0]


def write_task(
    description: Description, file: Path, label_column: str, learn: Learned | None, model: str | None = None
) -> list[str]:
    """Write the task, and return the reasons for its settings, as sentences for the user.

    `learn` says whether the label column has classes or numbers, and `model` is the value of `--model`. With None, each
    is chosen automatically.

    Raises:
        UsageError: the label column cannot be learned, or the file cannot be written.
    """
    source, reasons = propose_task_source(description, require_one_label(label_column), learn, model)
    write_new(file, source)
    # A site's policy lists in `shares` what may leave the site. Trees send sums over examples, which it has to allow.
    if model == Trees.name and not description.shares_sums:
        reasons.append(
            "Trees need `sums` in each policy's shares. Owners are asked for that when they approve the program."
        )
    return reasons
