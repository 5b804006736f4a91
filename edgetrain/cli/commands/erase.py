"""`edgetrain data erase`: delete one client's examples and updates.

`Deployment.erase` does the work (`edgetrain/operating/erasure/`). This module asks for the confirmation and prints the
result. `cli/app.py` registers the command. Its parameters `deployment` and `as_json` are filled in from the common
options, such as `--cloud` and `--json` (`cli/groups.py`).
"""

import sys
from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.options import TaskOption
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.documents.general import ErasedDocument
    from edgetrain.sdk.deployment import Deployment


def erase(
    *,
    task: TaskOption,
    client: Annotated[
        str,
        typer.Option(
            help=(
                "The client's name in the imported data, "
                "or the id of a device or browser (`edgetrain devices clients`)."
            ),
            show_default=False,
        ),
    ],
    yes: Annotated[bool, typer.Option("--yes", help="Erase without asking for confirmation.")] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Delete one client's examples from all data sets of a task, and its updates from all runs. This cannot be undone.

    The other updates and the rounds' models from which its updates could be computed go, too, and are listed first.
    These rounds can no longer be verified. Published models keep what they have learned from the client.
    If the command is interrupted, run it again.
    """
    # `confirm` is called before anything is deleted, and cancels the erasure by raising an error.
    document = deployment.erase(task, client, confirm=(lambda: None) if yes else partial(_ask, task, client))
    if as_json:
        console.emit(document)
    else:
        _show(document)


def _ask(task: str, client: str) -> None:
    """Ask the user to type the client's name.

    Raises:
        UsageError: the name is wrong, or standard input is not a terminal.
    """
    from edgetrain.tasks.registry import read_task_name

    if not sys.stdin.isatty():
        raise UsageError("erasing needs a confirmation, and standard input is not a terminal: expected --yes")
    # `task` may be the path of a task's file, and the question shows the name.
    question = f"Type {client} to delete this client's examples and updates of task {read_task_name(task)}"
    if typer.prompt(question, err=True).strip() != client:
        raise UsageError("the name does not match: nothing was deleted")


def _show(document: "ErasedDocument") -> None:
    """Print what was erased, and what still has something of the client."""
    from edgetrain.common.text.numbers import named_ranges
    from edgetrain.server.reports.numbers import counted

    console.result(
        f"erased client {document.client} of task {document.task}: "
        f"{counted(document.deleted_objects, 'object')} deleted"
    )
    # Data sets that had the client are *retired*: no run can use them again. `dataset_id` is the task's current data
    # set after the erasure, or None if it has none left.
    if document.dataset_id is not None:
        console.result(f"data set {document.dataset_id}, with {counted(document.clients, 'client')}")
    elif document.retired_datasets:
        console.result("no client or no test example is left: import the task's data again, without this client")
    for run_id, rounds in document.rounds.items():
        console.result(f"run {run_id}: its update is deleted in {named_ranges('round', rounds)}")
    for run_id, rounds in document.emptied_rounds.items():
        console.result(f"run {run_id}: {named_ranges('round', rounds)} can no longer be verified")
    for version in document.exposing_versions:
        console.result(
            f"NOT erased: its update can be computed from version {version}, which has only one round, "
            "or only erased clients. Replace that version, delete it with `edgetrain prune`, and erase again"
        )
    for training_id in document.trainings:
        console.result(f"training {training_id} used its examples")
    for version in document.changed_versions:
        console.result(
            f"version {version}: test examples are removed from its files, "
            "but not from copies on devices or in downloads"
        )
    for path in document.stray_files:
        console.result(f"file {path}: removed from the task's archives, which do not need it")
    for run_id in document.runs_with_values:
        console.result(
            f"NOT erased: run {run_id} has trees without a minimum of examples for each threshold, "
            "and its rounds' models may list this client's exact values. "
            f"Delete them with `edgetrain prune --run {run_id}`; its versions stay, also a live one"
        )
    console.note(
        "Published models are unchanged, and keep what they have learned from this client. "
        "For a model without it, start a new run without a base version (docs/privacy.md#erase-a-client)."
    )
