"""`edgetrain trainings`: list and show central trainings."""

from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.display import scores
from edgetrain.cli.display.verdicts import note_verdict
from edgetrain.cli.groups import new_group

if TYPE_CHECKING:
    from edgetrain.documents.general import TrainingDocument
    from edgetrain.sdk.deployment import Deployment

# A central training trains on all imported data in one SageMaker job. The group fills each command's `deployment` and
# `as_json` from the shared options, such as `--cloud` and `--json`. Heavy modules are imported inside the commands, so
# that the command line starts quickly.
group = new_group("List and show central trainings.")


@group.command("list")
def list_(*, deployment: "Deployment", as_json: bool) -> None:
    """List all central trainings, newest first."""
    from edgetrain.documents.general import TrainingsDocument

    trainings = tuple(deployment.trainings())
    if as_json:
        console.emit(TrainingsDocument(trainings=trainings))
        return
    if not trainings:
        console.note("There are no central trainings yet: start one with `edgetrain train --task TASK`.")
        return
    rows = [
        (
            training.training_id,
            training.task,
            f"{training.status}, deleted" if training.deleted_at else training.status,
            training.version,
            training.created_at,
            training.error,
        )
        for training in trainings
    ]
    console.table(("training", "task", "status", "version", "started", "error"), rows, right=("version",))


@group.command()
def show(
    training: Annotated[
        str,
        typer.Argument(metavar="TRAINING", help="Id of the training (`edgetrain trainings list`).", show_default=False),
    ],
    *,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Show a central training: its status, the reason for it, and its scores next to those of the live version."""
    document = deployment.training(training).read()
    if as_json:
        console.emit(document)
    else:
        _show(document)


def _show(document: "TrainingDocument") -> None:
    facts = [
        ("training", document.training_id),
        ("task", document.task),
        ("status", document.status),
        ("error", document.error),
        ("why", document.why),
        # `carried` has sentences on what was kept from the base version, if the task has changed since that.
        ("base version", " ".join(document.carried) if document.carried else None),
        ("version", document.version),
        ("started", document.created_at),
        ("ended", document.ended_at),
        ("deleted", document.deleted_at),
        ("epochs", f"{len(document.history)} of {document.input.epochs}" if document.history else None),
        ("execution", document.execution_arn),
    ]
    console.table(("", ""), [fact for fact in facts if fact[1] is not None])
    if document.metrics:
        live = document.live_metrics or {}
        rows = [
            (name, scores.decimal(value), scores.decimal(live.get(name))) for name, value in document.metrics.items()
        ]
        columns = ("metric", "this model", f"version {document.live_version}" if live else "live version")
        console.table(columns, rows, right=columns[1:])
    # The verdict says in sentences how good the model is. Nothing is printed if it was not measured.
    note_verdict(document.verdict)
