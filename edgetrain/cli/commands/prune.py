"""`edgetrain prune`: delete old runs, trainings, versions and data sets.

`Deployment.prune` decides what goes, and deletes it. It first passes a preview to this command's `confirm`, and returns
that preview unchanged if `confirm` returns False. Preview and result are both a `PruneDocument`, with the items that
are `deleted`, those that are `kept`, and `is_done`, which is False for a preview.

`cli/groups.py` supplies the parameters `deployment` and `as_json` from the options that commands share.
"""

import sys
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.documents.pruning import PruneDocument
    from edgetrain.sdk.deployment import Deployment


def prune(
    *,
    task: Annotated[str | None, typer.Option(help="Name or file of the task to prune.", show_default="all")] = None,
    older_than: Annotated[
        float | None, typer.Option(min=0, metavar="DAYS", help="Delete only what is older.", show_default=False)
    ] = None,
    keep: Annotated[
        int | None, typer.Option(min=0, metavar="N", help="Keep a task's newest N of each kind.", show_default=False)
    ] = None,
    only: Annotated[
        list[str] | None,
        typer.Option(
            metavar="KIND",
            help="Delete only runs, evaluations, trainings, versions or datasets. May be repeated. "
            "Or stray-files: files that were uploaded with a task, although its code does not name them.",
            show_default=False,
        ),
    ] = None,
    run: Annotated[
        list[str] | None,
        typer.Option(
            metavar="ID",
            help="Delete only this run, even if its version is in use. The version stays. May be repeated.",
            show_default=False,
        ),
    ] = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show what would be deleted.")] = False,
    yes: Annotated[bool, typer.Option("--yes", help="Delete without asking for confirmation.")] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Delete old runs, evaluations, central trainings, versions and data sets. This cannot be undone.

    It first shows what would go, and what stays and why. What is live, rolled out, a fallback or in use always stays,
    and so do the records of privacy and lineage. If the command is interrupted, run it again.
    """
    from edgetrain.server.reports.numbers import counted, size

    if yes and dry_run:
        raise UsageError("--yes deletes and --dry-run does not: expected one of them")
    # The task, kind and id of each item that the preview lists for deletion.
    shown = set[tuple[str, str, str]]()

    def confirm(preview: "PruneDocument") -> bool:
        """Show what would be deleted, and return whether to delete it. The Python API calls this first."""
        shown.update((item.task, item.kind, item.id) for item in preview.deleted)
        if not as_json:
            _show(preview)
        # No question is needed if an option has answered it, or if there is nothing to delete.
        if dry_run or yes or not preview.deleted:
            return not dry_run
        if as_json or not sys.stdin.isatty():
            raise UsageError(
                "pruning needs a confirmation, in a terminal and without --json: expected --yes or --dry-run"
            )
        if not typer.confirm(f"Delete {counted(len(preview.deleted), 'item')} with {size(preview.bytes)}?", err=True):
            raise UsageError("nothing was deleted")
        return True

    document = deployment.prune(
        task, older_than=older_than, keep=keep, only=only or None, runs=run or (), confirm=confirm
    )
    if as_json:
        console.emit(document)
        return
    # What the preview has listed for deletion may have come into use since then.
    for item in document.kept:
        if (item.task, item.kind, item.id) in shown:
            console.result(f"{item.kind} {item.id} of task {item.task} stays after all: {item.why}")
    verb = "deleted" if document.is_done else "would delete"
    console.result(f"{verb} {counted(len(document.deleted), 'item')} with {size(document.bytes)}")


def _show(preview: "PruneDocument") -> None:
    """Print two tables of a preview: the items that stay, each with its reason, and those that would be deleted."""
    if preview.kept:
        console.table(
            ("stays", "task", "why"), [(f"{item.kind} {item.id}", item.task, item.why) for item in preview.kept]
        )
    if preview.deleted:
        rows = [
            (f"{item.kind} {item.id}", item.task, item.created_at[:10], f"{item.bytes:,}") for item in preview.deleted
        ]
        console.table(("goes", "task", "created", "bytes"), rows, right=("bytes",))
